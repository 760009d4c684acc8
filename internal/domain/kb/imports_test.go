package kb_test

import (
	"go/build"
	"strings"
	"testing"
)

// The domain imports only itself and the standard library, whose paths have no dot in their first element.
func TestTheDomainImportsTheStandardLibraryOnly_C(t *testing.T) {
	for _, pkg := range []string{"apierror", "settings", "kb", "tenant", "event"} {
		p, err := build.ImportDir("../"+pkg, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range p.Imports {
			switch root, _, _ := strings.Cut(path, "/"); {
			case strings.HasPrefix(path, "granary.dev/granary/internal/domain/"):
			case pkg == "kb" && path == "golang.org/x/text/unicode/norm": // or a spelling would escape a folder's rule
			case strings.Contains(root, "."), path == "C", path == "unsafe":
				t.Errorf("%s imports %s", pkg, path)
			case root == "os",
				root == "net" && path != "net/url" && path != "net/netip",
				root == "sync",
				path == "math/rand",
				path == "math/rand/v2":
				t.Errorf("%s imports %s: a rule needs no system, lock or chance", pkg, path)
			}
		}
	}
}
