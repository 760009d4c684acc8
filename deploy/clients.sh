#!/usr/bin/env bash
# Builds and checks the Python and TypeScript clients. It installs their dependencies into build/tools
# once. Without Node.js, Python or a registry, it reports which steps it skips.
#
#   generate   writes the TypeScript client's messages and services from the protos
#   lint       runs the linters and type checkers
#   pack       builds the wheel and the npm package in build/clients
set -euo pipefail
cd "$(dirname "$0")/.."
typescript=clients/typescript
python=clients/python

. deploy/provide.sh

node_tools() { node_packages "$typescript"; }

python_tools() {
	local uv
	uv=$(uv_folder)/bin/uv && tool_folder lint "$python/lint.txt" -- \
		bash -ec "'$uv' venv --quiet --no-config --python python3 venv && '$uv' pip install --quiet --no-cache --no-config --python venv -r lint.txt"
}

left_out() { echo "clients: $1 is left out: no $2, or no registry for it" >&2; }

generate() {
	local dir
	dir=$(node_tools) || { left_out "the code of the TypeScript client" "Node.js 20" && return; }
	rm -rf "$typescript/src/gen"
	PATH=$dir/node_modules/.bin:$PATH ${GO:-go} tool -modfile=tools/buf/go.mod buf generate --template "$typescript/buf.gen.yaml"
	{
		echo "// Made by make generate: all messages and services of the API."
		(cd "$typescript/src" && grep -lE '^export (const \w+Schema|enum)' gen/granary/v1/*.ts) | sed 's/\(.*\)\.ts/export * from ".\/\1.js";/'
	} >"$typescript/src/v1.ts"
}

# in_build copies the TypeScript client into build/clients, where it can resolve its packages.
in_build() {
	rm -rf build/clients/typescript
	mkdir -p build/clients/typescript
	tar -C "$typescript" --exclude ./node_modules --exclude ./dist -c . | tar -C build/clients/typescript -x
	ln -s "$1/node_modules" build/clients/typescript/node_modules
	echo build/clients/typescript
}

lint() {
	local dir
	if dir=$(node_tools); then
		(cd "$(in_build "$dir")" && node_modules/.bin/biome ci --error-on-warnings --colors=off --log-level=error && node_modules/.bin/tsc --noEmit)
	else
		left_out "the TypeScript client" "Node.js 20"
	fi
	! command -v python3 >/dev/null || python3 "$python/unasync.py" --check
	if dir=$(python_tools); then
		(cd "$python" && export PATH="$dir/venv/bin:$PATH" && ruff check --quiet --no-cache && ruff format --quiet --no-cache --check &&
			mypy --cache-dir "$dir/mypy" --no-error-summary)
	else
		left_out "the Python client" "Python with pip"
	fi
}

pack() {
	local dir
	mkdir -p build/clients
	if dir=$(node_tools); then
		(cd "$(in_build "$dir")" && npm pack --silent --pack-destination ..)
	else
		left_out "the npm package" "Node.js 20"
	fi
	python3 -m pip wheel --quiet --disable-pip-version-check --no-deps --wheel-dir build/clients "./$python" || left_out "the wheel" "Python with pip"
}

"$1"
