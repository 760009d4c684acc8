#!/usr/bin/env bash
# Installs each package that `make release` built for this architecture into a clean location, and
# runs the README's first steps with it. It works in private mount and network namespaces, so
# nothing on the machine changes. It needs Debian and root. PACKAGES selects
# some of the functions in_a_folder, in_a_container, on_debian and with_the_guides.
# RELEASE names another folder than build/release.
set -euo pipefail
cd "$(dirname "$0")/.."

if [ "${1:-}" != inside ]; then
	if [ "$(id -u)" -ne 0 ] || ! command -v dpkg unshare ip >/dev/null; then
		echo "test-release: needs root on Debian, with util-linux and iproute2" >&2
		exit 1
	fi
	work=$(mktemp -d "$([ -d /dev/shm ] && echo /dev/shm || echo /tmp)/granary-packages.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	unshare --mount --net --pid --fork --kill-child --mount-proc "$0" inside "$work"
	exit
fi

work=$2
processor=$(dpkg --print-architecture)
ip link set lo up

# package PATTERN prints the path of the first package that matches.
package() {
	local found=("${RELEASE:-build/release}"/$1)
	[ -e "${found[0]}" ] || { echo "test-release: there is no $1; run make release" >&2 && exit 1; }
	realpath "${found[0]}"
}

fail() {
	tail -n 8 "$work"/*.log >&2
	echo "test-release: $*" >&2
	exit 1
}

mkdir "$work/documents"
cp docs/runbooks/*.md "$work/documents"
cat >"$work/documents/silo.pdf" <<'PDF'
%PDF-1.4
1 0 obj << /Type /Catalog /Pages 2 0 R >> endobj
2 0 obj << /Type /Pages /Count 1 /Kids [3 0 R] >> endobj
3 0 obj << /Type /Page /Parent 2 0 R /MediaBox [0 0 300 300] /Contents 4 0 R /Resources << /Font << /F1 5 0 R >> >> >> endobj
4 0 obj << /Length 66 >> stream
BT /F1 12 Tf 20 200 Td (The grain in silo seven has to stay dry) Tj ET 
endstream endobj
5 0 obj << /Type /Font /Subtype /Type1 /BaseFont /Helvetica >> endobj
trailer << /Root 1 0 R >>
PDF
chmod -R a+rX "$work/documents"

# first_answer DOCUMENTS GRANARY… adds documents and searches them, with the given granary command.
first_answer() {
	local documents=$1
	shift
	"$@" ready --wait --timeout 3m || fail "the server does not get ready"
	"$@" kb create handbook >/dev/null || fail "no knowledge base"
	"$@" doc add handbook "$documents" --wait >/dev/null || fail "documents are not added"
	ask() { "$@" 2>/dev/null | sed -n 2p; }
	ask "$@" search handbook "the server uses too much memory, what can I do?" | grep memory || fail "the runbook is not found"
	ask "$@" search handbook "which silo has to stay dry?" | grep silo.pdf || fail "the PDF is not found"
	! grep -h "failed to disable network" "$work"/*.log || fail "parsers are not locked in"
}

# stop PID checks that the server shuts down gracefully.
stop() {
	kill -TERM "$1"
	wait "$1" || fail "the server ended with $?"
}

in_a_folder() {
	mkdir "$work/archive"
	tar -xzf "$(package "granary_*_linux_$processor.tar.gz")" -C "$work/archive"
	cd "$work"/archive/granary_*
	./granary version
	./granary serve --dev >"$work/archive.log" 2>&1 &
	first_answer "$work/documents" ./granary
	stop $!
	cd - >/dev/null
}

# in_a_container imitates a container runtime: it unpacks the image's layers, and runs its
# entrypoint as its user, with a read-only root and a volume.
in_a_container() {
	local parts=$work/parts root=$work/image config user layer
	mkdir "$parts" "$root"
	tar -xf "$(package "granary_*_image_$processor.tar")" -C "$parts"
	value() { sed "s/.*\"$1\":\"\([^\"]*\)\".*/\1/" "$2"; }
	list() { sed "s/.*\"$1\":\[\([^]]*\)\].*/\1/" "$2" | tr -d '"' | tr ',' ' '; }
	config=$parts/$(value Config "$parts/manifest.json")
	user=$(value User "$config")
	for layer in $(list Layers "$parts/manifest.json"); do tar -xpf "$parts/$layer" -C "$root"; done
	cp -a "$root/var/lib/granary" "$work/volume"
	mkdir "$root/proc" "$root/dev"
	mount --bind "$root" "$root"
	mount -t proc proc "$root/proc"
	mount --rbind /dev "$root/dev"
	mount --bind "$work/volume" "$root/var/lib/granary"
	mount --bind "$work/documents" "$root/tmp"
	mount -o remount,ro,bind "$root"
	local enter=(env -i PATH=/usr/bin:/usr/sbin HF_HUB_OFFLINE=1 setpriv --no-new-privs chroot --userspec="$user" --groups= "$root")
	"${enter[@]}" $(list Entrypoint "$config") $(list Cmd "$config") >"$work/image.log" 2>&1 &
	local server=$!
	"${enter[@]}" /usr/bin/granary ready --wait --timeout 3m >/dev/null || fail "the server does not get ready"
	token=$("${enter[@]}" /usr/bin/granary token issue --key-file /var/lib/granary/signing.key --tenant acme --role admin)
	first_answer /tmp env GRANARY_TOKEN="$token" setpriv --no-new-privs chroot --userspec="$user" --groups= "$root" /usr/bin/granary
	stop "$server"
}

# mount_overlay FOLDER mounts a disposable copy of this machine's root.
mount_overlay() {
	mkdir "$1" "$1-upper" "$1-index"
	mount -t overlay overlay -o "lowerdir=/,upperdir=$1-upper,workdir=$1-index" "$1"
	mount -t proc proc "$1/proc"
	mount --rbind /dev "$1/dev"
}

# on_debian installs, upgrades, removes and purges the package in an overlay of this machine's root.
on_debian() {
	local root=$work/debian left
	mount_overlay "$root"
	mkdir -p "$root/tmp/documents"
	cp "$(package "granary_*_$processor.deb")" "$root/tmp/package.deb"
	cp "$work"/documents/* "$root/tmp/documents"
	named() { find "$root/etc" "$root/usr" "$root/var" -xdev -name '*granary*' | sort; }
	left=$(named)
	chroot "$root" dpkg --install /tmp/package.deb >"$work/dpkg.log" 2>&1 || fail "not installed"
	if command -v systemd-analyze >/dev/null; then
		chroot "$root" systemd-analyze verify /usr/lib/systemd/system/granary.service || fail "the unit is wrong"
	fi
	# Run the server as the systemd unit does.
	local as=(setpriv --reuid granary --regid granary --clear-groups --no-new-privs)
	chroot "$root" "${as[@]}" $(sed -n 's/^ExecStart=//p' "$root/usr/lib/systemd/system/granary.service") >"$work/debian.log" 2>&1 &
	local server=$!
	chroot "$root" granary ready --wait --timeout 3m >/dev/null || fail "the server does not get ready"
	token=$(chroot "$root" "${as[@]}" granary token issue --key-file /var/lib/granary/signing.key --tenant acme --role admin)
	first_answer /tmp/documents env GRANARY_TOKEN="$token" chroot "$root" granary
	stop "$server"
	echo "# mine" >>"$root/etc/granary/granary.yaml"
	chroot "$root" dpkg --install /tmp/package.deb >>"$work/dpkg.log" 2>&1 || fail "not installed again"
	tail -n 1 "$root/etc/granary/granary.yaml" | grep -q mine || fail "an upgrade changed the configuration"
	chroot "$root" dpkg --remove granary >>"$work/dpkg.log" 2>&1 || fail "not removed"
	[ ! -e "$root/usr/bin/granary" ] && [ -e "$root/var/lib/granary/signing.key" ] || fail "removing takes the programs and leaves the data"
	chroot "$root" dpkg --purge granary >>"$work/dpkg.log" 2>&1 || fail "not purged"
	diff <(echo "$left") <(echo "$(named)") || fail "this is left of it, or was taken along"
	! chroot "$root" getent passwd granary || fail "its user is left"
}

# with_the_guides follows the manual from the Debian package, once with new data and once with that of a trial.
with_the_guides() {
	local nginx data root
	nginx=$(command -v "${GRANARY_TEST_NGINX:-nginx}") || fail "there is no nginx"

	for data in new trial; do
		root=$work/guides-$data
		mount_overlay "$root"
		mkdir -p "$root"/{home/reader,run/systemd/system,etc/nginx/conf.d,var/lib/nginx,var/log/nginx}
		cp docs/guides/{install,production}.md deploy/deb/test/guides.sh "$root/home/reader"
		cp "$(package "granary_*_$processor.deb")" "$root/home/reader/granary_VERSION_amd64.deb"

		# The system starts services, has nginx, and is kb.example.com. It has no network for further packages.
		install deploy/deb/test/{sudo,systemctl} "$nginx" "$root/usr/bin"
		rm -f "$root/usr/sbin/policy-rc.d"
		echo 'events {} http { include conf.d/granary.conf; }' >"$root/etc/nginx/nginx.conf"
		echo '127.0.0.1 localhost kb.example.com' >"$root/etc/hosts"
		echo 'APT::Install-Recommends "false";' >"$root/etc/apt/apt.conf.d/99offline"

		ln -s "$root/tmp/server.log" "$work/server-$data.log"
		chroot "$root" env -i -C /home/reader HOME=/home/reader PATH=/usr/bin:/usr/sbin ./guides.sh "$data" \
			>"$work/guides.log" 2>&1 || fail "the guides do not work with $data data"
	done
}

for where in ${PACKAGES:-in_a_folder in_a_container on_debian with_the_guides}; do
	echo "test-release: $where"
	$where
done
echo "test-release: all packages work"
