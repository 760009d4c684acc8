package sandbox

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse"
)

// engine is the part of [parse.Parser] that a worker uses.
type engine interface {
	viewer
	Parse(ctx context.Context, in parse.Input) (*pipeline.Parsed, error)
	Close() error
}

// WorkerMain is the main function of a worker process: it confines the process,
// then answers jobs read from in on out until in ends. Nothing else may write
// to out. It must run in a process of its own: its limits are for good.
func WorkerMain(ctx context.Context, in io.Reader, out io.Writer) error {
	return workerMain(ctx, in, out, func(h hello) engine { return parse.New(parse.Options{CacheDir: h.CacheDir}) })
}

// workerMain is WorkerMain for any parser.
func workerMain(ctx context.Context, in io.Reader, out io.Writer, open func(hello) engine) error {
	// A signal must end the worker, which the pool notices. If it only canceled ctx, a parser could take that for a
	// damaged part of its file, and the worker would fail all later jobs.
	signal.Reset(os.Interrupt, syscall.SIGTERM)
	ctx = context.WithoutCancel(ctx)

	var h hello
	if err := readJSON(in, &h); err != nil { // without a buffer: what follows may be a program's
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	}
	if len(h.Program) > 0 {
		return become(h)
	}
	r := bufio.NewReaderSize(in, 64<<10)
	w := bufio.NewWriterSize(out, 64<<10)
	// The collector is told of less than the kernel grants: it needs room to
	// run, and the code of the PDF module is not on its heap.
	debug.SetMemoryLimit(h.MemoryBytes / 4 * 3)
	if err := confine(h); err != nil {
		return fmt.Errorf("confine worker: %w", err)
	}
	e := open(h)
	err := serve(ctx, r, w, e)
	return errors.Join(err, e.Close())
}

// serve answers jobs until the input ends.
func serve(ctx context.Context, r *bufio.Reader, w *bufio.Writer, e engine) error {
	for {
		var j jobFrame
		if err := readJSON(r, &j); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		if j.Records {
			if err := serveRecords(ctx, r, w, j.Size); err != nil {
				return err
			}
			continue
		}
		if j.Tables {
			if err := serveTables(ctx, r, w); err != nil {
				return err
			}
			continue
		}

		if err := answerJob(ctx, r, w, j, e); err != nil {
			return err
		}
		if err := w.Flush(); err != nil {
			return err
		}
	}
}

// answerJob runs a job on its source, and writes the answer.
func answerJob(ctx context.Context, r io.Reader, w *bufio.Writer, j jobFrame, e engine) error {
	var parsed *pipeline.Parsed
	var viewed view
	run := func(ctx context.Context, in parse.Input) (err error) {
		if j.View != nil {
			viewed, err = j.View.run(ctx, e, in)
		} else {
			parsed, err = e.Parse(ctx, in)
		}
		return err
	}
	err := withSource(r, w, j, stoppingAtPDF(ctx, j, run))

	if j.View != nil && err == nil {
		return writeView(w, j.ID, viewed)
	}
	return writeAnswer(w, j.ID, parsed, err)
}

// withSource reads or opens the source of a job, and passes it to run.
func withSource(r io.Reader, w *bufio.Writer, j jobFrame, run func(parse.Input) error) error {
	in := parse.Input{Name: j.Name, MediaType: j.MediaType, Size: j.Size, Limits: j.Limits, Scan: j.Scan}
	if j.HasReadings {
		raw, err := readFrame(r, math.MaxInt32)
		if err == nil {
			err = json.Unmarshal(raw, &in.Scan.Known)
		}
		if err != nil {
			return fmt.Errorf("read the known pages: %w", err)
		}
	}
	if j.OCR {
		in.OCR = parent{id: j.ID, r: r, w: w}
	}
	if j.Path == "" {
		data := make([]byte, j.Size)
		if _, err := io.ReadFull(r, data); err != nil {
			return fmt.Errorf("read source: %w", err)
		}
		in.Data = bytes.NewReader(data)
		return run(in)
	}
	s, err := openScratch(j.Path, j.Key)
	if err != nil {
		return fmt.Errorf("open source: %w", err)
	}
	in.Data = s
	err = run(in)
	return errors.Join(err, s.f.Close())
}
