#!/usr/bin/env bash
# Runs one tier of the tests against bin/granary, which the make targets build first:
#
#   short         the scenarios and the core packages. It needs only Go, and installs nothing.
#   integration   all other tests, and the race detector. It installs their tools (deploy/provide.sh).
#   long PART     a part of both, with repetition (internal/testkit/testsize). deploy/test-long.sh runs all parts.
#
# PACKAGES narrows a tier to some packages of the main module, and TESTFLAGS is passed to go test.
# SLOWEST lists that many of the slowest packages and tests.
set -euo pipefail
unset OPENAI_API_KEY OPENAI_BASE_URL OPENAI_MODEL OLLAMA_HOST OLLAMA_MODEL # a development server would use that LLM
cd "$(dirname "$0")/.."

# The packages of the short tier. Its first run must take less CPU time than the first build, and none of its tests
# may need another program. Every package that is not listed belongs to the integration tier.
core=(
	./storage/embedded
	./internal/search/...
	./internal/domain/...
	./internal/pipeline/parse/...
	./internal/pipeline/{chunk,sheet,tablequery,unpack}
	./internal/{fair,records}
	./cluster/protocol/...
	./gateway/openai/conversation
	./deploy/acceptance/recording
	./docs
)

# The short tier also runs these tests of cmd/granary: the data folder and the commands of each release.
released='^Test.*ReleasesDataOpens/^folder$|^TestReleasedCommandsAreAccepted'

# Stores sync each write, which takes milliseconds on a disk and no time in memory. No test needs
# the disk: a killed process loses nothing in either place. Go's cache of results is keyed by
# TMPDIR, so the path is constant. GOTMPDIR stays unset, because t.TempDir would follow it.
if [ -z "${TMPDIR:-}" ] && [ -w /dev/shm ] && grep ' /dev/shm ' /proc/mounts | grep -qv noexec &&
	[ "$(df -k --output=avail /dev/shm | tail -n 1)" -gt $((6 << 20)) ]; then
	export TMPDIR=/dev/shm
fi

. deploy/goenv.sh

# Servers that tests start must not use the models that the user has downloaded.
export GRANARY_MODELS_DIR=/nonexistent
export GRANARY_TEST_BINARY=${GRANARY_TEST_BINARY:-$PWD/bin/granary}

tier=${1:-short}
[ "$tier" != long ] || export GRANARY_TEST_LONG=1
timeout=30m
[ -z "${GRANARY_TEST_LONG:-}" ] || timeout=90m # a part takes at most 30 minutes on two idle cores

# SQLite is C turned into Go (modernc.org). Its memory is not of Go's heap, so the race
# detector sees nothing there, at half the cost of all tests.
# The same holds for its C library and allocator. The driver keeps the detector. Before you exempt a
# package, check that it brings no copy of a generic function that the linker then uses for everybody:
# `go tool nm -size` of a test binary must show no smaller function outside the package and its importers.
# The ring that partitions are placed by is built by one goroutine, in a library without
# generic functions: there the detector would take a tenth of the time of all tests of clusters.
# Without inlining (-l), packages compile a third faster. Unsafe pointers are checked in our own code only.
# Each -gcflags replaces those of goenv.sh.
race=(
	-race '-gcflags=all=-dwarf=false -c=1 -l -d=checkptr=0' '-gcflags=granary.dev/...=-dwarf=false -c=1 -l'
	-gcflags={modernc.org/{sqlite/lib,libc,memory},github.com/buraksezer/consistent}'=-dwarf=false -c=1 -race=false'
)
race_env=(CGO_ENABLED=1)
# The detector's build for x86-64-v3 uses SIMD instructions, and links without a search of libgcc.
if /lib64/ld-linux-x86-64.so.2 --help 2>/dev/null | grep 'x86-64-v3 (supported' >/dev/null; then
	race_env+=(GOAMD64=v3)
	race+=(-ldflags=-libgcc=none)
fi

# The detector waits a second at the end of each program, for races of goroutines that are
# left. None are: the tests check that themselves. It also maps its shadow memory anew whenever
# 64 KiB are freed; clearing it in place saves the page faults. Above 1 MiB of heap, which has 2 MiB of
# shadow, mapping is cheaper: goose allocates hundreds of 4 MiB buffers that it hardly touches.
export GORACE="atexit_sleep_ms=0 clear_shadow_mmap_threshold=$((2 << 20)) ${GORACE:-}"

# packages lists those that have tests, in the order given.
packages() { go list -find -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "$@"; }

# go_test goes on after a failure, so that one run names all of them. The failure is noted in a file, because
# some runs are in subshells.
go_test() {
	"$root/deploy/gotest.sh" -vet=off -p 3 -parallel 3 -timeout "$timeout" "$@" ${TESTFLAGS:-} 2>&1 | tee -a "$log" ||
		touch "$results/failed"
}

# run PACKAGES FLAG… tests those of the packages, one on each line, that are selected.
run() {
	local chosen
	chosen=$(grep -Fx "$selected" <<<"$1") || return 0
	go_test $chosen "${@:2}"
}

run_with_race_detector() (
	export "${race_env[@]}"
	run "$@" "${race[@]}"
)

# Tests collect garbage less often, and keep freed pages until the system needs them.
trade_memory_for_speed() { export GOGC=300 GODEBUG="madvdontneed=0${GODEBUG:+,$GODEBUG}"; }

# start_beside COMMAND… runs tests in the background, until wait_beside prints their output.
start_beside() {
	set -m # a process group of their own, to which the trap passes ^C
	"$@" >"$results/beside.log" 2>&1 &
	beside=$!
	set +m
	trap 'kill -INT -- "-$beside" 2>/dev/null || true' EXIT
}

wait_beside() {
	wait "$beside" || touch "$results/failed"
	trap - EXIT
	cat "$results/beside.log"
}

# The end-to-end tests start the binary as a process; the other tests find its races. They mostly
# wait for leases and restarts, so they run beside the others. The browser tests follow them,
# because real leases would expire beside a browser.
end_to_end() {
	trap 'exit 130' INT # go test handles ^C, so bash would go on to the browser tests
	run "$module/deploy/e2e" -count 1 -parallel 6 -skip TestTheConsole
	run "$module/deploy/e2e" -count 1 -run TestTheConsole
}

short_tier() {
	trade_memory_for_speed
	start_beside run "$module/deploy/acceptance" -count 1
	run "$module/cmd/granary" -run "$released"
	run "$core_packages"
	wait_beside
}

provide_tools() {
	. deploy/provide.sh
	provide compiler shell_tools postgres redis prometheus browser tesseract ffmpeg root rclone connector_servers nginx sdks
	[ -z "${GRANARY_TEST_LONG:-}" ] || provide whisper ollama qdrant_engine keycloak kubernetes
}

# The race detector makes a test five times slower. The integration tier runs these packages only with it.
concurrent='/(granary/cluster|cluster/transport|actors/(grain|ingest|offload|ratelimit|sched|supervise|webhook)|gateway/(admission|audit|auth|caller)|internal/(breaker|cache|fair))$'

# concurrent_tests also repeats the concurrent tests of grains, the index and the embedded store with the detector.
concurrent_tests() {
	run "$module/cluster" -run '_P[15]$' # these measure memory, so they run without it
	run_with_race_detector "$(grep -E "$concurrent" <<<"$selected")"
	run_with_race_detector "$(packages ./actors ./internal/search ./storage/embedded)" \
		-run 'AtOnce|Concurren|Conformance/Concurrency|Parallel|While|_(A1|E5)'
}

# smaller_runs are all that run beside the bulk of the packages. Each leaves a core idle while it starts and ends.
smaller_runs() {
	end_to_end

	# This comes after the end-to-end tests, because they check the resident memory of servers.
	trade_memory_for_speed
	concurrent_tests
}

# in_process_packages lists the slowest first, so that none is left running alone at the end.
in_process_packages() {
	packages ./cmd/testkit/combinations ./cmd/internal/node ./cluster/gossip ./storage/{postgres,sealed,backup} \
		./cmd/granary ./actors ./internal/pipeline/{transcribe,ocr,sandbox} ./... | grep -vE '/deploy/(e2e|acceptance|containers)$'
}

# The driver of key services and the autoscaler are modules of their own.
other_modules() {
	[ -z "${PACKAGES:-}" ] || return 0
	(cd cmd/granary-kms && go_test ./...)
	(cd cmd/granary-autoscaler && go_test ./...)
}

integration_tier() {
	start_beside smaller_runs
	trade_memory_for_speed

	run "$(in_process_packages | grep -vFx "$core_packages" | grep -vE "$concurrent")" -skip "$released"
	other_modules
	wait_beside
}

# deployments tests the chart, and follows the guides from the Debian package of the last commit.
deployments() {
	(cd deploy/helm/test && go_test -count 1 ./...)

	if [ -z "${GRANARY_TEST_PRIVILEGED:-}" ] || ! has dpkg; then
		echo "test: left out the Debian package, which needs root on Debian"
		return
	fi
	make release RELEASEFLAGS="-only debs -platforms linux/$(go env GOARCH) -out $root/build/deb" &&
		RELEASE=build/deb PACKAGES=with_the_guides deploy/packages.sh ||
		echo "FAIL the guides with the Debian package" | tee -a "$log" "$results/failed"
}

# containers is make test-deploy. Where that cannot run, it says why, and ends with status 77.
containers() {
	local status=0
	deploy/containers/run.sh 2>&1 | tee -a "$log" || status=$?
	[ "$status" -eq 0 ] || [ "$status" -eq 77 ] || touch "$results/failed"
	touch "$TEST_EVENTS/containers" # its tests print their own results
}

# long_part runs a part of the long tier. Where one part picks tests by name, another skips the same names, so that a
# new test always belongs to a part.
long_part() {
	local e2e=$module/deploy/e2e nodes=$module/cmd/internal/node combinations=$module/cmd/testkit/combinations
	local browser='^TestTheConsole' open_webui='^TestOpenWebUI' clusters='^TestCluster'
	local sequences='^TestPermissionsAndErasureHoldInAnyOrder'

	# These packages start no goroutine, so the race detector would find nothing.
	local sequential='/(internal/(domain/[a-z]+$|search/|pipeline/(chunk|parse|embed/uselite))|cluster/(protocol|scaling)|gateway/archive)'
	local internal="^$module/internal/"
	local others
	others=$(in_process_packages | grep -vFx -e "$nodes" -e "$combinations")

	# The end-to-end tests check the resident memory of servers.
	[[ $1 =~ ^(browser|open-webui|clusters|end-to-end|deployments|containers)$ ]] || trade_memory_for_speed

	case $1 in
	core) short_tier ;;
	packages)
		run "$(grep -vFx "$core_packages" <<<"$others")" -skip "$released"
		other_modules
		;;
	nodes) run "$nodes" ;;

	browser) run "$e2e" -count 1 -run "$browser" ;;
	open-webui) run "$e2e" -count 1 -run "$open_webui" ;;
	clusters) run "$e2e" -count 1 -parallel 6 -run "$clusters" ;;
	end-to-end) run "$e2e" -count 1 -parallel 6 -skip "$browser|$open_webui|$clusters" ;;
	deployments) [ -n "${PACKAGES:-}" ] || deployments ;;
	containers) [ -n "${PACKAGES:-}" ] || containers ;;

	overlaps) run "$combinations" -skip "$sequences" ;;
	sequences-embedded-1) run "$combinations" -run "$sequences/embedded/[0-4]$" ;; # by the last digit of the seed
	sequences-embedded-2) run "$combinations" -run "$sequences/embedded/[5-9]$" ;;
	sequences-postgres-1) run "$combinations" -run "$sequences/postgres/[0-4]$" ;;
	sequences-postgres-2) run "$combinations" -run "$sequences/postgres/[5-9]$" ;;

	race) run_with_race_detector "$(grep -vE "$sequential|$internal" <<<"$others")" ;;
	race-internal) run_with_race_detector "$(grep -vE "$sequential" <<<"$others" | grep -E "$internal")" ;;
	race-nodes) run_with_race_detector "$nodes"$'\n'"$combinations" ;;
	*) echo "test: the long tier has no part $1" >&2 && exit 2 ;;
	esac
}

print_left_out() {
	echo "test: left out PostgreSQL, Redis, clusters, connectors, OCR, recordings, the browser, the SDKs, the race detector,"
	echo "      and the unit tests of the gateway, the grains, the CLI and other packages. Run them with: make test-integration"
}

# print_failures repeats what failed, without what else the tests printed.
print_failures() {
	echo "test: failed (all of it is in $log):"
	grep -aE '^ *--- FAIL|^ +[a-z0-9_]+_test\.go:[0-9]+: |^panic: |DATA RACE|^ *FAIL' "$log" |
		grep -avF '[rapid] draw' | cut -c 1-300 | tail -n 60
	# The two accesses of the first data race come last: a rare race may not recur, and CI keeps only the end of a log.
	sed -n '/^WARNING: DATA RACE/,/^Goroutine /{/^Goroutine /q;p;}' "$log" |
		awk '/ at 0x/ { print; frames = 0 } /^      / && frames++ < 8 { print "  " $1 }'
}

root=$PWD
module=$(go list -m)
selected=$(packages ${PACKAGES:-./...})
core_packages=$(packages "${core[@]}")

# Each part of the long tier has files of its own, so that parts can run side by side.
log=$root/build/test${2:+-$2}.log
results=$root/build/test${2:+-$2}-results
export TEST_EVENTS=$results/events
rm -rf "$log" "$results"
mkdir -p "$TEST_EVENTS"
go build -buildvcs=false -o build/testreport ./cmd/dev/testreport

# Go cannot see that tests of the binary depend on the server's sources, so all tiers run those with -count 1.
echo "test: compiling and running the tests; the first run takes longer than later ones"
case $tier in
short) short_tier ;;
integration)
	provide_tools
	integration_tier
	;;
long)
	if [ "${2:-}" = open-webui ]; then # no other part needs its gigabyte, and it needs none of their servers
		. deploy/provide.sh
		provide browser open_webui
	else
		provide_tools # the core packages have long tests with PostgreSQL
	fi
	long_part "${2:?name a part, or run make test-long}"
	[ -e "$log" ] || exit 0 # PACKAGES belong to other parts
	;;
*) echo "usage: $0 short|integration|long PART" >&2 && exit 2 ;;
esac

if [ ! -e "$log" ]; then
	echo "test: PACKAGES names no package of this tier; try the other of make test and make test-integration" >&2
	exit 2
fi

cat "$TEST_EVENTS"/* | build/testreport -skips
[ -z "${SLOWEST:-}" ] || cat "$TEST_EVENTS"/* | build/testreport -slowest "$SLOWEST"
[ "$tier" != short ] || print_left_out
if [ -e "$results/failed" ]; then
	print_failures
	exit 1
fi
