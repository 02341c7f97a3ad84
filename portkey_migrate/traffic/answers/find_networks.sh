# Prints a line for each private address or network in the variables of this container, and in the small files near the top of the folders in
# the arguments. It has three fields: `proxies` or `other`, the address as it is written, and its place.
# Nothing else of a setting leaves the container, because it can be secret.

byte='[0-9]{1,3}'
dot='(\\*\.|\[\.\])'
address="$byte($dot$byte){3}"
written="(^|[^0-9.])(10$dot[*%]|(10|100|172|192)$dot$byte$dot($byte$dot?){0,2}(\\\\?/[0-9.]+|[ ,]+(netmask )?255[0-9.]+| ?- ?$address)?)"

networks_in() { # KIND PLACE
    grep -aoE "$written" | sed 's/^[^0-9]//' | sort -u | head -n 200 | while read -r network; do
        printf '%s\t%s\t%s\n' "$1" "$network" "$2"
    done
}
proxies_in() { grep -aviE 'no_?proxy' | networks_in proxies "$1"; }

for name in $(env | grep -ioE '^[a-z0-9_]*trust[a-z0-9_]*prox[a-z0-9_]*'); do
    env | grep "^$name=" | proxies_in "variable $name"
done
# Home Assistant imports the setting once into this file, and ignores its YAML from then on (facts/home-assistant#trusted-proxies).
is_imported=
for folder in "$@"; do
    for file in "$folder"/.storage/http "$folder"/*/.storage/http; do
        grep -qsE '"yaml_migration_done": *true' "$file" || continue
        is_imported=yes
        # It drops a pending setting that nobody confirms, so that counts only if there is no other.
        sed '/"pending"/{s/"pending".*//;q;}' "$file" | proxies_in "$file" | grep . || proxies_in "$file" <"$file"
    done
done
for folder in "$@"; do
    # Logs, samples and old versions are not settings. The limit keeps a library of media from taking long.
    for depth in 0 1 2 3; do find "$folder" -mindepth $depth -maxdepth $depth -type f -size -128k; done 2>/dev/null | head -n 1000 |
        grep -viE '\.(log|bak|old|orig|sample|example|md)(\.|$)|/(logs?|backups?)/' | tr '\n' '\0' |
        xargs -0 grep -lE "$written" /dev/null 2>/dev/null | while read -r file; do
        case $is_imported:$file in
            yes:*/.storage/http) ;;
            yes:*.yaml) sed '/trusted_proxies/,/^ *[a-z_]*:/d' "$file" | networks_in other "$file" ;;
            *)
                case ${file##*/} in
                    *proxies*) cat "$file" ;;
                    *) grep -aiE -A 20 '(trust|known).{0,12}prox' "$file" ;;
                esac | proxies_in "$file"
                networks_in other "$file" <"$file"
                ;;
        esac
    done
done
