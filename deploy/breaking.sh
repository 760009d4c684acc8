#!/usr/bin/env bash
# Fails when the protos break what a release promised on the wire or in generated code. They are
# compared with each release that is kept as an image in proto/, which works in a shallow clone
# too, and with the last release tag (or BREAKING_BASE, any commit). An image is made by
# `buf build proto --exclude-source-info -o FILE` in a tree of its commit.
set -euo pipefail
cd "$(dirname "$0")/.."

compare() {
	go tool -modfile=tools/buf/go.mod buf breaking proto --against "$2"
	echo "breaking: compatible with $1"
}

for image in proto/*.binpb.gz; do
	compare "$(basename "$image" .binpb.gz)" "$image"
done

base=${BREAKING_BASE:-$(git describe --tags --abbrev=0 --match 'v[0-9]*' 2>/dev/null || true)}
if [ -n "$base" ]; then
	tree=build/breaking
	rm -rf "$tree" && mkdir -p "$tree"
	git archive "$base" proto | tar -x -C "$tree"
	# What ours import was not kept beside them at first.
	[ -d "$tree/proto/buf" ] || cp -r proto/buf "$tree/proto/"
	cp buf.yaml "$tree/"
	compare "$base" "$tree/proto"
fi
