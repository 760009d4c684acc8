# Sourced by the tests and by CI, so that all their steps share compiled packages.
# -trimpath shares them between checkouts too. Without cgo, as in a release, and without debug
# information, programs link faster. Packages already compile in parallel, and the compiler takes
# a seventh less CPU time without concurrency of its own (-c=1).
export GOFLAGS="-trimpath '-gcflags=all=-dwarf=false -c=1' ${GOFLAGS:-}" CGO_ENABLED=0
# Test with the toolchain that go.mod names for releases, in every module. Go downloads it if needed.
GOTOOLCHAIN=$(sed -n 's/^toolchain //p' "$(dirname "${BASH_SOURCE[0]}")/../go.mod")
export GOTOOLCHAIN
