package sandbox

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/fair"
	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
	"granary.dev/granary/internal/pipeline/parse/pdf"
	"granary.dev/granary/internal/waits"
)

const (
	// reasonNeedsPDFModule is the answer of a job that has stopped at a PDF.
	reasonNeedsPDFModule = "NEEDS_PDF_MODULE"

	// compileTenant is no valid tenant id, so the compilation takes no tenant's share of the workers.
	compileTenant = "(PDF module)"

	// compileTime is what the compilation gets beyond the time limits of a job. It needs up to 15 CPU seconds.
	compileTime = 5 * time.Minute
)

// PDFModule makes the pools that share it and a CacheDir compile the PDF module only once.
//
// Only a worker can tell that a source is or contains a PDF. So until the module is ready, a job stops at its first
// PDF, gives up its worker, and runs again later. Meanwhile one worker fills the cache, or finds it filled.
type PDFModule struct {
	begin sync.Once
	ready chan struct{}
}

// NewPDFModule returns a module that is not compiled before a job needs it.
func NewPDFModule() *PDFModule { return &PDFModule{ready: make(chan struct{})} }

func (m *PDFModule) isPending() bool {
	if m == nil {
		return false
	}

	select {
	case <-m.ready:
		return false
	default:
		return true
	}
}

func needsPDFModule(err error) bool { return pipeline.ReasonOf(err) == reasonNeedsPDFModule }

// withWorker calls job once the tenant may use a worker, and a second time if it had to wait for the PDF module.
func (p *Pool) withWorker(ctx context.Context, r Request, job func(*claim) error) error {
	mayStop := p.cfg.PDFModule.isPending()
	if err := p.withClaim(ctx, r, job); !mayStop || !needsPDFModule(err) {
		return err
	}

	if err := p.awaitPDFModule(ctx, r); err != nil {
		return err
	}
	return p.withClaim(ctx, r, job)
}

func (p *Pool) withClaim(ctx context.Context, r Request, job func(*claim) error) error {
	c, err := p.acquire(ctx, r)
	if err != nil {
		return err
	}
	defer c.release()

	return job(c)
}

func (p *Pool) awaitPDFModule(ctx context.Context, r Request) error {
	// The compilation belongs to the pool, so that it goes on if the job that began it is canceled.
	module := p.cfg.PDFModule
	module.begin.Do(func() { p.users.Go(p.compilePDFModule) })

	paused := fair.Pause(ctx)
	defer paused.Resume()

	return p.wait(ctx, func(ctx context.Context) error {
		wait := func() error {
			defer waits.PDFModule.Record(ctx, time.Now())

			select {
			case <-module.ready:
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		if r.Yield == nil {
			return wait()
		}
		return r.Yield(wait)
	})
}

// compilePDFModule parses a blank PDF in an ordinary worker, which keeps the compiler within the memory of the pool.
// If that fails, each job tries for itself, and reports its own error.
func (p *Pool) compilePDFModule() {
	defer close(p.cfg.PDFModule.ready)

	blank := strings.NewReader(pdf.Blank)
	r := Request{Tenant: compileTenant, Name: "blank.pdf", Data: blank, Size: blank.Size(), compiles: true}
	r.scan = p.newScan(r, nil)

	err := p.withClaim(p.ctx, r, func(*claim) error {
		_, err := p.run(p.ctx, r)
		return err
	})
	if err != nil && p.ctx.Err() == nil {
		p.cfg.Logger.Warn("failed to compile the PDF module", "err", err)
	}
}

// stoppingAtPDF is the worker's side: it makes run end at the first PDF, if the job asks for that.
func stoppingAtPDF(
	ctx context.Context,
	j jobFrame,
	run func(context.Context, parse.Input) error,
) func(parse.Input) error {
	return func(in parse.Input) error {
		if !j.StopAtPDF {
			return run(ctx, in)
		}

		ctx, cancel := pdf.CancelAtFirstUse(ctx)
		defer cancel()

		// The error does not tell, because a parser may turn that of an attachment into a warning.
		err := run(ctx, in)
		if errors.Is(context.Cause(ctx), pdf.ErrModuleNeeded) {
			return parseError(reasonNeedsPDFModule, "the PDF module is not ready", true, nil)
		}
		return err
	}
}
