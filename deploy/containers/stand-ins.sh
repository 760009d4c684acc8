#!/usr/bin/env bash
# stand-ins.sh FOLDER assembles the images that Compose and the chart need beside Granary's, so that no test needs a
# registry. They have the names of the published images. PostgreSQL, Redis and Prometheus are Debian's builds.
# Qdrant and Grafana, which Debian and conda-forge lack, are placeholders that only sleep. If GRANARY_TEST_QDRANT names
# an executable, the chart gets that as its Qdrant.
set -euo pipefail
cd "$(dirname "$0")/../.."
out=$1
debian=$TOOLS/debian
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
root=$scratch/root

# add_programs FILE… copies programs to the same paths in the image, with the libraries that they load.
add_programs() {
	local file libraries=("$debian"/usr/lib/*-linux-gnu)
	for file in "$@" $(LD_LIBRARY_PATH=${libraries[0]} ldd "$@" | grep -oP '/\S+(?= \(0x)' | sort -u); do
		install -D "$file" "$root${file#"$debian"}"
	done
}

# new_image starts with a shell and the usual commands.
new_image() {
	rm -rf "$root"
	install -d "$root"/{bin,etc}
	install -d -m 1777 "$root/tmp"
	install "$debian/bin/busybox" "$debian/usr/bin/tini-static" "$root/bin"
	chroot "$root" /bin/busybox --install -s /bin
}

# save_image NAME CONFIG TAG… writes the format of `docker save`.
save_image() {
	local name=$1 config=$2
	tar --create --numeric-owner --directory "$root" --file "$scratch/layer.tar" .

	jq --null-input --arg architecture "$(dpkg --print-architecture)" \
		--arg layer "sha256:$(sha256sum "$scratch/layer.tar" | cut -d ' ' -f 1)" \
		"{os: \"linux\", \$architecture, rootfs: {type: \"layers\", diff_ids: [\$layer]}, config: {$config}}" \
		>"$scratch/config.json"
	jq --null-input '[{Config: "config.json", Layers: ["layer.tar"], RepoTags: $ARGS.positional}]' --args "${@:3}" \
		>"$scratch/manifest.json"

	tar --create --directory "$scratch" --file "$out/$name.tar" manifest.json config.json layer.tar
}

# tags_of REPOSITORY finds the tags that the deployments name. Those of the last release are among them.
tags_of() { grep -rhoP "\\b$1:v?\\d+(\\.[-\\w.]+)?(?=[\"\\s]|\$)" deploy/compose/compose.yaml deploy/helm/granary | sort -u; }

new_image
save_image sleep 'Entrypoint: ["/bin/tini-static", "--", "/bin/sleep", "100000d"], User: "65535"' \
	pause:stand-in $(tags_of grafana/grafana) "qdrant/qdrant:$(grep -oP 'v1[.\d]+(?= >secrets/qdrant)' deploy/compose/setup.sh)"

new_image
add_programs "$debian/usr/bin/redis-check-rdb"
ln -s /usr/bin/redis-check-rdb "$root/bin/redis-server" # the same program, which goes by its name
save_image redis 'Env: ["PATH=/bin"], WorkingDir: "/data"' $(tags_of redis)

new_image
add_programs "$debian/usr/bin/prometheus"
install -d -o 65534 "$root/prometheus"
save_image prometheus 'Entrypoint: ["/usr/bin/prometheus"], User: "65534"' $(tags_of prom/prometheus)

new_image
postgres=$(dirname "$(printf '%s\n' /usr/lib/postgresql/*/bin | sort --version-sort | tail -n 1)")
rm -f "$root/bin/bash"
add_programs /bin/bash "$postgres"/bin/{initdb,pg_ctl,pg_isready,postgres,psql} "$postgres"/lib/{dict_snowball,plpgsql}.so
cp --recursive --parents "/usr/share/postgresql/${postgres##*/}" /usr/share/zoneinfo "$root"
echo postgres:x:999:999::/var/lib/postgresql:/bin/sh >"$root/etc/passwd"
install -d -o 999 -g 999 -m 700 "$root/var/lib/postgresql/data" "$root/var/run/postgresql"
install deploy/containers/postgres-entrypoint.sh "$root/bin/entrypoint"
save_image postgres "Entrypoint: [\"/bin/entrypoint\"], Cmd: [\"postgres\"], User: \"999:999\", StopSignal: \"SIGINT\",
	Env: [\"PATH=$postgres/bin:/bin\", \"PGDATA=/var/lib/postgresql/data\"]" postgres:17

if [ -x "${GRANARY_TEST_QDRANT:-}" ]; then
	new_image
	rm -f "$root/bin/grep" # the published image has Debian's
	install -D "$GRANARY_TEST_QDRANT" "$scratch/qdrant/qdrant"
	add_programs /bin/bash /bin/grep "$scratch/qdrant/qdrant"
	mv "$root$scratch/qdrant" "$root"
	install -D -m 644 {,"$root"}/etc/ssl/certs/ca-certificates.crt # Qdrant does not start without them
	save_image qdrant 'Env: ["PATH=/bin", "RUN_MODE=production", "QDRANT__SERVICE__GRPC_PORT=6334"], WorkingDir: "/qdrant"' \
		$(tags_of qdrant/qdrant | grep unprivileged)
fi
