//go:build unix

package pgtest

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"testing"
)

// Template is the data folder of an empty server, for tests that each need a server of their own.
// Copying it is cheaper than initdb. The copies share a password and a system identifier.
// The zero value is ready for concurrent use. Close it after the tests.
type Template struct {
	once sync.Once
	home string
	err  error
}

// Copy returns a new [Options.Home], which is removed when the test ends.
// Without PostgreSQL it ends the test as [SkipWithout] does.
func (p *Template) Copy(t testing.TB) string {
	t.Helper()
	p.once.Do(func() { p.err = p.create(context.WithoutCancel(t.Context())) })
	SkipWithout(t, p.err)
	home, err := makeHome()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(home); err != nil {
			t.Error(err)
		}
	})
	// Unlike os.CopyFS, cp keeps the owner.
	if out, err := exec.CommandContext(t.Context(), "cp", "-Rp", p.home+"/.", home).CombinedOutput(); err != nil {
		t.Fatalf("pgtest: copy the template: %v: %s", err, out)
	}
	return home
}

// Close removes the template.
func (p *Template) Close() error { return os.RemoveAll(p.home) }

func (p *Template) create(ctx context.Context) (err error) {
	if p.home, err = makeHome(); err != nil {
		return err
	}
	s, err := Start(ctx, Options{Home: p.home, TCP: true})
	if err != nil {
		return err
	}
	return s.Stop()
}

// makeHome creates a temporary folder that the server's account may enter, which it may not do with t.TempDir.
func makeHome() (string, error) {
	home, err := os.MkdirTemp("", "granary-pg-")
	if err != nil {
		return "", fmt.Errorf("pgtest: %w", err)
	}
	return home, os.Chmod(home, 0o755)
}
