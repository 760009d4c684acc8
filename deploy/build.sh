#!/usr/bin/env bash
# build.sh FOLDER ARGUMENT… runs `go build` in a folder, and reports its progress. It uses the toolchain and the flags
# of the tests, so that they need not compile the same packages again. GOTOOLCHAIN=local chooses the installed Go.
set -euo pipefail
chosen=${GOTOOLCHAIN:-}
. "$(dirname "$0")/goenv.sh"
export GOTOOLCHAIN=${chosen:-$GOTOOLCHAIN}
cd "$1"
shift

# With -v, Go names each package as it starts to compile it. All its other lines contain a space.
compiled=0
GOGC=${GOGC:-400} go build -v "$@" 2>&1 | while IFS= read -r line; do
	if [[ $line == *[[:space:]]* ]]; then
		echo "$line" >&2
	elif ((++compiled % 100 == 0)); then
		echo "build: $compiled packages compiled; a first build has about 1,200, and takes a few minutes" >&2
	fi
done
