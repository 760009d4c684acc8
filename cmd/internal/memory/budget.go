// Package memory divides the memory of a machine or container between a server, its parsers and its search indexes,
// and tunes the garbage collector.
package memory

import (
	"cmp"
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/debug"

	"granary.dev/granary/cmd/internal/container"
	"granary.dev/granary/cmd/internal/metrics"
	"granary.dev/granary/internal/pipeline/sandbox"
)

const (
	// MinForIndexes is the lowest limit of search indexes. It also catches a number that was meant as megabytes.
	MinForIndexes = 16 << 20
	// minForParser is what a parser needs for PDFs.
	minForParser = 384 << 20
	// assumed applies if the machine's memory is unknown.
	assumed = 8 << 30
)

// Parsers are the parser processes of a node. Zero values leave the choice to this package, or to the sandbox.
type Parsers struct {
	Count int   // at a time
	Bytes int64 // of each
}

// Demand is what a node's configuration says about its memory.
type Demand struct {
	Parsers    Parsers // explicit settings, which win
	MaxParsers int     // more would have no work; 0: no limit
	WorkerOnly bool    // the node has no indexes and no searches
}

// Divide gives the parsers a quarter of the memory, or half of a worker's, and enough for at least one. server is the
// soft memory limit of the server process.
func (d Demand) Divide(memory int64) (p Parsers, server int64) {
	forParsers, useful := memory/4, sandbox.DefaultSize()
	if d.WorkerOnly {
		// A tenant gets all parsers but one, and should be able to use every CPU.
		forParsers, useful = memory/2, runtime.GOMAXPROCS(0)+1
	}

	p.Bytes = cmp.Or(d.Parsers.Bytes, min(max(memory/4, minForParser), sandbox.DefaultMemory))
	p.Count = cmp.Or(d.Parsers.Count, min(max(int(forParsers/p.Bytes), 1), useful))
	if d.MaxParsers > 0 {
		p.Count = min(p.Count, d.MaxParsers)
	}

	return p, max(memory-int64(p.Count)*p.Bytes, memory/2) / 10 * 9
}

// FitContainer limits this process to its share of the container's memory, if there is a limit, and returns the parsers
// that fit beside it. GOMEMLIMIT wins, as in any Go program.
func (d Demand) FitContainer(log *slog.Logger) Parsers {
	memory, isLimited := container.Memory()
	if !isLimited {
		if d.WorkerOnly {
			fitting, _ := d.Divide(available())
			d.Parsers.Count = fitting.Count
		}
		return d.Parsers
	}

	parsers, server := d.Divide(memory)
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(server)
	}

	log.Info("using the container's memory limit",
		"bytes", memory, "server", server, "parsers", parsers.Count, "of_each", parsers.Bytes)
	return parsers
}

// DefaultForIndexes returns a third of the memory. That leaves a third for document state and the cache, and a third for
// the garbage collector.
func DefaultForIndexes() int64 { return max(available()/3, MinForIndexes) }

// ForRequests returns the memory for the bodies of clients' requests. It overlaps the garbage collector's third,
// because most of it is garbage within moments.
func ForRequests() int64 { return available() / 4 }

// ForPeers returns the memory for the calls of other nodes.
func ForPeers() int64 { return available() / 6 }

// available returns the memory of the server process: the lower of Go's memory limit and the machine's.
func available() int64 {
	limit := debug.SetMemoryLimit(-1)
	if all, known := metrics.MemoryLimit(); known {
		return min(limit, int64(all))
	}
	if limit == math.MaxInt64 {
		return assumed
	}
	return limit
}
