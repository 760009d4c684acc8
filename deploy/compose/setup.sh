#!/bin/sh
# Creates the passwords, keys, certificates and directories that compose.yaml needs. It keeps those that exist, and your
# own lines in .env, so you can run it again. With --start, it also starts the containers, or applies changes to them.
#
#   GRANARY          a granary binary that makes the keys, instead of the container image
#   GRANARY_VARIANT  complete or small, to choose the image; a later run keeps the choice
#   TENANT           the tenant of secrets/token; default: that of the last run, or main
set -eu
case ${GRANARY:-} in */*) GRANARY=$(cd "$(dirname "$GRANARY")" && pwd)/$(basename "$GRANARY") ;; esac
cd "$(dirname "$0")"
umask 077

case $* in
'' | --start) ;;
*) echo "usage: setup.sh [--start]" >&2 && exit 2 ;;
esac

# setting NAME prints a value of .env, without the quotes and the comment that Compose allows there.
setting() {
	[ ! -e .env ] || tr -d '\r"'\' <.env | sed -n -E "s/^ *(export +)?$1 *= *([^ ]*).*/\2/p" | tail -n 1
}

# set_setting NAME VALUE replaces one line of .env, or adds it.
set_setting() {
	touch .env
	others=$(grep -v -E "^ *(export +)?$1 *=" .env) || true
	printf '%s\n' ${others:+"$others"} "$1=$2" >.env
}

case ${GRANARY_VARIANT:-} in
complete) suffix=-complete ;;
small) suffix= ;;
'') suffix=$(setting GRANARY_IMAGE_SUFFIX) ;;
*) echo "GRANARY_VARIANT must be complete or small" >&2 && exit 2 ;;
esac
GRANARY_IMAGE=${GRANARY_IMAGE:-$(setting GRANARY_IMAGE)}
project=${COMPOSE_PROJECT_NAME:-$(setting COMPOSE_PROJECT_NAME)}
project=${project:-granary}

# Compose finds its volumes by the project's name, whichever folder it runs in. New secrets could not open that database.
for secret in master.key signing.key pgpass; do
	[ ! -e "secrets/nodes/$secret" ] || continue
	if ! volumes=$(docker volume ls --quiet 2>/dev/null); then
		echo "warning: Docker does not answer, so it is unknown whether the project $project has a database already" >&2
		break
	fi
	echo "$volumes" | grep -q -x "${project}_postgres" || break

	cat >&2 <<-TEXT
		The Compose project "$project" has a database already, but this folder lacks secrets/nodes/$secret.
		Nothing was changed, because new secrets could not open that database.

		  To upgrade that installation:  $PWD/upgrade.sh FOLDER    ("docker compose ls" shows the folder)
		  If you have lost its folder:   copy your backup of "secrets" into this one, and run setup.sh again
		  For a second installation:     add a line like COMPOSE_PROJECT_NAME=other to $PWD/.env
	TEXT
	exit 1
done

# Containers run as the owner of the files: the current user, or an unprivileged one instead of root.
user=$(id -u):$(id -g)
[ "$(id -u)" -ne 0 ] || user=65532:65532
mkdir -p secrets/nodes secrets/slack secrets/services secrets/authority data/n1 data/n2 data/n3 backups

granary() {
	if [ -n "${GRANARY:-}" ]; then
		"$GRANARY" "$@"
	else
		docker run --rm --network none --user "$(id -u):$(id -g)" --volume "$PWD:/work" --workdir /work "${GRANARY_IMAGE:-granary}$suffix" "$@"
	fi
}
random() { od -An -v -N 24 -t x1 /dev/urandom | tr -d ' \n'; }

# The other services run as their own users, so their secrets must be world-readable. On the host,
# the mode of the secrets directory protects them.
service() { [ -e "secrets/services/$1" ] || { cat >"secrets/services/$1" && chmod 644 "secrets/services/$1"; }; }

if [ ! -e secrets/nodes/pgpass ]; then
	password=$(random)
	printf %s "$password" | service postgres-granary
	echo "postgres:5432:*:granary:$password" >secrets/nodes/pgpass
fi
if [ ! -e secrets/nodes/redis-password ]; then
	password=$(random)
	printf 'requirepass %s\nmaxmemory 256mb\nmaxmemory-policy allkeys-lru\nsave ""\n' "$password" | service redis.conf
	echo "$password" >secrets/nodes/redis-password
fi
if [ ! -e secrets/nodes/qdrant-key ]; then
	password=$(random)
	printf 'service:\n  api_key: %s\n' "$password" | service qdrant.yaml
	echo v1.18.3 >secrets/qdrant-version # stays with the installation, because its storage depends on it
	echo "$password" >secrets/nodes/qdrant-key
fi
random | service postgres-admin
random | service grafana

if [ ! -e secrets/nodes/gossip.key ]; then
	granary cert dev --out secrets/nodes --nodes n1,n2,n3 --days 3650 >/dev/null
	mv secrets/nodes/ca-key.pem secrets/authority/ # no node needs it
fi
if [ ! -e secrets/nodes/master.key ]; then
	# Only a new installation gets an audit key. In an older one, it would not match the checkpoints that exist.
	# Issuing a token creates an Ed25519 key.
	granary token issue --key-file secrets/nodes/audit.key --operator >/dev/null
	touch secrets/uses-audit-key
	granary master-key new secrets/nodes/master.key >/dev/null
fi

# issue FILE FLAG… replaces a token only once the new one exists.
issue() {
	file=$1
	shift
	token=$(granary token issue --key-file secrets/nodes/signing.key --ttl 8760h "$@")
	echo "$token" >"$file"
}
tenant_of_token() {
	[ ! -s secrets/token ] || echo "$(cut -d . -f 2 secrets/token)==" | tr _- /+ | base64 --decode 2>/dev/null |
		sed -n 's/.*"tenant":"\([^"]*\)".*/\1/p'
}
tenant=${TENANT:-$(tenant_of_token)}
issue secrets/operator-token --operator
issue secrets/token --tenant "${tenant:-main}" --role admin

set_setting GRANARY_USER "$user"
set_setting GRANARY_IMAGE_SUFFIX "$suffix"
set_setting SETTINGS_CHECKSUM "$(cksum <granary.yaml | tr ' ' -)" # Compose replaces the nodes when a variable changes
[ ! -e secrets/qdrant-version ] || set_setting QDRANT_VERSION "$(cat secrets/qdrant-version)"
[ ! -e secrets/uses-audit-key ] || set_setting GRANARY_AUDIT_KEY_FILE /etc/granary/keys/audit.key
[ "$(id -u)" -ne 0 ] || chown -R "$user" secrets/nodes secrets/slack data backups

if [ "$*" = --start ]; then
	# Compose would replace all running nodes at once. One at a time, the other two keep serving. A node that an earlier
	# mistake has broken comes first.
	nodes() { docker compose ps --services --status "$1" | grep -x 'n[0-9]*' || true; }
	for node in $(nodes restarting) $(nodes running); do
		docker compose up --detach --wait --no-deps "$node"
	done
	docker compose up --detach --wait
else
	printf 'Start the containers in %s with:\n\n  docker compose up --detach --wait\n' "$PWD"
fi

cat <<TEXT

Back up $PWD/secrets. Stored data cannot be decrypted without its nodes/master.key.
Sign in with:

  granary login http://127.0.0.1:8080 --token-file $PWD/secrets/token

Grafana is at http://127.0.0.1:3000. Sign in as admin with the password in secrets/services/grafana.
TEXT
