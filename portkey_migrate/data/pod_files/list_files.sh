# list_files START EMPTY_DIRS SKIPPED CLAIMS POD: prints the mounts of this container, its files outside of persistent volumes, and the
# folders in CLAIMS that have the name POD in theirs.
# START is in seconds since 1970. The next three have one path on each line. It only reads, and works with BusyBox and with GNU's tools.
list_files() {
    set -f
    export LC_ALL=C
    start=$1 empty_dirs=$2 skipped=$3 claims=$4 pod=$5 roots=/ IFS='
'
    while IFS=' ' read -r _ _ _ origin folder _; do
        folder=$(printf %b "$folder") # a space is written as \040
        case $origin in
        */containers/*/volumes/* | */volumes/*/_data) kind=image-volume roots=$roots$IFS$folder ;;
        *) kind=mount ;;
        esac
        printf '%s %s\n' "$kind" "$folder"
    done </proc/self/mountinfo

    # Tries the tools. The exit status of a search does not show that: most containers have a folder that their user cannot read.
    find -H / -maxdepth 0 ! -mmin +99999999 -exec stat -c %s {} + >/dev/null && now=$(date +%s) || exit
    set -- -path /proc
    for pattern in $skipped; do set -- "$@" -o -path "$pattern"; done
    set -- -xdev '(' "$@" ')' -prune -o -type f -size +0
    {
        # An emptyDir outlasts the restarts of its containers.
        [ -z "$empty_dirs" ] || find -H $empty_dirs "$@" -exec stat -c 'file %s %Y %n' {} +
        find $roots "$@" -mmin "-$(((now - start) / 60 + 2))" -exec stat -c 'file %s %Y %n' {} +
        [ -z "$claims" ] || find -H $claims -maxdepth 2 -name "*$pod*" -type d -prune -exec stat -c 'named %n' {} +
        echo listed
    } | head -n 50000
}

"$@"
