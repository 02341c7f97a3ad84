# Images of MySQL have only the old names of the programs, those of MariaDB 11 and later only the new ones.
program() { command -v "$1" || echo "$2"; }

query() { "$(program mariadb mysql)" --user="$user" $way --batch --raw --skip-column-names --default-character-set=utf8mb4 "$@"; }

# try USER PASSWORD: by the socket, then by TCP.
try() {
    user=$1
    if [ -n "$2" ]; then export MYSQL_PWD="$2"; else unset MYSQL_PWD; fi
    for way in --protocol=socket "--protocol=tcp --host=127.0.0.1 --port=${port:-3306}"; do
        if answer=$(query --execute 'DO 1' 2>&1); then return; fi
        refused "$answer"
    done
    return 1
}

login() {
    read_plan "$@"
    port=${planned_port:-$(setting MARIADB_PORT_NUMBER MYSQL_PORT_NUMBER)}
    root=${planned_user:-$(setting MARIADB_ROOT_USER MYSQL_ROOT_USER)}
    own_user=$(setting MARIADB_USER MYSQL_USER)
    try "${root:-root}" "${planned_password:-$(setting MARIADB_ROOT_PASSWORD MYSQL_ROOT_PASSWORD)}" ||
        try "${root:-root}" '' ||
        { [ -z "$planned_user" ] && [ -n "$own_user" ] && try "$own_user" "$(setting MARIADB_PASSWORD MYSQL_PASSWORD)"; } ||
        fail "$refusal"
}

describe() {
    login "$@"
    if query --execute 'SELECT 1 FROM mysql.user LIMIT 1' >/dev/null 2>&1; then scope=all; else scope=own; fi
    printf 'user|%s\nscope|%s\n' "$user" "$scope"
    say_folder "$(query --execute 'SELECT @@datadir')"
}

# Tables in memory are empty after a restart.
count() {
    login "$@"
    queries=$(query --execute "SET sql_mode = ''; SELECT CONCAT('SELECT ',
            QUOTE(REPLACE(CONCAT(table_schema, '.', table_name), CHAR(10 USING utf8mb4), ' ')), ', COUNT(*) FROM \`',
            REPLACE(table_schema, '\`', '\`\`'), '\`.\`', REPLACE(table_name, '\`', '\`\`'), '\`;')
        FROM information_schema.tables WHERE table_type IN ('BASE TABLE', 'SYSTEM VERSIONED') AND engine <> 'MEMORY'
            AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')") || exit
    printf '%s\n' "SET sql_mode = '';" "$queries" | query && echo counted
}

dump() {
    login "$@"
    exec "$(program mariadb-dump mysqldump)" --user="$user" $way --all-databases --routines --events --single-transaction --hex-blob \
        --no-tablespaces --max-allowed-packet=1G
}

# restore SIZE: into a server that only this script can reach, and that runs no scheduled jobs.
restore() {
    receive "$1"
    unset MYSQL_PWD MYSQL_HOST
    server=$(program mariadbd mysqld) installer=$(command -v mariadb-install-db || command -v mysql_install_db)
    set -- --no-defaults --datadir="$PWD/data"
    if "$server" --version | grep -qi mariadb; then
        "$installer" "$@" --auth-root-authentication-method=normal --skip-test-db --skip-name-resolve
    else
        "$server" "$@" --initialize-insecure
    fi >log 2>&1 || fail "$(tail -n 3 log)"
    "$server" "$@" --socket="$PWD/socket" --pid-file="$PWD/pid" --skip-networking --loose-mysqlx=OFF --skip-log-bin --event-scheduler=OFF \
        --max-allowed-packet=1G --innodb-flush-log-at-trx-commit=0 >log 2>&1 &
    process=$!
    trap 'kill -9 "$process" 2>/dev/null' EXIT
    set -- "$(program mariadb mysql)" --no-defaults --socket="$PWD/socket" --user=root --max-allowed-packet=1G
    until "$@" --execute 'DO 1' 2>/dev/null; do
        kill -0 "$process" 2>/dev/null || fail "$(tail -n 3 log)"
        sleep 0.2
    done
    "$@" <dump.sql >/dev/null 2>errors || fail "$(grep -m 1 ERROR errors)"
    echo restored
}
