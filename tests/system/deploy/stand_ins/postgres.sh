# Start PostgreSQL, and first initialise the data folder as the official image does.
set -eu
export PGDATA=/var/lib/postgresql/data LANG=C.UTF-8 PATH="$(echo /usr/lib/postgresql/*/bin):$PATH"
if [ ! -e "$PGDATA/PG_VERSION" ]; then
    echo "$POSTGRES_PASSWORD" >/tmp/password
    initdb --pwfile=/tmp/password ${POSTGRES_INITDB_ARGS:-}
    echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
    pg_ctl --options="-c listen_addresses=''" --wait start
    for script in /docker-entrypoint-initdb.d/*.sql; do
        psql -v ON_ERROR_STOP=1 --file="$script"
    done
    pg_ctl --wait stop
fi
exec postgres -c listen_addresses='*'
