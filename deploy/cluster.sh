#!/usr/bin/env bash
# Runs three nodes of bin/granary, a worker and a private PostgreSQL (installed if missing) on this machine,
# with their data in ./data/cluster. Ctrl-C stops them. `deploy/cluster.sh -h` lists the flags.
set -euo pipefail
cd "$(dirname "$0")/.."
. deploy/provide.sh
provide postgres
"${GO:-go}" build -o build/localcluster ./cmd/dev/localcluster
# Use exec, so that signals reach the program.
exec build/localcluster "$@"
