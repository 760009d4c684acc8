#!/usr/bin/env bash
# Runs the tests: `test.sh` every kind once, `test.sh long` with repetition (see internal/testkit/testsize), and
# `test.sh short` the quick ones. It installs missing programs that tests need, and says so.
set -euo pipefail
unset OPENAI_API_KEY OPENAI_BASE_URL OPENAI_MODEL OLLAMA_HOST OLLAMA_MODEL # a development server would use that LLM
cd "$(dirname "$0")/.."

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

# The quick tests: without clusters, databases, other programs and the race detector.
if [ "${1:-}" = short ]; then
	slow='/(deploy/e2e|cmd/granary|cmd/internal/node|cmd/testkit/combinations|storage/(bucket|postgres|redis|sealed|pgtest)|storage/embedded|cluster|cluster/(gossip|transport)|gateway/audit|internal/connector/(imap|sqldb)|internal/pipeline/sandbox)$'
	go test -short -vet=off -p 3 ${TESTFLAGS:-} $(go list ./... | grep -vE "$slow")
	exit
fi

[ "${1:-}" != long ] || export GRANARY_TEST_LONG=1
timeout=30m
[ -z "${GRANARY_TEST_LONG:-}" ] || timeout=2h

# install REASON PACKAGE…
install() {
	echo "test: $1, installing Debian packages ${*:2}"
	local sudo=""
	[ "$(id -u)" -eq 0 ] || sudo="sudo"
	$sudo apt-get update -qq
	$sudo apt-get install -y -qq "${@:2}"
}

# Prometheus is taken out of its package into build/: no service is installed, or started.
take_prometheus() {
	echo "test: no Prometheus, taking it out of the Debian package prometheus into build/"
	local dir
	dir=$(mktemp -d)
	(cd "$dir" && chmod 755 . && { apt-get download -qq prometheus || { apt-get update -qq && apt-get download -qq prometheus; }; } &&
		dpkg-deb --fsys-tarfile prometheus_*.deb | tar -x ./usr/bin/prometheus ./usr/bin/promtool) &&
		mkdir -p build && mv "$dir"/usr/bin/{prometheus,promtool} build/
	local done=$?
	rm -rf "$dir"
	return $done
}

has_prometheus() {
	local program
	for program in prometheus promtool; do
		command -v "$program" >/dev/null 2>&1 || [ -x "build/$program" ] || return 1
	done
}

if ! command -v "${CC:-gcc}" >/dev/null 2>&1; then
	install "no C compiler for the race detector" gcc libc6-dev
fi
# The tests with PostgreSQL and Redis install Debian's packages themselves; here they must not
# be skipped where that is possible. Network namespaces are for root, too; without them those
# tests are skipped, and say so.
if [ "$(id -u)" -eq 0 ] && command -v apt-get >/dev/null 2>&1; then
	export GRANARY_TEST_REQUIRE_POSTGRES=1 GRANARY_TEST_REQUIRE_REDIS=1
	if has_prometheus || take_prometheus; then
		export GRANARY_TEST_REQUIRE_PROMETHEUS=1
	fi
	if ! command -v "${CHROMIUM:-chromium-headless-shell}" >/dev/null 2>&1; then
		install "no browser for the console" --no-install-recommends chromium-headless-shell fonts-liberation curl
	fi
	if ! command -v tesseract >/dev/null 2>&1; then
		install "no tesseract for scanned pages" --no-install-recommends tesseract-ocr
	fi
	export GRANARY_TEST_REQUIRE_TESSERACT=1
	if ! command -v ffmpeg >/dev/null 2>&1; then
		install "no ffmpeg for recordings" --no-install-recommends ffmpeg
	fi
	export GRANARY_TEST_REQUIRE_FFMPEG=1
	if [ -n "${GRANARY_TEST_LONG:-}" ] && ! command -v espeak-ng >/dev/null 2>&1; then
		install "no speech synthesizer" --no-install-recommends espeak-ng
	fi
	if ! command -v ip >/dev/null 2>&1; then
		install "no ip command for network namespaces" iproute2 || echo "test: not installed; the tests in network namespaces will be skipped"
	fi
fi

# The S3 and WebDAV connectors are also tested against rclone, a real server of both protocols.
# Debian's is too old to serve S3.
if [ -z "${GRANARY_TEST_RCLONE:-}" ]; then
	if [ ! -x build/rclone/bin/rclone ] && command -v micromamba >/dev/null 2>&1; then
		echo "test: no rclone, installing it from conda-forge into build/"
		micromamba create -y -q -p "$PWD/build/rclone" -c conda-forge rclone >/dev/null || true
	fi
	if [ -x build/rclone/bin/rclone ]; then
		export GRANARY_TEST_RCLONE=$PWD/build/rclone/bin/rclone
	else
		echo "test: no rclone; the S3 and WebDAV connectors are tested against in-process servers only"
	fi
fi

# The SQL and IMAP connectors are tested against MariaDB, PgBouncer and Dovecot. They are unpacked into build/ with
# the libraries that a small system lacks: no service is installed, or started.
take_servers() {
	echo "test: no MariaDB, PgBouncer and Dovecot, taking them out of their Debian packages into build/"
	local packages=(mariadb-server-core mariadb-server dovecot-core dovecot-imapd pgbouncer
		libaio1 libc-ares2 libcap2 libevent-2.1-7 libnuma1 libsodium23 libunwind8 liburing2 libwrap0)
	local dir
	dir=$(mktemp -d)
	(cd "$dir" && chmod 755 . &&
		{ apt-get download -qq "${packages[@]}" || { apt-get update -qq && apt-get download -qq "${packages[@]}"; }; } &&
		for package in *.deb; do dpkg-deb -x "$package" root || exit; done) &&
		mkdir -p build && rm -rf build/servers && mv "$dir/root" build/servers
	local done=$?
	rm -rf "$dir"
	return $done
}

if [ -z "${GRANARY_TEST_SERVERS:-}" ]; then
	if [ -x build/servers/usr/sbin/pgbouncer ] || { command -v apt-get >/dev/null 2>&1 && take_servers; }; then
		export GRANARY_TEST_SERVERS=$PWD/build/servers
	else
		echo "test: no MariaDB, PgBouncer and Dovecot; the connectors' tests with them will be skipped"
	fi
fi

# The production guide is tested behind nginx. Its program is taken out of the package: no service is installed, or started.
take_nginx() {
	echo "test: no nginx, taking it out of the Debian package nginx into build/"
	local dir
	dir=$(mktemp -d)
	(cd "$dir" && chmod 755 . && { apt-get download -qq nginx || { apt-get update -qq && apt-get download -qq nginx; }; } &&
		dpkg-deb -x nginx_*.deb root) &&
		mkdir -p build && mv "$dir/root/usr/sbin/nginx" build/
	local done=$?
	rm -rf "$dir"
	return $done
}

if [ -z "${GRANARY_TEST_NGINX:-}" ] && ! command -v nginx >/dev/null 2>&1; then
	if [ -x build/nginx ] || { command -v apt-get >/dev/null 2>&1 && take_nginx; }; then
		export GRANARY_TEST_NGINX=$PWD/build/nginx
	else
		echo "test: no nginx; the tests behind a proxy will be skipped"
	fi
fi

# Tests of clients run real packages out of the registries of npm and PyPI. Where these answer,
# such tests must not be skipped.
registries() {
	node --eval 'process.exit(parseInt(process.versions.node) < 20 ? 1 : 0)' && npm view typescript version &&
		{ python3 -m pip --version || { [ "$(id -u)" -eq 0 ] && install "no pip for Python" python3-pip; }; } &&
		python3 -m pip download --no-deps --dest "$1" typing-extensions
}
scratch=$(mktemp -d)
if registries "$scratch" >/dev/null 2>&1; then
	export GRANARY_TEST_REQUIRE_TOOLS=1
else
	echo "test: no Node.js 20, no Python with pip, or no registry for them; tests that need their packages will be skipped"
fi
rm -rf "$scratch"

# The long tier transcribes synthesized speech with whisper.cpp and the smallest Whisper model.
take_whisper() {
	echo "test: no whisper.cpp, installing it from conda-forge into build/, with openai/whisper-tiny from Hugging Face"
	micromamba create -y -q -p "$1" -c conda-forge whisper.cpp=1.8.3 >/dev/null &&
		python3 -m pip install --quiet --disable-pip-version-check --target "$1/numpy" numpy &&
		PYTHONPATH=$1/numpy python3 deploy/whisper-model.py openai/whisper-tiny "$1/ggml-tiny.bin"
}

if [ -n "${GRANARY_TEST_LONG:-}" ] && [ -z "${GRANARY_TEST_WHISPER:-}" ]; then
	whisper=$PWD/build/whisper
	if [ -f "$whisper/ggml-tiny.bin" ] || { command -v micromamba >/dev/null 2>&1 && take_whisper "$whisper"; }; then
		export GRANARY_TEST_WHISPER=$whisper
	else
		echo "test: no whisper.cpp; recordings are tested against a fake service only"
	fi
fi

# The long tier measures vector search against Qdrant's own engine. This version is that of Qdrant 1.17.1.
if [ -n "${GRANARY_TEST_LONG:-}" ] && [ -z "${GRANARY_TEST_QDRANT_ENGINE:-}" ]; then
	engine=$PWD/build/qdrant-edge-0.6.0
	if [ ! -d "$engine" ] && [ -n "${GRANARY_TEST_REQUIRE_TOOLS:-}" ]; then
		echo "test: no Qdrant engine, installing qdrant-edge-py from PyPI into build/"
		python3 -m pip install --quiet --disable-pip-version-check --target "$engine" qdrant-edge-py==0.6.0 || true
	fi
	if [ -d "$engine" ]; then
		export GRANARY_TEST_QDRANT_ENGINE=$engine
	else
		echo "test: no Qdrant engine; recall with Qdrant will not be measured"
	fi
fi

# The long tier signs in to the console through a real Keycloak, which needs Java.
if [ -n "${GRANARY_TEST_LONG:-}" ] && [ -z "${GRANARY_TEST_KEYCLOAK:-}" ]; then
	version=26.7.3
	keycloak=$PWD/build/keycloak-$version
	if [ ! -d "$keycloak" ] && command -v mvn >/dev/null; then
		echo "test: no Keycloak, installing it from Maven Central into build/"
		mvn --quiet --batch-mode dependency:copy -DoutputDirectory=build \
			-Dartifact="org.keycloak:keycloak-quarkus-dist:$version:tar.gz" &&
			tar -xzf "build/keycloak-quarkus-dist-$version.tar.gz" -C build || rm -rf "$keycloak"
	fi
	if [ -d "$keycloak" ]; then
		export GRANARY_TEST_KEYCLOAK=$keycloak
	else
		echo "test: no Keycloak; single sign-on will be tested only against a fake provider"
	fi
fi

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
	CGO_ENABLED=1 go test -race '-gcflags=all=-dwarf=false -c=1 -l -d=checkptr=0' '-gcflags=granary.dev/...=-dwarf=false -c=1 -l'
	-gcflags={modernc.org/{sqlite/lib,libc,memory},github.com/buraksezer/consistent}'=-dwarf=false -c=1 -race=false'
)
# The detector's build for x86-64-v3 uses SIMD instructions, and links without a search of libgcc.
if /lib64/ld-linux-x86-64.so.2 --help 2>/dev/null | grep 'x86-64-v3 (supported' >/dev/null; then
	race=(GOAMD64=v3 "${race[@]}" -ldflags=-libgcc=none)
fi

# The detector waits a second at the end of each program, for races of goroutines that are
# left. None are: the tests check that themselves. It also maps its shadow memory anew whenever
# 64 KiB are freed; clearing it in place saves the page faults. Above 1 MiB of heap, which has 2 MiB of
# shadow, mapping is cheaper: goose allocates hundreds of 4 MiB buffers that it hardly touches.
export GORACE="atexit_sleep_ms=0 clear_shadow_mmap_threshold=$((2 << 20)) ${GORACE:-}"

mkdir -p build
log=build/test.log
: >"$log"

# Compile the server first: the two go commands below would each do it.
echo "test: compiling and running the tests; the first run takes several times as long as later ones"
GOGC=300 go list -export -deps ./cmd/granary >/dev/null

# The end-to-end tests start the binary as a process; the other tests find its races. They mostly
# wait for leases and restarts, so they run beside the others. The browser tests follow them,
# because real leases would expire beside a browser. Go cannot see that either kind depends on the
# server's sources, so their results are never cached.
end_to_end() {
	trap 'exit 130' INT # go test handles ^C, so bash would go on to the browser tests
	local status=0
	go test -vet=off -count 1 -parallel 6 -timeout "$timeout" -skip TestTheConsole ${TESTFLAGS:-} ./deploy/e2e || status=1
	go test -vet=off -count 1 -timeout "$timeout" -run TestTheConsole ${TESTFLAGS:-} ./deploy/e2e && return $status
}
set -m # a process group of their own, to which the trap passes ^C
end_to_end >build/test-e2e.log 2>&1 &
beside=$!
set +m
trap 'kill -INT -- "-$beside" 2>/dev/null || true' EXIT

# The remaining tests collect garbage less often, and keep freed pages until the system needs them.
# The end-to-end tests do not, because they check the resident memory of servers.
export GOGC=300 GODEBUG="madvdontneed=0${GODEBUG:+,$GODEBUG}"

failed=0
# run goes on after a failure, so that one run names all of them.
run() { "$@" 2>&1 | tee -a "$log" || failed=1; }

# packages lists those that have tests, in the order given.
packages() { go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' "$@" | grep -v /deploy/e2e; }
flags=(-vet=off -p 3 -parallel 3 -timeout "$timeout" ${TESTFLAGS:-})

# The driver of key services and the autoscaler are modules of their own.
run go -C cmd/granary-kms test "${flags[@]}" ./...
run go -C cmd/granary-autoscaler test "${flags[@]}" ./...
# The slowest packages start first, so that none is left running alone at the end.
all=$(packages ./cmd/testkit/combinations ./cmd/internal/node ./cluster/gossip ./storage/postgres ./cmd/granary ./actors ./...)

# The race detector makes a test five times slower. The long tier pays that for all packages except those that
# start no goroutine. The default tier runs the concurrent packages only with it. It repeats with it the concurrent
# tests of grains, the index and the embedded store. The tests of P1 and P5 measure memory, so they run without it.
if [ -n "${GRANARY_TEST_LONG:-}" ]; then
	sequential='/(internal/(domain/[a-z]+$|search/|pipeline/(chunk|parse|embed/uselite))|cluster/(protocol|scaling)|gateway/archive)'
	run go test "${flags[@]}" $all
	run env "${race[@]}" "${flags[@]}" $(grep -vE "$sequential" <<<"$all")
else
	concurrent='/(granary/cluster|cluster/transport|actors/(grain|ingest|offload|ratelimit|sched|supervise|webhook)|gateway/(audit|auth|caller)|internal/(breaker|cache|fair))$'
	run go test "${flags[@]}" $(grep -vE "$concurrent" <<<"$all")
	run go test "${flags[@]}" -run '_P[15]$' ./cluster
	run env "${race[@]}" "${flags[@]}" $(grep -E "$concurrent" <<<"$all")
	run env "${race[@]}" "${flags[@]}" -run 'AtOnce|Concurren|Conformance/Concurrency|Parallel|While|_(A1|E5)' ./actors ./internal/search ./storage/embedded
fi
wait "$beside" || failed=1
trap - EXIT
tee -a "$log" <build/test-e2e.log

# What failed, without what else the tests printed.
if [ "$failed" -ne 0 ]; then
	echo "test: failed (all of it is in $log):"
	grep -E '^ *--- FAIL|^ +[a-z0-9_]+_test\.go:[0-9]+: |^panic: |DATA RACE|^FAIL' "$log" | cut -c 1-300 | tail -n 60
	# The two accesses of the first data race come last: a rare race may not recur, and CI keeps only the end of a log.
	sed -n '/^WARNING: DATA RACE/,/^Goroutine /{/^Goroutine /q;p;}' "$log" |
		awk '/ at 0x/ { print; frames = 0 } /^      / && frames++ < 8 { print "  " $1 }'
fi
exit "$failed"
