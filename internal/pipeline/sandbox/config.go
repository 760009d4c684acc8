package sandbox

import (
	"cmp"
	"log/slog"
	"os"
	"runtime"
	"time"

	"granary.dev/granary/internal/pipeline/parse"
)

// Config configures a [Pool]. Zero fields take the defaults named here.
type Config struct {
	// InlineText parses short plain text and chunk lists in this process, see [parse.Parser.IsShortText].
	// A worker would cost several times as much.
	InlineText bool
	// Command is the argv of a worker: a program that calls [WorkerMain] on its
	// standard input and output. Default: this executable with "parse-worker".
	Command []string
	// Size is how many workers run at most; one tenant has at most one less, if
	// there are several. One more runs while scans have them all. Default: [DefaultSize].
	Size int
	// MemoryBytes caps the private memory of a worker. Default [DefaultMemory], and not
	// below 384 MiB where PDFs are parsed: compiling their module peaks at 315
	// MiB, once for a CacheDir; from the cache a worker holds 41 MiB.
	MemoryBytes int64
	// CPUTime caps the processor time of one job. Default 60 s.
	CPUTime time.Duration
	// WallTime caps the duration of one job, without its wait for a worker.
	// Default 2 min.
	WallTime time.Duration
	// OCRTime is for how long the pictures of one job are recognised; that time, and
	// the drawing of them, is beyond CPUTime and WallTime. Default [DefaultOCRTime].
	OCRTime time.Duration
	// MaxJobs is after how many jobs a worker is replaced. Default 200.
	MaxJobs int
	// IdleTime is how long an idle worker is kept. Default 1 min.
	IdleTime time.Duration
	// CacheDir keeps the compiled PDF module between workers; without it the
	// first PDF of every worker costs seconds. Default "": none.
	CacheDir string
	// PDFModule fills CacheDir once, outside of any job. Default nil: each worker
	// that finds the cache empty compiles, within the limits of its job.
	PDFModule *PDFModule
	// Limits of every parse; see parse.DefaultLimits.
	Limits parse.Limits
	// Logger receives what workers write to standard error. Default: discarded.
	Logger *slog.Logger
}

// DefaultMemory is what a worker may use unless told otherwise.
const DefaultMemory = 512 << 20

// DefaultOCRTime is enough for many hundred pages on one processor.
const DefaultOCRTime = time.Hour

// DefaultSize is one less than the processors that this process may use, at least 2 and at most 8.
func DefaultSize() int { return min(max(runtime.GOMAXPROCS(0)-1, 2), 8) }

func (c Config) withDefaults() (Config, error) {
	if len(c.Command) == 0 {
		exe, err := executable()
		if err != nil {
			return c, err
		}
		c.Command = []string{exe, "parse-worker"}
	}
	c.Size = cmp.Or(max(c.Size, 0), DefaultSize())
	c.MemoryBytes = cmp.Or(max(c.MemoryBytes, 0), DefaultMemory)
	c.CPUTime = cmp.Or(max(c.CPUTime, 0), time.Minute)
	c.WallTime = cmp.Or(max(c.WallTime, 0), 2*time.Minute)
	c.OCRTime = cmp.Or(max(c.OCRTime, 0), DefaultOCRTime)
	c.MaxJobs = cmp.Or(max(c.MaxJobs, 0), 200)
	c.IdleTime = cmp.Or(max(c.IdleTime, 0), time.Minute)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	c.Limits = c.Limits.OrDefaults()
	return c, nil
}

// executable is this program. On Linux it is named by the running image, so
// that workers stay of the server's version while an upgrade replaces the file.
func executable() (string, error) {
	if runtime.GOOS == "linux" {
		return "/proc/self/exe", nil
	}
	return os.Executable()
}

// hello is what a worker is told before its first job.
type hello struct {
	MemoryBytes int64  `json:"memory_bytes"`
	CPUSeconds  uint64 `json:"cpu_seconds"` // for the worker's whole life
	CacheDir    string `json:"cache_dir"`

	// Program, if it is set, takes the place of the worker and the rest of its input.
	Program []string `json:"program,omitempty"`
}

func (c Config) hello() hello {
	perJob := uint64(c.CPUTime/time.Second) + 1
	return hello{
		MemoryBytes: c.MemoryBytes,
		CPUSeconds:  perJob*uint64(c.MaxJobs) + uint64(c.OCRTime/time.Second) + 60,
		CacheDir:    c.CacheDir,
	}
}
