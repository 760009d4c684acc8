package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"granary.dev/granary/internal/childproc"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// lanceBench compares hybrid search over real documentation with LanceDB's (P11). Both get the same
// chunks, vectors and queries, and take turns.
type lanceBench struct {
	granary, docs, python     string
	chunks, questions, rounds int

	given  *givenVectors
	server *engineServer
	mu     sync.Mutex
	texts  []string // that the server embedded
}

func lancedb(ctx context.Context, args []string) (err error) {
	b := &lanceBench{given: newGivenVectors()}
	flags := flag.NewFlagSet("lancedb", flag.ContinueOnError)
	flags.StringVar(&b.granary, "granary", "bin/granary", "the program")
	flags.StringVar(&b.docs, "docs", "", "a folder of Markdown files")
	flags.StringVar(&b.python, "python", "", "a Python with tools/peers/requirements.txt; without it, only Granary is measured")
	flags.IntVar(&b.chunks, "chunks", 29_000, "files are added until there are this many chunks")
	flags.IntVar(&b.questions, "questions", 250, "in each round")
	flags.IntVar(&b.rounds, "rounds", 5, "after one that warms up")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if b.docs == "" || b.questions < 1 || b.rounds < 1 {
		return errors.New("-docs is required, and -questions and -rounds are at least 1")
	}
	dir, err := os.MkdirTemp("", "granary-lancedb-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	service := httptest.NewServer(http.HandlerFunc(b.embed))
	defer service.Close()
	b.server = &engineServer{granary: b.granary, json: true, dir: filepath.Join(dir, "granary"),
		settings: fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}\n", service.URL, dims)}
	defer b.server.stop()
	if err := b.ingest(ctx); err != nil {
		return err
	}
	return b.compare(ctx, filepath.Join(dir, "lancedb"))
}

// embed is the embedding service. It records the texts for the peer.
func (b *lanceBench) embed(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body) // the service rejects an incomplete one
	var asked struct{ Input []string }
	if json.Unmarshal(body, &asked) == nil {
		b.mu.Lock()
		b.texts = append(b.texts, asked.Input...)
		b.mu.Unlock()
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	b.given.ServeHTTP(w, r)
}

func (b *lanceBench) embedded() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.texts)
}

// ingest adds files in the order of their names until there are enough chunks.
func (b *lanceBench) ingest(ctx context.Context) error {
	s, docs := b.server, os.DirFS(b.docs)
	var names []string
	err := fs.WalkDir(docs, ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.HasSuffix(name, ".md") {
			names = append(names, name)
		}
		return err
	})
	if err := errors.Join(err, s.start(ctx)); err != nil {
		return err
	}
	err = s.call(ctx, "KnowledgeBaseService/CreateKnowledgeBase", &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "kb"},
		&granaryv1.CreateKnowledgeBaseResponse{})
	for added := 0; err == nil && added < len(names) && len(b.embedded()) < b.chunks; {
		batch := names[added:min(added+32, len(names))]
		err = inParallel(engineConnections, len(batch), func(i int) error {
			text, err := fs.ReadFile(docs, batch[i])
			return errors.Join(err, s.call(ctx, "DocumentService/CreateDocument", &granaryv1.CreateDocumentRequest{
				Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "kb", DocumentId: fmt.Sprint("d", added+i), MediaType: "text/markdown"},
				Source: &granaryv1.CreateDocumentRequest_Text{Text: strings.ToValidUTF8(string(text), "")}}, &granaryv1.CreateDocumentResponse{}))
		})
		if added += len(batch); err == nil {
			err = s.awaitReady(ctx, added)
		}
	}
	return errors.Join(err, s.calm(ctx))
}

// excerpts returns n distinct queries of 6 to 12 consecutive words from texts, or fewer if the texts are too few.
func excerpts(texts []string, n int) (queries []string) {
	rng, seen := rand.New(rand.NewPCG(11, 1)), make(map[string]bool)
	for tries := 100 * n; tries > 0 && len(queries) < n; tries-- {
		words := strings.FieldsFunc(texts[rng.IntN(len(texts))], func(r rune) bool { return (r|0x20 < 'a' || r|0x20 > 'z') && (r < '0' || r > '9') })
		if length := 6 + rng.IntN(7); len(words) > length {
			if q := strings.Join(words[rng.IntN(len(words)-length):][:length], " "); !seen[q] {
				queries, seen[q] = append(queries, q), true
			}
		}
	}
	return queries
}

func (b *lanceBench) compare(ctx context.Context, dir string) (err error) {
	texts := slices.Sorted(slices.Values(b.embedded()))
	if len(texts) < 100 {
		return fmt.Errorf("%s has only %d chunks of Markdown", b.docs, len(texts))
	}
	peer := new(lancePeer)
	if b.python != "" {
		if err := peer.start(ctx, b.python, dir, b.given, texts); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, peer.stop()) }()
	}
	var ours, theirs []time.Duration
	for queries := range slices.Chunk(excerpts(texts, (b.rounds+1)*b.questions), b.questions) {
		next := 0
		load, err := underLoad(1, len(queries), b.server.cpu, func() error {
			next++
			_, err := b.server.search(ctx, &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: queries[next-1]})
			return err
		})
		if ours = append(ours, load.cpu); err == nil && b.python != "" {
			load.cpu, err = peer.ask(b.given, "search", queries)
			theirs = append(theirs, load.cpu/time.Duration(len(queries)))
		}
		if err != nil {
			return err
		}
	}
	note("CPU time of a search in each round: Granary %v, LanceDB %v", ours, theirs)
	report := func(what string, goal int, of func(rounds []time.Duration) time.Duration) {
		compared, ratio := "–", "–"
		if b.python != "" {
			compared, ratio = "LanceDB: "+ms(of(theirs))+" CPU", fmt.Sprintf("%s its searches per CPU-second (goal %d)", times(of(theirs), of(ours)), goal)
		}
		row(fmt.Sprintf("P11: hybrid search of %d chunks of documentation, %s", len(texts), what), ms(of(ours))+" CPU", compared, ratio,
			fmt.Sprintf("JSON, one connection, ten hits with text, %d dimensions, rounds of %d queries; %s", dims, b.questions, machine()))
	}
	report(fmt.Sprint("the first ", 2*b.questions), 3, func(r []time.Duration) time.Duration { return (r[0] + r[1]) / 2 })
	report(fmt.Sprintf("median of %d warm rounds", b.rounds), 4, func(r []time.Duration) time.Duration { return quantile(slices.Clone(r[1:]), 0.5) })
	return nil
}

// lancePeer is the process of tools/peers/lancedb_peer.py, which describes the protocol.
type lancePeer struct {
	cmd *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader
}

func (p *lancePeer) start(ctx context.Context, python, dir string, given *givenVectors, texts []string) error {
	if err := p.launch(ctx, python, dir); err != nil {
		return err
	}
	_, err := p.ask(given, "add", texts)
	if _, indexErr := p.ask(given, "index", nil); err != nil || indexErr != nil {
		return errors.Join(err, indexErr, p.stop())
	}
	return nil
}

func (p *lancePeer) launch(ctx context.Context, python, dir string) (err error) {
	p.cmd = exec.CommandContext(ctx, python, "tools/peers/lancedb_peer.py", dir)
	p.cmd.Stderr, p.cmd.SysProcAttr = os.Stderr, childproc.Attributes(syscall.SIGKILL)
	p.cmd.Env = append(os.Environ(), "LANCEDB_LOG=error") // it warns twice for each query that selects columns
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	p.out = bufio.NewReader(out)
	return p.cmd.Start()
}

// ask sends texts with their vectors, and returns the CPU time of the action.
func (p *lancePeer) ask(given *givenVectors, action string, texts []string, metadata ...map[string]string) (cpu time.Duration, err error) {
	vectors := make([][dims]int32, len(texts))
	for i, text := range texts {
		vectors[i] = given.of(text)
	}
	if err := json.NewEncoder(p.in).Encode(map[string]any{"action": action, "texts": texts, "vectors": vectors, "metadata": metadata}); err != nil {
		return 0, err
	}
	if _, err := fmt.Fscanln(p.out, &cpu); err != nil {
		return 0, fmt.Errorf("read the answer of LanceDB: %w", err)
	}
	return cpu, nil
}

func (p *lancePeer) stop() error { return errors.Join(p.in.Close(), p.cmd.Wait()) }
