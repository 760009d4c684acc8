#!/bin/bash
# The PostgreSQL image runs this once, at initialization. It creates Granary's login role, which owns
# the database and can create the two row-level security roles, but is not a superuser.
set -eu
psql --username "${POSTGRES_USER:-postgres}" --set ON_ERROR_STOP=1 --set password="$(cat /run/secrets/postgres-granary)" <<-'SQL'
	CREATE ROLE granary LOGIN CREATEROLE PASSWORD :'password';
	CREATE DATABASE granary OWNER granary;
SQL
