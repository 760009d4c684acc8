#!/usr/bin/env bash
# Tests the packages of the last commit on a real container engine and kubelet, and upgrades to them from those of the
# last release (FROM). RELEASE names a folder with packages to test instead. See README.md.
#
#   run.sh                              all tests; TESTFLAGS is passed to them
#   run.sh docker|kubernetes            the tests of one of the two
#   run.sh docker|kubernetes COMMAND…   a command instead, such as bash
set -euo pipefail
cd "$(dirname "$0")/../.."
. deploy/goenv.sh
. deploy/provide.sh

# Status 77 tells make test-long that the tests were left out, and did not fail.
cannot_run() { echo "test-deploy: cannot run here, because $*" >&2 && exit 77; }

check_machine() {
	has apt-get && has dpkg || cannot_run "it takes its programs from Debian"
	[ "$(id -u)" -eq 0 ] || cannot_run "a container engine needs root"
	[ -e /sys/fs/cgroup/memory/memory.limit_in_bytes ] && [ -w /sys/fs/cgroup/memory ] ||
		cannot_run "it needs writable cgroups of version 1"
	grep -qw overlay /proc/filesystems || cannot_run "the kernel lacks overlay file systems"
	unshare --cgroup --mount --net --pid --fork true || cannot_run "it may not create namespaces"
	[ -d build/containers/conda ] || has micromamba || cannot_run "it needs micromamba to install Kubernetes from conda-forge"
}

# Nothing that has a service is installed into the system.
install_tools() {
	mkdir -p "$TOOLS"
	need ip iproute2 && need jq jq && need openssl openssl && provide_postgres

	[ -d "$TOOLS/debian" ] || unpack_packages '' build/containers/debian \
		busybox-static conntrack containerd containernetworking-plugins docker.io iptables prometheus redis-tools runc tini \
		libip4tc2 libip6tc2 libjemalloc2 liblzf1 libnetfilter-conntrack3 libnfnetlink0 libnftnl11 libxtables12

	# Kubernetes is pinned, because later versions drop cgroups of version 1 and Debian 12's containerd.
	if [ ! -x "$TOOLS/conda/bin/rclone" ]; then
		echo "setup: installing Kubernetes, Helm, Compose and rclone from conda-forge into build/"
		micromamba create -y -q -p "$TOOLS/conda" -c conda-forge kubernetes-{client,node,server}=1.34.3 kubernetes-helm \
			coredns docker-compose etcd rclone >/dev/null
	fi
}

# packages_of COMMIT prints a folder with what that commit's own `make release` builds. It is built once.
packages_of() (
	commit=$(git rev-parse --verify "$1^{commit}") || exit
	packages=$PWD/build/releases/$commit/packages
	if [ ! -e "$packages/SHA256SUMS" ]; then
		clone=$(mktemp -d)
		trap 'rm -rf "$clone"' EXIT
		git clone --quiet --shared --no-checkout . "$clone" && git -C "$clone" checkout --quiet --detach "$commit" &&
			make -C "$clone" release \
				RELEASEFLAGS="-only images,compose,chart -platforms linux/$(go env GOARCH) -out $packages" >&2 || exit
	fi
	echo "$packages"
)

# The model is downloaded out here. Within, a test serves it as the model hub would.
download_model() {
	[ -d "$TOOLS/models" ] && return
	GRANARY_MODELS_DIR=$TOOLS/models.partial bin/granary model pull && mv "$TOOLS/models.partial" "$TOOLS/models"
}

export TOOLS=$PWD/build/containers
check_machine
install_tools
packages=${RELEASE:-$(packages_of HEAD)}
released=$(packages_of "${FROM:-4a5a6428}")
download_model

IMAGES=$(mktemp -d)
export IMAGES
trap 'rm -rf "$IMAGES"' EXIT
deploy/containers/stand-ins.sh "$IMAGES"
ln -sf {"$packages","$released"}/granary_*_image_"$(go env GOARCH)".tar "$IMAGES"

# on ENGINE COMMAND…
on() {
	deploy/containers/isolate.sh "$PWD/deploy/containers/$1.sh" env GRANARY_TEST_BINARY="$PWD/bin/granary" \
		GRANARY_TEST_PACKAGES="$packages" GRANARY_TEST_RELEASED="$released" GRANARY_TEST_ENGINE="$1" "${@:2}"
}

if [ $# -gt 1 ]; then
	on "$@"
	exit
fi

go test -c -vet=off -o "$IMAGES/test" ./deploy/containers
failed=0
for engine in ${1:-docker kubernetes}; do
	on "$engine" env -C deploy/containers "$IMAGES/test" -test.v -test.timeout 90m ${TESTFLAGS:-} || failed=1
done
exit "$failed"
