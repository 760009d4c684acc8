#!/usr/bin/env bash
# Runs the maintenance checks (I4), and fails only for problems that must be fixed now. Its only
# network access is to the Go module proxy. Arguments select checks; see the functions below.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
root=$PWD
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
programs=(. cmd/granary-kms cmd/granary-autoscaler)

tool() { go tool -modfile="$root/tools/report/go.mod" "$@"; }

# download MODULE@VERSION prints the module's folder.
download() {
	(cd "$work" && go mod download -json "$1") | sed -n 's/^\t"Dir": "\(.*\)",$/\1/p' | grep . ||
		{ echo "$1 cannot be downloaded" >&2; return 1; }
}

# scan FOLDER LEVEL runs govulncheck over the pinned database, which comes as a Go module.
# Its exit code is 3 if it finds something.
scan() {
	local database
	database=$(download "golang.org/x/vulndb@$(cat "$root/tools/report/vulndb.version")") || return 1
	(cd "$1" && tool govulncheck -db "file://$database/data/osv" -scan "$2" ./...)
}

# vulnerabilities fails if an imported package has a vulnerability that a newer version of its
# module fixes. Those without a fix and those of the installed Go are only listed.
vulnerabilities() {
	local dir status failed=0
	for dir in "${programs[@]}"; do
		scan "$dir" package >"$work/found"
		status=$?
		[ $status -eq 0 ] || [ $status -eq 3 ] || return 1
		awk -v dir="$dir" '
			/^Vulnerability #/ { id = $3; n++ }
			/Fixed in: / && $3 ~ /@v/ { print id ": run in " dir ": go get " $3; fixable++; next }
			/Fixed in: / && $3 ~ /@go/ { ofGo++; sub(/.*@go/, "", $3); split($3, v, "."); if (v[2] * 1000 + v[3] > most) { most = v[2] * 1000 + v[3]; newest = $3 }; next }
			/Fixed in: / { print id ": no fix yet" }
			END {
				print dir ": " n + 0 " in imported packages" (ofGo ? ", " ofGo " of them in the installed Go: build releases with " newest " or later" : "")
				exit fixable > 0
			}' "$work/found" || failed=1
	done
	return $failed
}

# calls fails for every vulnerability that the code actually calls. It takes minutes.
calls() {
	local dir failed=0
	for dir in "${programs[@]}"; do
		echo "-- $dir"
		scan "$dir" symbol | sed -E '/^ +#([2-9]|[0-9]{2,}):/d' || failed=1
	done
	return $failed
}

# retired SDK prints the name and the shutdown date of each model that a vendor's Go module has one for.
retired() {
	local dir
	dir=$(download "$1") || return 1
	find "$dir" -name '*.go' -exec cat {} + | awk '
		/\/\/ Deprecated: .*(shutdown date:|end-of-life on) / { date = $0; sub(/.*(date:|life on) /, "", date); sub(/\..*/, "", date) }
		/^[ \t]*\/\// { next }
		date != "" && /Model.* = "/ { split($0, part, "\""); print part[2], date }
		{ date = "" }' | sort -u | grep . || { echo "$1 has no shutdown dates; has their wording changed?" >&2; return 1; }
}

# models fails if the code or the manual names a model that its vendor shuts down, unless that line gives the date.
models() {
	local sdk model date failed=0
	while read -r sdk; do
		retired "$sdk" || return 1
	done <tools/report/sdks.txt >"$work/retired"

	cut -d' ' -f1 "$work/retired" | git grep -nIwF -f - -- README.md docs deploy cmd gateway internal proto/granary \
		':!*_test.*' ':!*testdata/*' ':!*test/*' ':!*/dist/*' ':!*.txt' ':!*.json' >"$work/named"
	while read -r model date; do
		if grep -E "[^[:alnum:]._-]${model//./\\.}\.?([^[:alnum:]._-]|\$)" "$work/named" | grep -vF "$date" | cut -d: -f1,2 | grep .; then
			echo "  $model is shut down on $date: name its successor"
			failed=1
		fi
	done <"$work/retired"
	return $failed
}

licences() { go run -C tools/release ./licences -check; }

# dependencies lists the direct dependencies that have a newer release. It never fails.
dependencies() {
	local dir
	for dir in "${programs[@]}"; do
		go list -C "$dir" -m -f '{{if not (or .Indirect .Main)}}{{.Path}}{{end}}' all |
			xargs go list -C "$dir" -m -u -f '{{if or .Update .Deprecated .Retracted}}{{.}}{{end}}' ||
			echo "$dir: newer releases are unknown"
	done | sort -u
}

# duplication fails for any duplicated code, so there is no baseline to update when files move.
duplication() {
	go tool -modfile=tools/lint/go.mod golangci-lint run --allow-parallel-runners --config=tools/report/dupl.yml ./...
}

# work fails if whole requests do more work than in the baseline. The counted packages and their importers are compiled
# once more, so the list leaves out generated code, parsers and connectors. The driver's counters give the SQL statements.
work() (
	. deploy/goenv.sh
	unset OPENAI_API_KEY
	counted=(
		./gateway/... ./actors/... ./cluster ./storage/{embedded,sealed} modernc.org/sqlite
		./internal/{search/...,domain/kb,domain/tenant,pipeline/chunk,answercheck}
		./cmd/dev/workcount # without the main package, Go sets up no counters
	)
	IFS=,
	GOCOVERDIR=$work GRANARY_MODELS_DIR=/nonexistent \
		go run -cover -covermode=atomic -coverpkg="${counted[*]}" ./cmd/dev/workcount "$@"
)

baseline() { work -update; }

# module_inputs prints what decides the checks of vulnerabilities, licences and dependencies.
module_inputs() {
	local dir
	go version
	for dir in "${programs[@]}"; do
		cat "$dir/go.mod"
		go list -C "$dir" -deps ./... | grep -v '^granary\.dev/' | sort
	done
	cat deploy/report.sh tools/report/{go.mod,vulndb.version} gateway/console/dist/licences.json \
		tools/release/{components,licences}/*.go
}

# With REPORT_CHANGED=1, the checks of modules are left out if they have passed with the same inputs.
passed=
if [ $# -eq 0 ] && [ -n "${REPORT_CHANGED:-}" ]; then
	passed=build/report/modules-$(module_inputs | git hash-object --stdin)
	if [ -e "$passed" ]; then
		echo "report: the modules have not changed since their vulnerabilities and licences were checked"
		set -- models duplication work
	fi
fi

[ $# -gt 0 ] || set -- vulnerabilities models licences dependencies duplication work
failures=
for check in "$@"; do
	case $check in
	vulnerabilities | calls | models | licences | dependencies | duplication | work | baseline) ;;
	speed | allocations) check=work ;; # its former names
	*) echo "report: there is no check $check" >&2; exit 2 ;;
	esac
	echo "== $check"
	"$check" || failures+=" $check"
done
[ -z "$failures" ] || { echo "report: failed:$failures" >&2; exit 1; }
[ -z "$passed" ] || { mkdir -p build/report && touch "$passed"; }
