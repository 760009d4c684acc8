# Sourced by the tests and by CI, so that all their steps share compiled packages.
# -trimpath shares them between checkouts too. Without cgo, as in a release, and without debug
# information, programs link faster.
export GOFLAGS="-trimpath -gcflags=all=-dwarf=false ${GOFLAGS:-}" CGO_ENABLED=0
# Inlining takes a third of compile time. It is off for large packages in which tests spend little time.
for tree in granary.dev/granary/{cmd,deploy,storage/redis} cel.dev cloud.google.com google.golang.org/{api,grpc} k8s.io \
	github.com/{aws,bufbuild,klippa-app,miekg,modelcontextprotocol,qdrant,redis,tink-crypto,xuri}; do
	GOFLAGS+=" '-gcflags=$tree...=-dwarf=false -l'"
done
# Test with the toolchain that go.mod names for releases, in every module. Go downloads it if needed.
GOTOOLCHAIN=$(sed -n 's/^toolchain //p' "$(dirname "${BASH_SOURCE[0]}")/../go.mod")
export GOTOOLCHAIN
