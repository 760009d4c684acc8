package doctor

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"runtime/pprof"
	"strings"
	"sync"
	"time"

	"granary.dev/granary/internal/ctxtime"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const defaultProfileSeconds = 5

// Node is what one running node contributes to a diagnosis.
type Node struct {
	Checks   func() []Check
	Backups  func(context.Context) *nodev1.BackupView
	Config   any
	Redactor Redactor
	Errors   *ErrorLog
	Metrics  func(io.Writer) error
}

// Serve runs the node's checks, or returns the requested file of the support bundle.
func (n Node) Serve(ctx context.Context, req *nodev1.DiagnoseNode) *nodev1.NodeDiagnosis {
	if req.GetFile() == nil {
		return n.diagnose(ctx, req.GetOnlyBackups())
	}
	var file bytes.Buffer
	if err := n.writeFile(ctx, &file, req.GetFile()); err != nil {
		return &nodev1.NodeDiagnosis{Failure: err.Error()}
	}
	return &nodev1.NodeDiagnosis{File: file.Bytes()}
}

func (n Node) diagnose(ctx context.Context, onlyBackups bool) *nodev1.NodeDiagnosis {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	// The listing runs beside the checks, so that an unreachable bucket delays the answer only once.
	out := &nodev1.NodeDiagnosis{}
	var listing sync.WaitGroup
	listing.Go(func() { out.Backups = n.Backups(ctx) })

	if !onlyBackups {
		out.Findings = Run(ctx, n.Checks(), n.Redactor)
	}
	listing.Wait()
	return out
}

func (n Node) writeFile(ctx context.Context, w io.Writer, req *v1.GetDiagnosticFileRequest) (err error) {
	switch req.GetFile() {
	case "config.yaml":
		_, err = w.Write(n.Redactor.YAML(n.Config))
	case "build.txt":
		_, err = w.Write(Build())
	case "errors.json":
		err = n.Errors.writeJSON(w)
	case "metrics.txt":
		err = n.Metrics(w)
	case "cpu.pprof":
		err = profileCPU(ctx, w, time.Duration(cmp.Or(req.GetSeconds(), defaultProfileSeconds))*time.Second)
	case "heap.pprof", "allocs.pprof", "goroutine.pprof": // this format has stacks, but no arguments or memory
		err = pprof.Lookup(strings.TrimSuffix(req.GetFile(), ".pprof")).WriteTo(w, 0)
	default:
		err = errors.New("its release has no such file")
	}
	return err
}

// Build describes this program and its machine.
func Build() []byte {
	info, _ := debug.ReadBuildInfo()
	return fmt.Appendf(nil, "%s/%s, %d CPUs, GOMAXPROCS %d\n%v",
		runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), runtime.GOMAXPROCS(0), info)
}

func profileCPU(ctx context.Context, w io.Writer, length time.Duration) error {
	if err := pprof.StartCPUProfile(w); err != nil {
		return err
	}
	defer pprof.StopCPUProfile()
	return ctxtime.Sleep(ctx, length)
}
