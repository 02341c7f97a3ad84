query() { psql --no-psqlrc --no-password --no-align --tuples-only --quiet --set ON_ERROR_STOP=1 "$@"; }

# try USER PASSWORD [DATABASE]: by the socket, then by TCP. Without a database, the user must be a superuser.
try() {
    export PGUSER="$1" PGPASSWORD="$2" PGDATABASE="${3:-postgres}" PGCONNECT_TIMEOUT=10
    for host in "$socket" 127.0.0.1; do
        export PGHOST="$host"
        if ! is_superuser=$(query --command 'SHOW is_superuser' 2>&1); then refused "$is_superuser"; continue; fi
        case $is_superuser in *on) scope=all; return ;; esac
        scope=own
        [ -n "${3:-}" ]; return
    done
    return 1
}

login() {
    read_plan "$@"
    socket=${PGHOST:-} port=${planned_port:-${PGPORT:-$(setting POSTGRESQL_PORT_NUMBER POSTGRES_PORT_NUMBER)}}
    if [ -n "$port" ]; then export PGPORT="$port"; fi
    user=${planned_user:-$(setting POSTGRES_USER POSTGRESQL_USERNAME POSTGRESQL_USER POSTGRES_USERNAME)}
    password=${planned_password:-$(setting POSTGRES_PASSWORD POSTGRESQL_PASSWORD PGPASSWORD)}
    admin_password=$(setting POSTGRES_POSTGRES_PASSWORD POSTGRESQL_POSTGRES_PASSWORD POSTGRESQL_ADMIN_PASSWORD)
    database=$(setting POSTGRES_DB POSTGRES_DATABASE POSTGRESQL_DATABASE)
    { [ -z "$planned_user" ] && [ -n "$admin_password" ] && try postgres "$admin_password"; } ||
        try "${user:-postgres}" "$password" ||
        { [ -z "$planned_user" ] && try postgres "$password"; } ||
        try "${user:-postgres}" "$password" "${database:-${user:-postgres}}" ||
        fail "$refusal"
}

describe() {
    login "$@"
    printf 'user|%s\nscope|%s\n' "$PGUSER" "$scope"
    say_folder "$(query --command "SELECT setting FROM pg_settings WHERE name = 'data_directory'")"
    query --command "SELECT 'owner|' || rolname FROM pg_roles WHERE oid = 10
        UNION ALL SELECT 'libraries|' || setting FROM pg_settings WHERE name = 'shared_preload_libraries'"
}

# Temporary and unlogged tables need not outlast a restart.
count() {
    login "$@"
    databases=$PGDATABASE
    if [ "$scope" = all ]; then
        databases=$(query --command 'SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 ORDER BY 1') || exit
    fi
    printf '%s\n' "$databases" | while IFS= read -r PGDATABASE; do
        printf '%s\n' "SELECT format('SELECT %L, count(*) FROM ONLY %I.%I',
                translate(current_database() || '/' || nspname || '.' || relname, E'\\n\\r\\t', '   '), nspname, relname)
            FROM pg_class JOIN pg_namespace ON pg_namespace.oid = relnamespace
            WHERE relkind IN ('r', 'm') AND relpersistence = 'p' AND relispopulated
                AND nspname NOT IN ('pg_catalog', 'information_schema') ORDER BY 1 \\gexec" | query || exit
    done && echo counted
}

dump() {
    login "$@"
    if [ "$scope" = all ]; then exec pg_dumpall --no-password --clean --if-exists; fi
    pg_dump --no-password --clean --if-exists --create --no-owner --no-privileges && echo '-- The dump of one database is complete'
}

# restore SIZE OWNER LIBRARIES: into a server that only this script can reach, and that runs no scheduled jobs.
restore() {
    receive "$1"
    unset PGDATA PGPORT PGPASSWORD PGDATABASE
    export PGHOST="$PWD" PGUSER="$2"
    initdb --pgdata data --username "$2" --auth trust --no-sync >log 2>&1 || fail "$(tail -n 3 log)"
    printf '%s\n' "listen_addresses = ''" "unix_socket_directories = '$PWD'" "shared_preload_libraries = '$3'" fsync=off shared_buffers=32MB \
        wal_level=minimal max_wal_senders=0 max_wal_size=256MB max_worker_processes=0 autovacuum=off lc_messages=C >>data/postgresql.conf
    pg_ctl --pgdata data --log log --wait start >/dev/null 2>&1 || fail "$(tail -n 3 log)"
    psql --no-psqlrc --quiet --dbname postgres --file dump.sql >/dev/null 2>errors
    status=$?
    pg_ctl --pgdata data --mode immediate stop >/dev/null
    # Every dump drops and creates the role that restores it.
    problem=$(grep -E 'ERROR:|FATAL:|error:' errors | grep -vF -e 'current user cannot be dropped' -e "role \"$2\" already exists" | head -n 1)
    [ -z "$problem" ] && [ "$status" = 0 ] || fail "${problem:-psql ended with status $status}"
    echo restored
}
