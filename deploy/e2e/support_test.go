package e2e

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/testkit/porttest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// smallChunks splits short texts into many chunks. They then take the same path as long documents, at a
// fraction of the embedding cost.
var smallChunks = &granaryv1.Config{Chunking: &granaryv1.ChunkingConfig{
	TargetWords: new(int32(20)),
	MaxWords:    new(int32(25)),
}}

// logBuffer collects what a process writes while the test reads it.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

// Write implements io.Writer.
func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

// String is everything written so far.
func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (s *server) token() string {
	s.t.Helper()
	token, err := os.ReadFile(filepath.Join(s.data, "dev-token"))
	if err != nil {
		s.t.Fatal(err)
	}
	return strings.TrimSpace(string(token))
}

// answer is the raw response to a raw request.
type answer struct {
	status  int
	body    string
	header  http.Header
	code    string // of a Connect error
	message string
	reason  string // of its ErrorInfo
}

func (a answer) String() string {
	body := a.body
	if len(body) > 400 {
		body = body[:400] + "…"
	}
	return fmt.Sprintf("%d %s %s %q", a.status, a.code, a.reason, body)
}

// send makes a request with the server's token, unless headers sets Authorization. headers alternates names
// and values.
func (s *server) send(method, path string, body io.Reader, headers ...string) (answer, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 30*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, "http://"+s.addr+path, body)
	if err != nil {
		return answer{}, err
	}
	r.Header.Set("Authorization", "Bearer "+s.token())
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	res, err := http.DefaultTransport.RoundTrip(r)
	if err != nil {
		return answer{}, err
	}
	defer res.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(res.Body, 4<<20))
	if err != nil {
		return answer{}, err
	}
	a := answer{status: res.StatusCode, body: string(raw), header: res.Header}
	a.decode(raw)
	return a, nil
}

// decode reads a Connect error, as its protocol writes it in JSON.
func (a *answer) decode(raw []byte) {
	var e struct {
		Code    string `json:"code"`
		Message string `json:"message"`
		Details []struct {
			Type  string `json:"type"`
			Value string `json:"value"`
		} `json:"details"`
	}
	if json.Unmarshal(raw, &e) != nil {
		return
	}
	a.code, a.message = e.Code, e.Message
	for _, d := range e.Details {
		value, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(d.Value, "="))
		info := &errdetails.ErrorInfo{}
		if err == nil && d.Type == "google.rpc.ErrorInfo" && proto.Unmarshal(value, info) == nil {
			a.reason = info.GetReason()
		}
	}
}

// post sends a unary call in JSON.
func (s *server) post(method string, body string) answer {
	s.t.Helper()
	a, err := s.send(
		http.MethodPost,
		"/granary.v1."+method,
		strings.NewReader(body),
		"Content-Type",
		"application/json",
	)
	if err != nil {
		s.t.Errorf("%s: %v", method, err)
	}
	return a
}

// isTerminal reports whether processing of a document is over.
func isTerminal(d *granaryv1.Document) bool {
	switch d.GetState() {
	case granaryv1.DocumentState_DOCUMENT_STATE_READY, granaryv1.DocumentState_DOCUMENT_STATE_READY_EMPTY,
		granaryv1.DocumentState_DOCUMENT_STATE_FAILED, granaryv1.DocumentState_DOCUMENT_STATE_CANCELLED:
		return true
	}
	return false
}

// outcome returns a document's terminal state, or the reason of its failure.
func outcome(d *granaryv1.Document) string {
	if d.GetState() == granaryv1.DocumentState_DOCUMENT_STATE_FAILED {
		return d.GetError().GetReason()
	}
	return strings.TrimPrefix(d.GetState().String(), "DOCUMENT_STATE_")
}

// documents reads all documents of a knowledge base, by name.
func (c clients) documents(t *testing.T, kb string) map[string]*granaryv1.Document {
	t.Helper()
	out := make(map[string]*granaryv1.Document)
	for token := ""; ; {
		page, err := c.docs.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{
			Parent:    kb,
			PageSize:  1000,
			PageToken: token,
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range page.GetDocuments() {
			out[d.GetName()] = d
		}
		if token = page.GetNextPageToken(); token == "" {
			return out
		}
	}
}

// awaitAll waits until all documents of a knowledge base are in a terminal state.
func (c clients) awaitAll(t *testing.T, kb string, within time.Duration) map[string]*granaryv1.Document {
	t.Helper()
	deadline := time.Now().Add(within)
	for {
		docs := c.documents(t, kb)
		var open []string
		for _, d := range docs {
			if !isTerminal(d) {
				open = append(open, fmt.Sprintf("%s %s attempt %d %v",
					d.GetDisplayName(), d.GetState(), d.GetAttempts(), d.GetError()))
			}
		}
		if len(open) == 0 {
			return docs
		}
		if time.Now().After(deadline) {
			t.Fatalf("%d documents have not ended after %v: %s", len(open), within, strings.Join(open, "; "))
		}
		time.Sleep(100 * time.Millisecond) // polling another process
	}
}

// memorySampler samples the memory of a server and of its parse workers.
type memorySampler struct {
	pid  int
	stop chan struct{}
	done chan struct{}

	mu      sync.Mutex
	peak    int64 // the server's peak resident bytes
	worker  int64 // the peak private memory of one worker
	workers int64 // the peak private memory of all workers together
	seen    map[int]bool
}

func (s *server) meter() *memorySampler {
	m := &memorySampler{
		pid:  s.cmd.Process.Pid,
		stop: make(chan struct{}),
		done: make(chan struct{}),
		seen: map[int]bool{},
	}
	go func() {
		defer close(m.done)
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for {
			m.sample()
			select {
			case <-m.stop:
				return
			case <-tick.C:
			}
		}
	}()
	return m
}

// end stops the sampling; the figures may be read then.
func (m *memorySampler) end() {
	close(m.stop)
	<-m.done
	m.sample()
}

func (m *memorySampler) sample() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.peak = max(m.peak, status(m.pid)["VmHWM"])
	var all int64
	for _, pid := range childrenOf(m.pid) {
		m.seen[pid] = true
		private := status(pid)["RssAnon"]
		m.worker = max(m.worker, private)
		all += private
	}
	m.workers = max(m.workers, all)
}

// checkGone checks that workers were observed, and that none outlived the server.
func (m *memorySampler) checkGone(t *testing.T) {
	t.Helper()
	if runtime.GOOS == "linux" && (m.peak == 0 || len(m.seen) == 0) {
		t.Error("memory was not measured")
	}
	for pid := range m.seen {
		if status(pid) != nil {
			t.Errorf("parse worker %d outlived the server", pid)
		}
	}
}

func (m *memorySampler) String() string {
	return fmt.Sprintf("server peak %d MiB; %d parse workers, largest %d MiB, together at most %d MiB",
		m.peak>>20, len(m.seen), m.worker>>20, m.workers>>20)
}

// status reads the memory lines of /proc/PID/status, in bytes. It returns nil for an exited process, and
// without /proc.
func status(pid int) map[string]int64 {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return nil
	}
	out := make(map[string]int64)
	for line := range strings.Lines(string(raw)) {
		f := strings.Fields(line)
		if len(f) == 3 && f[2] == "kB" {
			n, _ := strconv.ParseInt(f[1], 10, 64)
			out[strings.TrimSuffix(f[0], ":")] = n << 10
		}
	}
	return out
}

// cpuTime returns the CPU time that a process has used, or 0 where there is no /proc.
func cpuTime(pid int) time.Duration {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(raw[bytes.LastIndexByte(raw, ')')+1:]))
	if len(fields) < 13 {
		return 0
	}
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}

// childrenOf lists the children of all threads of a process.
func childrenOf(pid int) (pids []int) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, file := range files {
		raw, _ := os.ReadFile(file)
		for f := range strings.FieldsSeq(string(raw)) {
			if n, err := strconv.Atoi(f); err == nil {
				pids = append(pids, n)
			}
		}
	}
	return pids
}

func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

// watchStalls measures how late a timer fires. The returned function stops it and returns the worst delay.
// This distinguishes a busy machine from one that stalls processes for seconds, which no cluster with short
// leases tolerates.
func watchStalls(t *testing.T) func() time.Duration {
	ctx, cancel := context.WithCancel(t.Context())
	worst := make(chan time.Duration, 1)
	go func() {
		const every = 20 * time.Millisecond
		var late time.Duration
		for last := time.Now(); ctx.Err() == nil; last = time.Now() {
			sleep(ctx, every)
			late = max(late, time.Since(last)-every)
		}
		worst <- late
	}()
	return func() time.Duration {
		cancel()
		return <-worst
	}
}

// timed returns how long do took, minus the machine's longest stall meanwhile.
func timed(t *testing.T, do func()) time.Duration {
	begin, stalls := time.Now(), watchStalls(t)
	do()
	took := time.Since(begin)
	return max(0, took-stalls())
}

// freePort reserves a loopback address for a server that binds it later.
func freePort(t *testing.T) string {
	t.Helper()
	return porttest.Addr(t)
}
