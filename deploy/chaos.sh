#!/usr/bin/env bash
# Runs the long chaos tests, which take about an hour on two otherwise idle cores.
#
# First, PostgreSQL and an embedding service each have 20 outages under load. Then the embedding
# service, Qdrant and Redis of a single server do. The cluster tests follow: CHAOS_FAULTS faults
# (default 1000) under load with all invariants checked, 30 timed kills, rolling restarts, and ten
# minutes on a busy machine.
#
# CHAOS_SEED replays the faults of a run, and CHAOS_RUN selects tests by a pattern.
set -euo pipefail
cd "$(dirname "$0")/.."
export GRANARY_TEST_LONG=1
. deploy/provide.sh
provide postgres redis root
if [ -z "${CHAOS_RUN:-}" ]; then
	deploy/gotest.sh ./cmd/internal/node -count=1 -v -timeout 30m -run 'EvictsNobody|ComesAndGoes' -outages=20
fi
exec deploy/gotest.sh ./deploy/e2e -count=1 -v -timeout 3h -run "${CHAOS_RUN:-^Test(Cluster|ServicesThatComeAndGo|KilledServer|NothingIsFound|OneOfManyUploads)}" \
	-chaos.faults="${CHAOS_FAULTS:-1000}" -chaos.seed="${CHAOS_SEED:-0}"
