#!/bin/sh
# Creates the passwords, keys, certificates and directories that compose.yaml needs. Existing ones
# are kept, so it is safe to rerun. Set GRANARY to a granary binary to generate keys with it instead
# of the container image. Set GRANARY_VARIANT to complete or small to choose the image; a rerun keeps it.
set -eu
case ${GRANARY:-} in */*) GRANARY=$(cd "$(dirname "$GRANARY")" && pwd)/$(basename "$GRANARY") ;; esac
cd "$(dirname "$0")"
umask 077

case ${GRANARY_VARIANT:-} in
complete) suffix=-complete ;;
small) suffix= ;;
'') suffix=$([ ! -e .env ] || sed -n 's/^GRANARY_IMAGE_SUFFIX=//p' .env) ;;
*) echo "GRANARY_VARIANT must be complete or small" >&2 && exit 2 ;;
esac

# Containers run as the owner of the files: the current user, or an unprivileged one instead of root.
user=$(id -u):$(id -g)
[ "$(id -u)" -ne 0 ] || user=65532:65532
mkdir -p secrets/nodes secrets/slack secrets/services secrets/authority data/n1 data/n2 data/n3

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
[ -e secrets/nodes/master.key ] || granary master-key new secrets/nodes/master.key >/dev/null
granary token issue --key-file secrets/nodes/signing.key --operator --ttl 8760h >secrets/operator-token
granary token issue --key-file secrets/nodes/signing.key --tenant "${TENANT:-main}" --role admin --ttl 8760h >secrets/token
slack=$([ ! -e .env ] || sed -n -e '/^COMPOSE_PROFILES=/p' -e '/^SLACK_/p' .env)
echo "GRANARY_USER=$user" >.env
[ -z "$slack" ] || echo "$slack" >>.env
echo "GRANARY_IMAGE_SUFFIX=$suffix" >>.env
[ ! -e secrets/qdrant-version ] || echo "QDRANT_VERSION=$(cat secrets/qdrant-version)" >>.env
[ "$(id -u)" -ne 0 ] || chown -R "$user" secrets/nodes secrets/slack data

cat <<TEXT
Back up the secrets directory. Stored data cannot be decrypted without secrets/nodes/master.key.

  docker compose up --detach --wait
  granary login http://127.0.0.1:8080 --token-file $PWD/secrets/token

Grafana is at http://127.0.0.1:3000. Sign in as admin with the password in secrets/services/grafana.
TEXT
