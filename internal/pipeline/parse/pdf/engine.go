package pdf

import (
	"context"
	"errors"
	"io"
	"sync"

	"github.com/klippa-app/go-pdfium"
	"github.com/klippa-app/go-pdfium/webassembly"
	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/experimental"
)

// Engine holds the compiled pdfium module. The first PDF triggers the compilation, which takes seconds, or a
// tenth of a second from the disk cache.
//
// The module is compiled without cancellation checks, which would make every page cost 2.5 times the CPU time.
// The context is checked between pages instead, and the watchdog of package sandbox ends a page that never
// finishes.
type Engine struct {
	cacheDir string

	mu     sync.Mutex
	pool   pdfium.Pool
	cache  wazero.CompilationCache
	closed bool
}

// NewEngine returns an engine that keeps the compiled module in cacheDir, unless that is "".
func NewEngine(cacheDir string) *Engine { return &Engine{cacheDir: cacheDir} }

// maxPDFInstances limits the PDFs that one Parser reads concurrently. A sandbox worker reads one at a time.
const maxPDFInstances = 8

// instance returns a new instance of the module with its own memory, so that no document sees data of another.
// The first caller's memoryPages sets the memory limit of all instances.
func (e *Engine) instance(ctx context.Context, memoryPages uint32) (pdfium.Pdfium, error) {
	if cancel, ok := ctx.Value(cancelKey{}).(context.CancelCauseFunc); ok { // see CancelAtFirstUse
		cancel(ErrModuleNeeded)
		return nil, ErrModuleNeeded
	}

	pool, err := e.start(memoryPages)
	if err != nil {
		return nil, err
	}
	return pool.GetInstanceWithContext(ctx)
}

func (e *Engine) start(memoryPages uint32) (pdfium.Pool, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed {
		return nil, errors.New("parser is closed")
	}
	if e.pool != nil {
		return e.pool, nil
	}
	rc := wazero.NewRuntimeConfig().
		WithCoreFeatures(api.CoreFeaturesV2 | experimental.CoreFeaturesExceptionHandling).
		WithMemoryLimitPages(memoryPages)
	if e.cacheDir != "" {
		cache, err := wazero.NewCompilationCacheWithDir(e.cacheDir)
		if err != nil {
			return nil, err
		}
		e.cache = cache
		rc = rc.WithCompilationCache(cache)
	}
	pool, err := webassembly.Init(webassembly.Config{
		MaxIdle:       1,
		MaxTotal:      maxPDFInstances,
		RuntimeConfig: rc,
		// Without this the module sees the file system of the host.
		FSConfig: wazero.NewFSConfig(),
		Stdout:   io.Discard,
		Stderr:   io.Discard,
	})
	if err != nil {
		return nil, errors.Join(err, e.closeCache())
	}
	e.pool = pool
	return pool, nil
}

// Close releases the module. No parse may be running.
func (e *Engine) Close() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.closed = true
	var err error
	if e.pool != nil {
		err = e.pool.Close()
		e.pool = nil
	}
	return errors.Join(err, e.closeCache())
}

func (e *Engine) closeCache() error {
	if e.cache == nil {
		return nil
	}
	cache := e.cache
	e.cache = nil
	return cache.Close(context.Background())
}
