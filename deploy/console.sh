#!/usr/bin/env bash
# Builds and checks the console in gateway/console/web. It reinstalls the npm packages there
# whenever the lock file changes.
#
#   build   writes gateway/console/dist
#   lint    runs the linter and the type checker
#   tools   only installs the packages
set -euo pipefail
cd "$(dirname "$0")/../gateway/console/web"

if ! node --eval 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)' 2>/dev/null; then
	echo "console: $1 is left out: no Node.js 20" >&2
	[ "$1" != tools ] # only "tools" fails, so that tests report that they are skipped
	exit
fi
if ! cmp -s package-lock.json node_modules/.installed; then
	npm ci --no-audit --no-fund --ignore-scripts --loglevel=error
	cp package-lock.json node_modules/.installed
fi
[ "$1" = tools ] || npm run --silent "$1"
