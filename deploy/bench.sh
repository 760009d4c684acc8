#!/usr/bin/env bash
# Runs the benchmarks, each compared with its peer or its goal in the same run. Go benchmarks
# print the format that benchstat reads; cmd/dev/bench prints rows of a Markdown table.
# BENCH_LARGE=1 runs the sizes of the goals, which takes more than an hour.
# BENCH_ONLY="p3 p5" runs some of: p1 p2 p3 p4 p5 p6 p7 p8 p9 p11 p12 p13 p14 p15 p18 p20 p21 p23 p25 memory d5 browse shop footprint backup bucket store.
set -euo pipefail
cd "$(dirname "$0")/.."

. deploy/provide.sh
provide postgres

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
bench="$work/bench"
granary="$work/granary"
go build -o "$bench" ./cmd/dev/bench
go build -o "$granary" ./cmd/granary

if [ -n "${BENCH_LARGE:-}" ]; then
	export GRANARY_BENCH_LARGE=1
	p1_time=25x p2_time=50000x p3_docs=10000 p3_latency=5000 p4_time=1s p5_tenants=100000 store_time=20000x bulk_time=50x p6_lasts=30s p7_kills=30 p9_chunks=1000,10000,100000 p20_lasts=60s d5_tenants=1000
else
	p1_time=7x p2_time=10000x p3_docs=2000 p3_latency=500 p4_time=200ms p5_tenants=10000 store_time=3000x bulk_time=8x p6_lasts=10s p7_kills=6 p9_chunks=1000,10000 p20_lasts=10s d5_tenants=50
fi

# Continue after a part fails, so that the results of the others are not lost.
failed=0
part() {
	local name=$1
	shift
	case " ${BENCH_ONLY:-p1 p2 p3 p4 p5 p6 p7 p8 p9 p11 p12 p13 p14 p15 p18 p20 p21 p23 p25 memory d5 browse shop footprint backup bucket store} " in *" $name "*) ;; *) return 0 ;; esac
	echo "== $name" >&2
	"$@" || { echo "bench: $name failed" >&2; failed=1; }
}

# gobench SETTING FOLDER PATTERN TIME runs Go benchmarks.
gobench() {
	echo "# $1"
	go test -C "$2" -run '^$' -bench "$3" -benchtime "$4" -timeout 2h
}

# lancedb_python prints the path of a Python that has LanceDB, or nothing.
lancedb_python() {
	local python="$work/lancedb/bin/python"
	if ! { python3 -m venv "$work/lancedb" && "$python" -m pip install -q --no-compile -r tools/peers/requirements.txt; } >&2; then
		echo "bench: LanceDB cannot be installed, and is left out" >&2
		python=
	fi
	echo "$python"
}

documents() {
	local n=50000
	[ -z "${BENCH_LARGE:-}" ] || n=1000000
	"$bench" documents -granary "$granary" -documents "$n" -python "$(lancedb_python)" &&
		"$bench" documents -granary "$granary" -documents "$n" -store postgres
}

# lancedb needs Python with pip, and a folder of Markdown documentation in GRANARY_BENCH_DOCS.
lancedb() {
	if [ -z "${GRANARY_BENCH_DOCS:-}" ]; then
		echo "bench: LanceDB is left out; set GRANARY_BENCH_DOCS to a folder of Markdown files" >&2
		return 0
	fi
	"$bench" lancedb -granary "$granary" -docs "$GRANARY_BENCH_DOCS" -python "$(lancedb_python)"
}

# large needs the same folder. Its arguments are further flags.
large() {
	if [ -z "${GRANARY_BENCH_DOCS:-}" ]; then
		echo "bench: the large knowledge base is left out; set GRANARY_BENCH_DOCS to a folder of Markdown files" >&2
		return 0
	fi

	local chunks=100000
	[ -z "${BENCH_LARGE:-}" ] || chunks=2000000
	"$bench" large -granary "$granary" -docs "$GRANARY_BENCH_DOCS" -chunks "$chunks" "$@"
}

# cold needs that folder, and Python with pip for LanceDB.
cold() {
	if [ -z "${GRANARY_BENCH_DOCS:-}" ]; then
		echo "bench: the first search is left out; set GRANARY_BENCH_DOCS to a folder of Markdown files" >&2
		return 0
	fi

	local chunks=10000,100000
	[ -z "${BENCH_LARGE:-}" ] || chunks+=,1000000
	"$bench" cold -granary "$granary" -docs "$GRANARY_BENCH_DOCS" -chunks "$chunks" -python "$(lancedb_python)"
}

# replicas needs that folder too, and control groups.
replicas() {
	if [ -z "${GRANARY_BENCH_DOCS:-}" ]; then
		echo "bench: replicas are left out; set GRANARY_BENCH_DOCS to a folder of Markdown files" >&2
		return
	fi
	"$bench" replicas -granary "$granary" -docs "$GRANARY_BENCH_DOCS"
}

# workers needs control groups, and a folder of PDF files of up to 4 MiB in GRANARY_BENCH_PDFS.
workers() {
	if [ -z "${GRANARY_BENCH_PDFS:-}" ]; then
		echo "bench: workers are left out; set GRANARY_BENCH_PDFS to a folder of PDF files" >&2
		return 0
	fi
	local -x GRANARY_MODELS_DIR=$GRANARY_TEST_MODELS
	"$granary" model pull >&2 && "$bench" workers -granary "$granary" -pdfs "$GRANARY_BENCH_PDFS"
}

# shop needs micromamba to install Meilisearch, unless GRANARY_BENCH_MEILISEARCH names the program.
shop() {
	local meilisearch=${GRANARY_BENCH_MEILISEARCH:-} records=20000
	if [ -z "$meilisearch" ]; then
		if micromamba create -y -q -p "$work/meilisearch" -c conda-forge meilisearch >&2; then
			meilisearch=$work/meilisearch/bin/meilisearch
		else
			echo "bench: Meilisearch cannot be installed, and is left out; set GRANARY_BENCH_MEILISEARCH" >&2
		fi
	fi
	[ -z "${BENCH_LARGE:-}" ] || records=100000
	"$bench" shop -granary "$granary" -meilisearch "$meilisearch" -records "$records" || return

	# SETS is the folder of make relevance, which has the real catalogs.
	local catalog
	for catalog in ${SETS:+books electronics}; do
		"$bench" shop -granary "$granary" -meilisearch "$meilisearch" -sets "$SETS" -catalog "$catalog" -fields record || return
	done
}

# bucket needs an rclone that can serve S3. make test-integration installs one.
bucket() {
	local rclone=${GRANARY_TEST_RCLONE:-build/rclone/bin/rclone} mb=500
	if [ ! -x "$rclone" ]; then
		echo "bench: the bucket is left out; set GRANARY_TEST_RCLONE to an rclone program" >&2
		return 0
	fi
	[ -z "${BENCH_LARGE:-}" ] || mb=5000
	"$bench" bucket -granary "$granary" -rclone "$rclone" -mb "$mb"
}

# onnx needs Python with pip, and the model hub, unless GRANARY_BENCH_PYTHON names a prepared Python.
onnx() {
	if [ -z "${GRANARY_BENCH_PYTHON:-}" ]; then
		if ! { python3 -m venv "$work/onnx" && "$work/onnx/bin/pip" install -q --no-compile -r tools/onnx/requirements.txt; } >&2; then
			echo "bench: ONNX Runtime cannot be installed, and is left out" >&2
			return 0
		fi
		export GRANARY_BENCH_PYTHON="$work/onnx/bin/python"
	fi
	gobench "int8, one thread each, in turns; ratio = ONNX Runtime / Granary" ./internal/pipeline/transformer 'P12' 10x
}

part p1 gobench "one node, 64-byte calls, medians of $p1_time rounds" ./tools/peers 'AskLocal_P1' "$p1_time"
part p1 gobench "two nodes over loopback in one process, 64-byte calls, medians of $p1_time rounds" ./tools/peers 'AskRemote_P1' "$p1_time"
part p2 gobench "calls with and without their audit on the disk, no network; ratio = audited / bare" ./gateway '^BenchmarkAudited$' "$store_time"
part p2 gobench "one node, no network, JSON, a grain that answers at once; beside the same without the quota check" ./gateway '^BenchmarkUnary_P2$' "$p2_time"
part p2 gobench "time to an answer's first sentence less one search; ten passages, a model that responds at once" ./cmd/internal/node '^BenchmarkFirstSentence_L3$' 100x
part p3 gobench "the built-in models, one thread" ./internal/pipeline/embed '^BenchmarkEmbed$' "$p4_time"
part p3 "$bench" ingest -docs "$p3_docs" -latency-docs "$p3_latency"
part p4 gobench "10 best, 384 dimensions or 80 words a chunk" ./tools/peers 'P4' "$p4_time"
part p4 gobench "hybrid search of 10,000 chunks; keyword search of a million" ./internal/search 'P4' "$p4_time"
part p4 gobench "built-in model, 512 dimensions" ./internal/search '^BenchmarkRecall$' 1x # skipped without GRANARY_BENCH_TEXTS
part p4 gobench "clusters and codes of one segment, 384 dimensions" ./internal/search/codes '^BenchmarkBuild$' 1x
part p4 gobench "hybrid, 10,000 chunks of 384 dimensions of which 1 % changed since; without the store" ./internal/search 'N3_Past' "$p4_time"
part p5 "$bench" idle -tenants "$p5_tenants"
part p6 "$bench" placement
part p6 "$bench" scale -granary "$granary" -lasts "$p6_lasts"
part d5 "$bench" cluster -granary "$granary" -tenants "$d5_tenants" -chunks "${d5_tenants}000"
part p7 "$bench" failover -granary "$granary" -kills "$p7_kills"
part p8 "$bench" quota
part p9 "$bench" engine -idle 15s -granary "$granary" -chunks "$p9_chunks" -peer-up-to 100000
part p9 "$bench" engine -idle 15s -granary "$granary" -chunks 1000 -model builtin -docs "${GRANARY_BENCH_DOCS:-}"
if [ -n "${BENCH_LARGE:-}" ]; then
	part p9 "$bench" engine -idle 15s -granary "$granary" -chunks 1000000 -per-document 1000 -memory 2000
fi
export GRANARY_TEST_MODELS="${GRANARY_TEST_MODELS:-$PWD/build/models}"
part p11 lancedb
part p12 gobench "downloaded models, one thread" ./internal/pipeline/transformer '^BenchmarkSizing$' 30x
part p12 onnx
part p13 gobench "100,000 documents of one chunk, 384 dimensions, a caller with 1,000 groups; ratio = restricted / open CPU time" ./internal/search '^BenchmarkP13_' 10x
part p13 "$bench" permissions -granary "$granary"
part p15 documents
part p18 "$bench" bulk -granary "$granary"
part p18 "$bench" bulk -granary "$granary" -store postgres -parts changes
part p20 "$bench" neighbors -granary "$granary" -lasts "$p20_lasts"
part p14 replicas
part p21 workers
part p23 large
part p25 cold
part p25 large -index-memory-share 0.25 -steps import,search,users
part memory "$bench" memory -granary "$granary"
part browse gobench "100,000 documents with 4 headings and 4 metadata keys each; without the gateway" ./internal/search '^BenchmarkL5_Browse$' 500x
part shop gobench "100,000 products, three facets; without the gateway" ./internal/search '^BenchmarkL7_ResultsPage$' 500x
part shop gobench "a million records; without the gateway" ./internal/search '^BenchmarkL7_FirstLetter$' 100x
part shop shop
part footprint "$bench" footprint -granary "$granary" -docs "${GRANARY_BENCH_DOCS:-}"
part footprint "$bench" audit -granary "$granary"
part bucket bucket
part backup "$bench" backup -granary "$granary" -chunks 100000
part store gobench "encrypted beside plain, embedded store, in turns; ratio = plain time / sealed time" ./storage/sealed '^BenchmarkSealed(Append|Activate)$' "$store_time"
part store gobench "encrypted beside plain, embedded store; 2,000 chunks with vectors, blobs of 8 MiB, an index of 16 MiB" ./storage/sealed '^BenchmarkSealed(Chunks|Blobs|Index)$' "$bulk_time"
part store gobench "embedded store, encrypted, 25,000 chunks of 800 bytes" ./storage/sealed '^BenchmarkTenHits$' "$store_time"
part store gobench "the state of 20,000 documents from its snapshot" ./internal/domain/kb '^BenchmarkRestore$' "$bulk_time"
part store gobench "SQLite, synchronous=FULL, 300-byte events" ./storage/embedded '^Benchmark(Append|Activate)$' "$store_time"
part store gobench "SQLite, events in a hash chain beside events without, 16 writers; ratio = chained / bare" ./storage/embedded '^BenchmarkChained$' "$store_time"
part store gobench "SQLite, 2,000 rows of 1 KB or 384 dimensions an operation" ./storage/embedded '^BenchmarkPut(Chunks|Vectors)$' "$bulk_time"

exit "$failed"
