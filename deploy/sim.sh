#!/usr/bin/env bash
# Simulates SCHEDULES (default 1,000,000) schedules of the ownership protocol, in one process per
# core (SIM_WORKERS), and prints how many each ran and how long that took. The seeds start at
# SIM_FROM (default 1), so that other runs can cover other seeds.
# A failing seed is printed with the command that replays it.
set -euo pipefail
cd "$(dirname "$0")/.."
GO=${GO:-go}
bin=$(mktemp -d)
pids=()
# Background jobs ignore Ctrl-C, so kill them on exit.
trap 'kill $(jobs -pr) 2>/dev/null || true; rm -rf "$bin"' EXIT
"$GO" test -c -o "$bin/sim.test" ./cluster/protocol/sim
workers=${SIM_WORKERS:-0}
[ "$workers" -gt 0 ] || workers=$(nproc)
left=${SCHEDULES:-1000000} from=${SIM_FROM:-1}
for ((; workers > 0; workers--)); do
	share=$(((left + workers - 1) / workers))
	[ "$share" -gt 0 ] || break
	"$bin/sim.test" -test.run 'TestEveryScheduleKeepsTheInvariants' -test.v -test.timeout 0 \
		-sim.n "$share" -sim.from "$from" &
	pids+=($!)
	left=$((left - share)) from=$((from + share))
done
failed=0
for pid in "${pids[@]}"; do
	wait "$pid" || failed=1
done
exit "$failed"
