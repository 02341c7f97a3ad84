# Runs in the container of Redis or Valkey, with a POSIX shell and the server's own client. The argument is one of the last four functions.
# The standard input has the container's command line, because the server overwrites its own (facts/databases#redis-and-valkey).
# No password leaves the container.

fail() { printf '%s\n' "$1" >&2; exit 1; }

# The title of each server in this container, such as `redis-server *:6379`.
titles() {
    for file in $(grep -lE '^(redis|valkey)-server' /proc/[0-9]*/comm); do
        if [ "$(cat "${file%/*}/cgroup")" = "$(cat /proc/self/cgroup)" ]; then tr '\0' ' ' <"${file%/*}/cmdline"; echo; fi
    done 2>/dev/null
}

# The small files that can have settings: those that the command line names, and those in the mounts and the usual folders.
files() {
    mounts=$(cut -d ' ' -f 5 /proc/self/mountinfo | grep -vE '^/((proc|sys|dev)(/|$)|$)|/serviceaccount$')
    named=$(printf '%s\n' "$command_line" | grep -oE '/[-_./A-Za-z0-9]+\.(conf|acl)')
    find -L $named /opt/bitnami/redis/etc /opt/bitnami/valkey/etc /etc/redis /etc/valkey $mounts -maxdepth 2 -type f -size -256k 2>/dev/null |
        grep -v '/\.\.' | head -n 500
}

# Each value of the setting $1.
values() {
    printf '%s\n' "$settings" | sed -nE "s/(^|.*--)[[:space:]]*$1[[:space:]]+(\"([^\"]*)\"|'([^']*)'|([^[:space:]]+)).*/\\3\\4\\5/p"
}

# The values of the variables whose names match $1.
variables() { env | grep -iE "^($1)=" | cut -d = -f 2-; }

passwords() {
    values requirepass
    printf '%s\n' "$settings" | sed -nE 's/.*user +default .*>([^[:space:]]+).*/\1/p'
    variables '[^=]*(PASS|AUTH|SECRET|_PW)[^=]*' | while IFS= read -r value; do
        if [ -f "$value" ]; then printf '%s\n' "$(head -n 1 "$value")"; else printf '%s\n' "$value"; fi
    done
    for name in $(values requirepass | sed -nE 's/^\$[({]?([A-Za-z0-9_]+).*/\1/p'); do variables "$name"; done
    for file in $(files | grep -iE '/([^/]*pass[^/]*|auth|default)$'); do printf '%s\n' "$(head -n 1 "$file")"; done
}

# The options of the client for each place at which the server may listen.
places() {
    certificate=$({ values tls-cert-file; variables '(REDIS|VALKEY)_TLS_CERT_FILE'; } | grep ^/ | head -n 1)
    key=$({ values tls-key-file; variables '(REDIS|VALKEY)_TLS_KEY_FILE'; } | grep ^/ | head -n 1)
    {
        titles | sed -nE 's/^[^ ]+ unixsocket:([^ ]+).*/-s \1/p; s/^[^ ]+ ([1-9][0-9.]+):([0-9]+).*/-h \1 -p \2/p; s/^[^ ]+ [^ ]*:([0-9]+).*/-p \1/p' |
            grep . || { values port; values tls-port; variables '(REDIS|VALKEY)_(TLS_)?PORT(_NUMBER)?'; echo 6379; } | sed -nE 's/^[1-9][0-9]*$/-p &/p'
    } | while read -r options; do
        printf '%s\n' "$options"
        [ -z "$certificate" ] || printf '%s\n' "$options --tls --insecure --cert $certificate --key $key"
    done
}

ask() { "$client" $place "$@" </dev/null 2>&1 | tr -d '\r'; }
setting() { ask config get "$1" | sed -n "/^$1\$/{n;p;}"; }
is_admitted() { answer=$(ask info keyspace); case $answer in '# Keyspace'* | '') ;; *) return 1 ;; esac; } # a sentinel has no such section
must() { answer=$(ask "$@"); [ "$answer" = OK ] || fail "$answer"; }

login() {
    client=$(command -v redis-cli || command -v valkey-cli) || fail "its image has neither redis-cli nor valkey-cli"
    command_line=$(cat)
    settings=$(printf '%s\n' "$command_line"; env; files | grep -E '\.(conf|acl|sh)$' | while read -r file; do grep -v '^ *#' "$file" 2>/dev/null; done)
    candidates=$(passwords | grep .) refusal=''
    while read -r place; do
        unset REDISCLI_AUTH VALKEYCLI_AUTH
        is_admitted && return
        case $answer in NOAUTH*) refusal=$answer ;; *) refusal=${refusal:-$answer}; continue ;; esac
        while IFS= read -r password; do
            export REDISCLI_AUTH="$password" VALKEYCLI_AUTH="$password"
            is_admitted && return
        done <<END
$candidates
END
    done <<END
$(places)
END
    fail "$refusal"
}

# Prints lines of the form NAME:VALUE. It only reads.
describe_keys() {
    ask info | grep -E '^(db[0-9]+|role|redis_mode|server_mode|aof_enabled|used_memory):' || fail "it did not answer INFO"
    for name in dir save dbfilename appendfilename min-replicas-to-write; do printf '%s:%s\n' "$name" "$(setting "$name")"; done
    grep -E '^(Name|Sig[A-Za-z]+):' /proc/1/status
    echo described
}

# Makes the server refuse all writes, saves its keys, and prints the size of that file.
hold_keys() {
    [ "$(setting min-replicas-max-lag)" != 0 ] || must config set min-replicas-max-lag 10 # 0 switches the next setting off
    must config set min-replicas-to-write 999
    while ask info persistence | grep -q ^rdb_bgsave_in_progress:1; do sleep 1; done
    must save
    wc -c <"$(setting dir)/$(setting dbfilename)"
}

allow_writes() { must config set min-replicas-to-write "$1"; }

# A server saves at its end if it has any rule for snapshots.
save_at_end() { must save; must config set save '60 1'; }

login && "$@"
