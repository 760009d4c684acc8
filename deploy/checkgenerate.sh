#!/usr/bin/env bash
# Regenerates the generated files in the work tree, and fails if any of them changes.
set -euo pipefail
cd "$(dirname "$0")/.."
generated=(
	proto gateway/caller/permissions_gen.go gateway/reference/generated gateway/console/dist docs/reference/{cli,metrics}.md
	clients/python/src/granary_client/{v1,_async/services.py,_sync/services.py} clients/typescript/src/{gen,v1.ts}
)
before=$(find "${generated[@]}" -type f -not -name '*.pyc' -print0 | sort -z | xargs -0 sha256sum)
make --no-print-directory generate console
after=$(find "${generated[@]}" -type f -not -name '*.pyc' -print0 | sort -z | xargs -0 sha256sum)
if [ "$before" != "$after" ]; then
	echo "checkgenerate: what is generated is not what the protos, docs/reference/api.md and the console's sources make; run 'make generate console' and commit" >&2
	diff <(echo "$before") <(echo "$after") >&2 || true
	exit 1
fi
echo "checkgenerate: the generated code is fresh"
