# Sourced by the build, the tests and CI, so that all their steps share compiled packages.
# -trimpath shares them between checkouts too. Without cgo, as in a release, and without debug
# information, programs link faster. Packages already compile in parallel, and the compiler takes
# a seventh less CPU time without concurrency of its own (-c=1).
export GOFLAGS="-trimpath '-gcflags=all=-dwarf=false -c=1' ${GOFLAGS:-}" CGO_ENABLED=0

# Use the toolchain that go.mod names for releases. Go downloads it through the module proxy.
# Where that fails, the installed Go takes its place.
GOTOOLCHAIN=$(sed -n 's/^toolchain //p' "$(dirname "${BASH_SOURCE[0]}")/../go.mod")
export GOTOOLCHAIN
if ! go version >/dev/null 2>&1; then
	echo "warning: $GOTOOLCHAIN is unavailable, using $(GOTOOLCHAIN=local go env GOVERSION) instead" >&2
	GOTOOLCHAIN=local
fi
