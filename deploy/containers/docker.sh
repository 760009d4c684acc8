#!/usr/bin/env bash
# docker.sh COMMAND… starts a Docker engine with Compose and the images in $IMAGES, and then runs the command.
set -euo pipefail
. "$(dirname "$0")/daemons.sh"

mkdir -p "$HOME/.docker/cli-plugins"
ln -s "$(find "$TOOLS/conda" -type f -name docker-compose -print -quit)" "$HOME/.docker/cli-plugins/"

# The host's own configuration does not apply. Lowering the OOM score needs a capability that sandboxes often lack.
rm -rf /etc/docker
start dockerd --data-root "$STATE/docker" --storage-driver overlay2 --exec-opt native.cgroupdriver=cgroupfs \
	--oom-score-adjust 0
await docker info

for image in "$IMAGES"/*.tar; do
	docker load --quiet --input "$image" >/dev/null
done

exec "$@"
