package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/childproc"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// engineServer is the real program over a folder that outlives it, with one knowledge base.
type engineServer struct {
	granary, dir, settings string
	address, token         string
	cmd                    *exec.Cmd
	memory                 int64 // bytes that it should keep within; 0: any
	peak                   int64 // resident bytes, of all its lives that have ended
	json                   bool  // calls use JSON instead of protobuf

	log io.Writer // gets the log from level info; nil: errors are printed

	access func(document int) *granaryv1.AccessRule // nil: documents have no rule
}

func (s *engineServer) start(ctx context.Context) (err error) {
	config := s.dir + ".yaml"
	if err := errors.Join(os.MkdirAll(s.dir, 0o700), os.WriteFile(config, []byte(s.settings), 0o600)); err != nil {
		return err
	}
	if s.address, err = freeAddress(ctx); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, s.granary, "serve", "--dev", "--tier", "unlimited", "--log-level", "error",
		"--data", s.dir, "--listen", s.address, "--metrics", "127.0.0.1:0", "--config", config)
	cmd.Stderr, cmd.SysProcAttr = os.Stderr, childproc.Attributes(syscall.SIGKILL)
	if s.log != nil {
		cmd.Stderr, cmd.Args = s.log, append(cmd.Args, "--log-level", "info")
	}
	if s.memory > 0 { // what a server takes for itself in a container of that size
		cmd.Env = append(os.Environ(), fmt.Sprintf("GOMEMLIMIT=%d", s.memory/4*3/10*9))
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	s.cmd = cmd
	if err := s.ready(ctx); err != nil {
		return err
	}
	s.token, err = issueToken(filepath.Join(s.dir, "dev-key"), "bench", "admin")
	return err
}

// issueToken returns the Authorization header of a subject.
func issueToken(keyFile, subject, role string) (string, error) {
	authority, err := auth.Open(keyFile)
	if err != nil {
		return "", err
	}
	token, err := authority.Issue(auth.Grant{Tenant: "engine", Subject: subject, Roles: []string{role}})
	return "Bearer " + token.Reveal(), err
}

// ready waits until the server reports that it is ready.
func (s *engineServer) ready(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for {
		if childproc.RespondsOK("http://" + s.address + "/ready")(ctx) {
			return nil
		}
		if err := pause(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// stop ends the server in good order, and gives the CPU time of its life, with that of its parsers.
func (s *engineServer) stop() time.Duration {
	cmd := s.cmd
	if cmd == nil {
		return 0
	}
	_ = cmd.Process.Signal(syscall.SIGTERM)
	if err := cmd.Wait(); err != nil {
		note("The server ended with: %v", err)
	}
	s.cmd = nil
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		s.peak = max(s.peak, u.Maxrss<<10)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
}

func (s *engineServer) cpu() (time.Duration, error) { return cpuOfProcess(s.cmd.Process.Pid) }

// resident is the memory of a process: all, and the part of it that no file backs.
type resident struct{ all, own int64 }

func (r resident) String() string {
	return fmt.Sprintf("%s (%s without mapped files)", megabytes(r.all), megabytes(r.own))
}

func megabytes(n int64) string { return fmt.Sprintf("%.1f MB", float64(n)/1e6) }

func (s *engineServer) resident() (resident, error) { return residentOf(s.cmd.Process.Pid) }

func residentOf(pid int) (resident, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	sizes := make(map[string]int64)
	for line := range strings.Lines(string(status)) {
		if f := strings.Fields(line); len(f) == 3 {
			sizes[f[0]], _ = strconv.ParseInt(f[1], 10, 64)
		}
	}
	return resident{sizes["VmRSS:"] << 10, sizes["RssAnon:"] << 10}, err
}

func (s *engineServer) onDisk() (size int64, err error) {
	err = filepath.WalkDir(s.dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || d.Name() == "reserve" { // 64 MiB for a disk that is full, whatever is stored
			return err
		}
		info, err := d.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	})
	return size, err
}

// calm waits until the server has ended what it does by itself, such as merges. Some of that
// begins only after a quiet moment.
func (s *engineServer) calm(ctx context.Context) error {
	for before := -time.Second; ; {
		now, err := s.cpu()
		if err != nil || now-before <= 6*tick {
			return err
		}
		before = now
		if err := pause(ctx, 3*time.Second); err != nil {
			return err
		}
	}
}

// manyConnections keeps a connection open for each concurrent upload.
var manyConnections = &http.Transport{MaxIdleConnsPerHost: engineConnections}

// errLater is an answer that asks for another try.
var errLater = errors.New("not now")

func (s *engineServer) request(ctx context.Context, method string, req proto.Message) (*http.Request, error) {
	marshal, contentType := proto.Marshal, "application/proto"
	if s.json {
		marshal, contentType = protojson.Marshal, "application/json"
	}
	body, err := marshal(req)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.address+"/granary.v1."+method, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header = http.Header{"Content-Type": {contentType}, "Accept-Encoding": {"identity"}, "Authorization": {s.token}}
	return r, nil
}

// post makes a call, and writes the answer as it comes.
func (s *engineServer) post(ctx context.Context, method string, req proto.Message, to io.Writer) error {
	r, err := s.request(ctx, method, req)
	if err != nil {
		return err
	}
	res, err := manyConnections.RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	why := errRefused
	switch res.StatusCode {
	case http.StatusOK:
		_, err = io.Copy(to, res.Body)
		return err
	case http.StatusTooManyRequests, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		why = errLater
	}
	said, _ := io.ReadAll(res.Body)
	return fmt.Errorf("%s: %w: %s", method, why, said)
}

// call tries for some minutes, as long as the server asks for that.
func (s *engineServer) call(ctx context.Context, method string, req, res proto.Message) error {
	for start := time.Now(); ; {
		var answer bytes.Buffer
		err := s.post(ctx, method, req, &answer)
		if err == nil && s.json {
			return protojson.Unmarshal(answer.Bytes(), res)
		}
		if err == nil {
			return proto.Unmarshal(answer.Bytes(), res)
		}
		if !errors.Is(err, errLater) || time.Since(start) > 5*time.Minute || pause(ctx, pollEvery) != nil {
			return err
		}
	}
}

// search takes no answer that is empty, or made in another way than was asked.
func (s *engineServer) search(ctx context.Context, r *granaryv1.SearchRequest) (*granaryv1.SearchResponse, error) {
	out := new(granaryv1.SearchResponse)
	err := s.call(ctx, "SearchService/Search", r, out)
	if err == nil && (len(out.GetHits()) == 0 || out.GetFallbackUsed() != "") {
		err = fmt.Errorf("%d hits for %q: %s", len(out.GetHits()), r.GetQuery(), out.GetMessage())
	}
	return out, err
}

func (s *engineServer) state(ctx context.Context) (*granaryv1.KnowledgeBase, error) {
	var out granaryv1.GetKnowledgeBaseResponse
	err := s.call(ctx, "KnowledgeBaseService/GetKnowledgeBase", &granaryv1.GetKnowledgeBaseRequest{Name: "kb"}, &out)
	return out.GetKnowledgeBase(), err
}

// awaitReady waits until so many documents are.
func (s *engineServer) awaitReady(ctx context.Context, docs int) error {
	for {
		k, err := s.state(ctx)
		if n := k.GetDocumentCounts()["FAILED"]; n > 0 {
			return fmt.Errorf("%d documents failed", n)
		}
		if err != nil || k.GetDocumentCounts()["READY"] >= int64(docs) {
			return err
		}
		if err := pause(ctx, pollEvery); err != nil {
			return err
		}
	}
}

// fill adds a corpus, a little ahead of the server's work on it, and gives the bytes of its text.
func (s *engineServer) fill(ctx context.Context, c *corpus, chunks int) (text int64, err error) {
	err = s.call(ctx, "KnowledgeBaseService/CreateKnowledgeBase", &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "kb"},
		&granaryv1.CreateKnowledgeBaseResponse{})
	if err != nil {
		return 0, err
	}
	// Short documents share their commits. Long ones must not queue: those at work would make way
	// for them, and be analysed once more.
	round, ahead := 64, 128
	if c.perDoc >= 100 {
		round, ahead = 1, 3
	}
	docs, told := c.documents(chunks), time.Now()
	for from := 0; from < docs; from += round {
		texts := make([]string, min(round, docs-from))
		for i := range texts {
			texts[i] = c.document(from+i, chunks)
			text += int64(len(texts[i]))
		}
		err := inParallel(engineConnections, len(texts), func(i int) error {
			spec := &granaryv1.DocumentSpec{KnowledgeBase: "kb", DocumentId: fmt.Sprintf("d%d", from+i), MediaType: "text/markdown"}
			if s.access != nil {
				spec.Access = s.access(from + i)
			}
			return s.call(ctx, "DocumentService/CreateDocument", &granaryv1.CreateDocumentRequest{
				Spec: spec, Source: &granaryv1.CreateDocumentRequest_Text{Text: texts[i]}}, &granaryv1.CreateDocumentResponse{})
		})
		if err := errors.Join(err, s.awaitReady(ctx, from+len(texts)-ahead)); err != nil {
			return 0, err
		}
		if time.Since(told) > 15*time.Second {
			memory, _ := s.resident()
			note("%d of %d chunks, %s", from*c.perDoc, chunks, memory)
			told = time.Now()
		}
	}
	return text, s.awaitReady(ctx, docs)
}
