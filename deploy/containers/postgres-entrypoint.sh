#!/bin/bash
# The entry point of the stand-in for the image "postgres". It does what that image documents, as far as Compose and the
# chart rely on it: the superuser's password, and the files in /docker-entrypoint-initdb.d.
set -euo pipefail
shopt -s nullglob

initialize() {
	echo "${POSTGRES_PASSWORD:-$(cat "$POSTGRES_PASSWORD_FILE")}" >/tmp/password
	initdb --username postgres --pwfile /tmp/password --auth-host scram-sha-256 --auth-local trust --encoding UTF8 --no-sync
	rm /tmp/password
	echo 'host all all all scram-sha-256' >>"$PGDATA/pg_hba.conf"
	echo 'jit = off' >>"$PGDATA/postgresql.conf" # this image lacks LLVM

	pg_ctl start --options "-c listen_addresses=''"
	for file in /docker-entrypoint-initdb.d/*; do
		case $file in
		*.sh) bash "$file" ;;
		*.sql) psql --username postgres --set ON_ERROR_STOP=1 --file "$file" ;;
		esac
	done
	pg_ctl stop

	echo "listen_addresses = '*'" >>"$PGDATA/postgresql.conf"
}

mkdir -p "$PGDATA"
chmod 00700 "$PGDATA"
[ -e "$PGDATA/PG_VERSION" ] || initialize
exec "$@"
