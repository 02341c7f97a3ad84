# Prints `NETWORK PLACE` for each network in a setting about proxies: in the variables of this container, and in the small files near the
# top of the folders in the arguments. Nothing else of a setting leaves the container, because it can be secret.

networks_in() {
    grep -viE 'no_?proxy' | grep -oE '([0-9]{1,3}\.){3}[0-9]{1,3}/[0-9]{1,2}' | while read -r network; do
        printf '%s %s\n' "$network" "$1"
    done
}

for name in $(env | grep -ioE '^[a-z0-9_]*trust[a-z0-9_]*prox[a-z0-9_]*'); do
    env | grep "^$name=" | networks_in "variable $name"
done
# Home Assistant imports the setting once into this file, and ignores its YAML from then on (facts/home-assistant#trusted-proxies).
is_imported=
for folder in "$@"; do
    for file in "$folder"/.storage/http "$folder"/*/.storage/http; do
        grep -qsE '"yaml_migration_done": *true' "$file" || continue
        is_imported=yes
        # It drops a pending setting that nobody confirms, so that counts only if there is no other.
        sed '/"pending"/{s/"pending".*//;q;}' "$file" | networks_in "$file" | grep . || networks_in "$file" <"$file"
    done
done
for folder in "$@"; do
    # Logs, samples and old versions are not settings. The limit keeps a library of media from taking long.
    for depth in 0 1 2 3; do find "$folder" -mindepth $depth -maxdepth $depth -type f -size -128k; done 2>/dev/null | head -n 1000 |
        grep -viE '\.(log|bak|old|orig|sample|example|md)(\.|$)|/(logs?|backups?)/' | tr '\n' '\0' |
        xargs -0 grep -lE '\.[0-9]{1,3}/[0-9]' /dev/null 2>/dev/null | while read -r file; do
        case $is_imported:$file in yes:*.yaml | yes:*/.storage/http) continue ;; esac
        case ${file##*/} in
            *proxies*) cat "$file" ;;
            *) grep -iE -A 20 '(trust|known).{0,12}prox' "$file" ;;
        esac | networks_in "$file"
    done
done
