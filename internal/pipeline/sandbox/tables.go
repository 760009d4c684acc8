package sandbox

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/tablequery"
	"granary.dev/granary/internal/tracing"
)

// QueryTables runs a job of package tablequery in a worker. It waits for a free one as long as ctx allows. A job that
// exceeds the worker's memory or time gets a response with a [tablequery.Error].
func (p *Pool) QueryTables(
	ctx context.Context,
	tenant string,
	job tablequery.Job,
) (out *tablequery.Response, err error) {
	ctx, span := tracing.Start(ctx, "query_tables")
	defer func() { span.End(pipeline.FailureOf(err)) }()

	exceeded, err := p.exchange(ctx, tenant, func(w *process) (err error) {
		out, err = w.queryTables(job)
		return err
	})
	if exceeded != "" {
		message := "Loading the tables and running the query takes " + exceeded +
			". Name fewer columns, and check the joins."
		return &tablequery.Response{Error: &tablequery.Error{Limit: true, Message: message}}, nil
	}
	return out, err
}

// exchange lets run talk to a worker, under the pool's limits. exceeded describes the limit that ended it, if any.
func (p *Pool) exchange(ctx context.Context, tenant string, run func(*process) error) (exceeded string, _ error) {
	if err := p.enter(); err != nil {
		return "", err
	}
	defer p.users.Done()

	c, err := p.acquire(ctx, Request{Tenant: tenant})
	if err != nil {
		return "", err
	}
	defer c.release()

	w, err := p.worker(ctx, false)
	if err != nil {
		return "", fmt.Errorf("start table worker: %w", err)
	}
	w.stderr.take() // of earlier jobs

	jobCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()

	stop := make(chan struct{})
	judged := make(chan verdict, 1)
	go func() { judged <- w.watch(jobCtx, p.cfg, p.limit, &grace{}, stop) }()
	err = run(w)
	close(stop)

	v := <-judged
	if err == nil && v == verdictNone {
		p.release(w)
		return "", nil
	}

	switch starved := w.stop(p.cfg); {
	case err == nil: // the response came just in time
		return "", nil
	case p.ctx.Err() != nil:
		return "", ErrClosed
	case v == verdictMemory, v == verdictNone && starved && errors.Is(err, errWorkerGone):
		return fmt.Sprintf("more than %d MiB of memory", p.cfg.MemoryBytes>>20), nil
	case v == verdictCPU:
		return fmt.Sprintf("more than %v of CPU time", p.cfg.CPUTime), nil
	case v == verdictWall:
		return fmt.Sprintf("more than %v", p.cfg.WallTime), nil
	}
	return "", fmt.Errorf("read tables: %w", err)
}

// errWorkerGone tells the failures of a worker from those of a job's sources.
var errWorkerGone = errors.New("the table worker has ended")

// workerInput marks the errors of writing to a worker.
type workerInput struct{ io.Writer }

// Write implements io.Writer.
func (w workerInput) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	if err != nil {
		return n, fmt.Errorf("%w: %w", errWorkerGone, err)
	}
	return n, nil
}

// queryTables runs one job on the process.
func (p *process) queryTables(job tablequery.Job) (*tablequery.Response, error) {
	p.jobs++
	in := workerInput{p.stdin}
	if err := writeJSON(in, jobFrame{Tables: true}); err != nil {
		return nil, err
	}
	if err := job.Encode(in); err != nil {
		return nil, err
	}

	data, err := readFrame(p.stdout, tablequery.MaxResponseBytes)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errWorkerGone, err)
	}
	out := &tablequery.Response{}
	return out, json.Unmarshal(data, out)
}

// serveTables is the worker's side of [process.queryTables].
func serveTables(ctx context.Context, r *bufio.Reader, w *bufio.Writer) error {
	out, err := tablequery.Serve(ctx, r)
	if err != nil {
		return err
	}
	if err := writeJSON(w, out); err != nil {
		return err
	}
	return w.Flush()
}
