#!/usr/bin/env bash
# Runs `go test` with these arguments, and then counts and names the tests that it skipped.
# deploy/test.sh reports on several runs at once: it builds the reporter, and names a folder in TEST_EVENTS.
set -euo pipefail
root=$(cd "$(dirname "$0")/.." && pwd)
report=$root/build/testreport

if [ -n "${TEST_EVENTS:-}" ]; then
	events=$(mktemp "$TEST_EVENTS/XXXXXX")
else
	"${GO:-go}" build -C "$root" -buildvcs=false -o "$report" ./cmd/dev/testreport
	events=$(mktemp)
	trap '"$report" -skips <"$events"; rm -f "$events"' EXIT
fi

verbose=false
case " $* " in *" -v "*) verbose=true ;; esac
"${GO:-go}" test "$@" -json | tee "$events" | "$report" -v=$verbose
