# The first of these variables that has a value, by itself or in the file that NAME_FILE or FILE__NAME names.
setting() {
    for name; do
        eval "value=\${$name:-} file=\${${name}_FILE:-\${FILE__$name:-}}"
        if [ -z "$value" ] && [ -r "$file" ]; then value=$(cat "$file"); fi
        if [ -n "$value" ]; then printf %s "$value"; return; fi
    done
}

# Reads what the plan says: USER PASSWORD_VARIABLE PASSWORD_FILE PORT. Each can be empty.
read_plan() {
    planned_user=$1 planned_password='' planned_port=$4 refusal=''
    if [ -n "$2" ]; then planned_password=$(setting "$2"); fi
    if [ -n "$3" ]; then planned_password=$(cat "$3") || exit; fi
}

# Keeps the server's answer to the first login, which is the most likely one.
refused() { refusal=${refusal:-$1}; return 1; }

# Prints the data folder $1 without its links. A server need not tell it to each user.
say_folder() { if [ -n "$1" ] && cd "$1" 2>/dev/null; then printf 'folder|%s\n' "$(pwd -P)"; fi; }

fail() { printf '%s\n' "$1" >&2; exit 1; }

# Saves the standard input as dump.sql in an empty folder. `kubectl exec` can lose its end, so the size must be $1.
receive() {
    cd "${TRIAL_FOLDER:?}" && rm -rf data || exit
    # The dump and its database. The kubelet evicts Pods when a disk has less than 15 % left.
    set -- "$1" $(df -Pk . | tail -n 1)
    [ $(($1 / 1024 * 4)) -lt $(($5 - $3 * 15 / 100)) ] || [ "$1" -lt 100000000 ] ||
        fail "the node has too little room to restore $(($1 / 1000000)) MB"
    cat >dump.sql || exit
    [ "$(wc -c <dump.sql)" -eq "$1" ] || fail "the dump did not arrive whole"
}
