#!/bin/bash
# Starts MariaDB with the variables MARIADB_ROOT_PASSWORD_FILE and MARIADB_DATABASE of the official image.
set -e
if [ "$(id -u)" = 0 ]; then
    chown -R 999:999 /var/lib/mysql
    exec setpriv --reuid 999 --regid 999 --clear-groups "$0"
fi
options=(--datadir=/var/lib/mysql --innodb-log-file-size=8M --innodb-buffer-pool-size=16M --skip-name-resolve)
if [ ! -d /var/lib/mysql/mysql ]; then
    mariadb-install-db "${options[@]}" --auth-root-authentication-method=normal --skip-test-db
    password=$(cat "$MARIADB_ROOT_PASSWORD_FILE")
    printf '%s;\n' "DELETE FROM mysql.global_priv WHERE user = 'root'" "FLUSH PRIVILEGES" ${MARIADB_DATABASE:+"CREATE DATABASE $MARIADB_DATABASE"} \
        "GRANT ALL ON *.* TO root@'%' IDENTIFIED BY '$password' WITH GRANT OPTION" | mariadbd "${options[@]}" --bootstrap
fi
exec mariadbd "${options[@]}"
