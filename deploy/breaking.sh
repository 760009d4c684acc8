#!/usr/bin/env bash
# Fails if the protos break wire or source compatibility with a release. It compares them with the
# buf image of each release in proto/, which also works in a shallow clone, and with the last
# release tag (or the commit BREAKING_BASE). To create an image, run
# `buf build proto --exclude-source-info -o FILE` in a checkout of the release.
set -euo pipefail
cd "$(dirname "$0")/.."

buf=$(go tool -n -modfile=tools/buf/go.mod buf) # finding it takes longer than a comparison

compare() {
	"$buf" breaking proto --against "$2"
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
	# Early commits did not include the third-party protos that ours import.
	[ -d "$tree/proto/buf" ] || cp -r proto/buf "$tree/proto/"
	cp buf.yaml "$tree/"
	compare "$base" "$tree/proto"
fi
