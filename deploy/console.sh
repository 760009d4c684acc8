#!/usr/bin/env bash
# The console's sources, in gateway/console/web. Their packages are installed there, once for a lock file.
#
#   build   writes gateway/console/dist
#   lint    linter and type checker
#   tools   installs only
set -euo pipefail
cd "$(dirname "$0")/../gateway/console/web"

if ! node --eval 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)' 2>/dev/null; then
	echo "console: $1 is left out: no Node.js 20" >&2
	[ "$1" != tools ] # for tests, which then say that they are skipped
	exit
fi
if ! cmp -s package-lock.json node_modules/.installed; then
	npm ci --no-audit --no-fund --ignore-scripts --loglevel=error
	cp package-lock.json node_modules/.installed
fi
[ "$1" = tools ] || npm run --silent "$1"
