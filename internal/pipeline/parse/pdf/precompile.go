package pdf

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"granary.dev/granary/internal/pipeline/parse/core"
)

// Blank is a PDF with one empty page. Parsing it costs only the loading of the module.
const Blank = `%PDF-1.4
1 0 obj << /Type /Catalog /Pages 2 0 R >> endobj
2 0 obj << /Type /Pages /Count 1 /Kids [3 0 R] >> endobj
3 0 obj << /Type /Page /Parent 2 0 R /MediaBox [0 0 10 10] >> endobj
trailer << /Root 1 0 R >>
`

// ErrModuleNeeded is the cause with which a context of [CancelAtFirstUse] ends.
var ErrModuleNeeded = errors.New("the PDF module is needed")

type cancelKey struct{}

// CancelAtFirstUse returns a context that an [Engine] cancels instead of opening a PDF, so that it compiles nothing.
func CancelAtFirstUse(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	return context.WithValue(ctx, cancelKey{}, cancel), func() { cancel(nil) }
}

// Precompile compiles the module for this machine into dir, for [LinkPrecompiled].
func Precompile(dir string) error {
	e := NewEngine(dir)
	_, err := e.start(core.DefaultLimits().PDFMemoryPages) // the limit does not affect the compiled code
	return errors.Join(err, e.Close())
}

// LinkPrecompiled adds the modules in dir to a cache as symbolic links. dir may be read-only or missing.
//
// wazero names a cache entry after its own version, the platform, the module's hash and the CPU features that it uses:
// SSE4.1, BMI1 and ABM on amd64, and atomics on arm64. So it never opens an entry that does not suit this machine, and
// compiles another one beside it. It also replaces a link whose target is gone.
func LinkPrecompiled(dir, cacheDir string) error {
	entries, _ := fs.Glob(os.DirFS(dir), "wazero-*/*") // the pattern is valid
	for _, entry := range entries {
		target, link := filepath.Join(dir, entry), filepath.Join(cacheDir, entry)

		// A link to an unreadable file would fail every PDF.
		f, err := os.Open(target)
		if err != nil {
			return err
		}
		_ = f.Close()

		if err := os.MkdirAll(filepath.Dir(link), 0o700); err != nil {
			return err
		}
		if err := os.Symlink(target, link); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}
