#!/usr/bin/env bash
# Upgrades a cluster of the last release to this tree under load, one node at a time, and then
# rolls back. The release is the last tag, else 4a5a6428; FROM names another commit. Its
# binary is built once from the git history.
set -euo pipefail
cd "$(dirname "$0")/.."
from=${FROM:-$(git describe --tags --abbrev=0 --match 'v[0-9]*' 2>/dev/null || echo 4a5a6428)}
if ! commit=$(git rev-parse --verify --quiet "$from^{commit}"); then
	echo "upgrade: the history has no $from; get all of it with: git fetch --unshallow" >&2
	exit 1
fi
. deploy/goenv.sh
program=$PWD/build/releases/$commit/granary
if [ ! -x "$program" ]; then
	echo "upgrade: building the program of $from"
	tree=$(mktemp -d)
	trap 'rm -rf "$tree"' EXIT
	git archive "$commit" | tar -x -C "$tree"
	mkdir -p "$(dirname "$program")"
	go -C "$tree" build -buildvcs=false -o "$program" ./cmd/granary
fi
. deploy/provide.sh
provide postgres
# The first release had no constant for its format.
format=$(git grep -hE 'FormatNewest += [0-9]+' "$commit" -- '*/kb/format.go' | awk '{print $3}' || true)
deploy/gotest.sh ./deploy/e2e -count=1 -vet=off -v -timeout 30m -run '^TestClusterIsUpgraded' -upgrade.from="$program" -upgrade.format="${format:-1}" "$@"
