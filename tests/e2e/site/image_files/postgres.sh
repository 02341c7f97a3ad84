#!/bin/bash
# Starts PostgreSQL with the variables of the official image: POSTGRES_USER, POSTGRES_PASSWORD, POSTGRES_DB and PGDATA.
set -e
mkdir -p "$PGDATA"
chmod 700 "$PGDATA" || true
if [ "$(id -u)" = 0 ]; then
    chown -R 999:999 "$PGDATA"
    exec setpriv --reuid 999 --regid 999 --clear-groups "$0"
fi
user=${POSTGRES_USER:-postgres}
database=${POSTGRES_DB:-$user}
if [ ! -s "$PGDATA/PG_VERSION" ]; then
    initdb --username "$user" --pwfile <(echo "$POSTGRES_PASSWORD") --no-locale --encoding UTF8 --auth trust --no-sync
    echo "host all all all scram-sha-256" >>"$PGDATA/pg_hba.conf"
    [ "$database" = postgres ] || echo "create database $database" | postgres --single postgres
fi
exec postgres -c listen_addresses='*' -c jit=off -c shared_buffers=16MB
