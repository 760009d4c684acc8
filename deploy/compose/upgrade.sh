#!/bin/sh
# Upgrades the installation in FOLDER to the release that this script came with, and replaces its nodes one at a time.
# The installation stays where it is, with its secrets, data, .env, compose.override.yaml and settings files.
set -eu
force=
[ "${1:-}" != --force ] || { force=1 && shift; }
if [ $# -ne 1 ] || [ ! -e "$1/compose.yaml" ]; then
	echo "usage: upgrade.sh [--force] FOLDER, where FOLDER has the installation's compose.yaml" >&2
	exit 2
fi
installation=$(cd "$1" && pwd -P)
cd "$(dirname "$0")"

fail() { echo "$*" >&2 && exit 1; }

[ "$installation" != "$(pwd -P)" ] || fail "Run the upgrade.sh of the new release. After a git pull, run ./setup.sh --start."
[ -e "$installation/secrets/nodes/master.key" ] || fail "$installation is no installation: it lacks secrets/nodes/master.key."

# A release comes with a copy of its compose.yaml. Those up to 0.8.0 did not, and are known by their checksums.
is_unchanged() {
	cmp -s "$installation/compose.yaml" "$installation/.compose.yaml.released" && return
	cmp -s "$installation/compose.yaml" compose.yaml && return
	case $(sed 's/GRANARY_IMAGE:-granary:[^}]*}/GRANARY_IMAGE:-granary}/' "$installation/compose.yaml" | cksum) in
	'4267261467 3996' | '2788153901 4077' | '53382989 4207' | '1620829071 4232' | '2472471834 4956') ;;
	*) return 1 ;;
	esac
}

if ! is_unchanged; then
	[ -n "$force" ] || fail "$installation/compose.yaml was edited, and the upgrade would replace it. Nothing was changed.
Move your changes into compose.override.yaml beside it, which Compose merges in. Then run upgrade.sh --force."
	cp "$installation/compose.yaml" "$installation/compose.yaml.edited"
fi

# Files are overwritten in place, because running containers have them mounted. The settings files granary.yaml,
# prometheus.yaml and grafana.yaml are the operator's. Containers read the rest as other users.
umask 022
cp compose.yaml setup.sh upgrade.sh postgres.sh "$installation"
cp compose.yaml "$installation/.compose.yaml.released"
cp -R ../prometheus ../grafana "$installation/.."

"$installation/setup.sh" --start

if grep -s -E '^ *(export +)?GRANARY_IMAGE *=' "$installation/.env" >&2; then
	echo "warning: the nodes keep that image until you change the line in $installation/.env" >&2
fi
