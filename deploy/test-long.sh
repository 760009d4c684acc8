#!/usr/bin/env bash
# Runs the long tier of the tests part by part, and goes on after a failure. deploy/test.sh defines the parts.
#
# A run resumes: it leaves out the parts that have passed with the same source files. PARTS names parts to run in any
# case. Each part's output is kept in build/test-long.
set -euo pipefail
cd "$(dirname "$0")/.."

# The parts with the widest range of tests come first, and those that repeat them last.
all_parts=(
	browser open-webui end-to-end clusters nodes packages core deployments containers overlaps
	race race-internal race-nodes sequences-{embedded,postgres}-{1,2}
)

for part in ${PARTS:-}; do
	if [[ " ${all_parts[*]} " != *" $part "* ]]; then
		echo "test-long: there is no part $part. PARTS takes: ${all_parts[*]}" >&2
		exit 2
	fi
done

state=build/test-long
mkdir -p "$state"

# source_hash identifies the files that git does not ignore, whether or not they are committed.
source_hash() (
	export GIT_INDEX_FILE=$PWD/$state/index.$$ # another run may be hashing too
	trap 'rm -f "$GIT_INDEX_FILE"' EXIT
	git read-tree HEAD && git add --all && git write-tree
)

# A run of only some tests, or of another binary, says nothing about a whole part. It neither resumes nor is recorded.
sources=
if [ -z "${PACKAGES:-}${TESTFLAGS:-}${GRANARY_TEST_BINARY:-}" ]; then
	sources=$(source_hash) || echo "test-long: only a git checkout can resume" >&2
fi

# The file PART.passed has the hash of the sources, and the seconds that the part took.
has_passed() { [ -n "$sources" ] && grep -qs "^$sources " "$state/$1.passed"; }

failed=()
trap 'exit 130' INT # go test handles ^C, so bash would go on to the next part

for part in ${PARTS:-${all_parts[@]}}; do
	if [ -z "${PARTS:-}" ] && has_passed "$part"; then
		continue
	fi

	echo "test-long: $part"
	SECONDS=0
	if ! deploy/test.sh long "$part" 2>&1 | tee "$state/$part.log"; then
		failed+=("$part")
		rm -f "$state/$part.passed"
		echo "test-long: $part failed after $SECONDS s"
	elif [ -n "$sources" ] && [ "$(source_hash)" = "$sources" ]; then
		echo "$sources $SECONDS" >"$state/$part.passed"
	fi
done

for part in "${all_parts[@]}"; do
	if [[ " ${failed[*]:-} " == *" $part "* ]]; then
		printf 'test-long: %-21s FAILED, see %s\n' "$part" "$state/$part.log"
	elif has_passed "$part"; then
		printf 'test-long: %-21s passed in %s s\n' "$part" "$(cut -d ' ' -f 2 "$state/$part.passed")"
	elif [ -n "$sources" ]; then
		printf 'test-long: %-21s has yet to pass with these sources\n' "$part"
	fi
done
[ "${#failed[@]}" -eq 0 ]
