#!/usr/bin/env bash
# The long form of the cluster's tests: CHAOS_FAULTS (1000) faults under load with
# everything checked, 30 kills timed, rolling restarts, ten minutes on a busy
# machine. About an hour on two cores that do nothing else. CHAOS_SEED replays a
# run's faults; CHAOS_RUN picks tests by a pattern. Before that, PostgreSQL and an
# embedding service go away and come back 20 times under load; then the same happens to
# an embedding service, a Qdrant and a Redis of one server.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
export GRANARY_TEST_LONG=1
if [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null 2>&1; then
	export GRANARY_TEST_REQUIRE_POSTGRES=1
fi
if [ -z "${CHAOS_RUN:-}" ]; then
	"$GO" test ./cmd/internal/node -count=1 -v -timeout 30m -run 'EvictsNobody|ComesAndGoes' -outages=20
fi
exec "$GO" test ./deploy/e2e -count=1 -v -timeout 3h -run "${CHAOS_RUN:-^Test(Cluster|ServicesThatComeAndGo|KilledServer|NothingIsFound|OneOfManyUploads)}" \
	-chaos.faults="${CHAOS_FAULTS:-1000}" -chaos.seed="${CHAOS_SEED:-0}"
