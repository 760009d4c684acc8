package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/internal/ctxtime"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// longDocumentBytes is the text of a PDF of about 30 pages.
	longDocumentBytes = 64 << 10

	// Each document is for one team. Each user is in 1 to maxTeams of them.
	teams      = 100
	maxTeams   = 90
	largeUsers = 1000
)

// largeBench measures one knowledge base of long, real documents (P23).
type largeBench struct {
	docs              string
	chunks, questions int
	steps             []string
	limit             indexLimit

	server    *server
	documents []string // repeated until there are enough chunks
	queries   []string // those that have not been sent, because results are cached
}

func largeMode(fs *flag.FlagSet) measurement {
	b := new(largeBench)
	fs.StringVar(&b.docs, "docs", "", "a folder of Markdown files, which are joined into long documents")
	intVar(fs, &b.chunks, "chunks", 200_000, 1, "the documents are repeated until there are this many chunks")
	intVar(fs, &b.questions, "questions", 1000, 1, "for each kind of search")
	choicesVar(fs, &b.steps, "steps", []string{"import", "start", "search", "users", "erase"}, "the steps to run")
	b.limit.defineFlags(fs)
	return b.run
}

func (b *largeBench) run(ctx context.Context, e *env) error {
	if b.limit.share > 0 && b.limit.bytes > 0 {
		return errors.New("-index-memory and -index-memory-share cannot be combined")
	}

	files, err := readMarkdown(b.docs, math.MaxInt)
	if err != nil {
		return err
	}
	b.documents = joinIntoDocuments(files, longDocumentBytes)
	b.queries = excerpts(b.documents, 5*b.questions+1)

	b.server = e.newServer("large", e.embedding)
	if err := b.server.start(ctx); err != nil {
		return err
	}

	if err := runSteps(ctx, b.steps, []documentsStep{{"import", b.ingest}}); err != nil {
		return err
	}
	if b.limit.isSet() {
		if err := b.limitIndexMemory(ctx); err != nil {
			return err
		}
	}

	return runSteps(ctx, b.steps, []documentsStep{
		{"start", b.restart},
		{"search", b.searchAsAdmin},
		{"users", b.searchAsUsers},
		{"erase", b.erase},
	})
}

// runSteps runs those steps that were chosen.
func runSteps(ctx context.Context, chosen []string, steps []documentsStep) error {
	for _, step := range steps {
		if !slices.Contains(chosen, step.name) {
			continue
		}
		if err := step.run(ctx); err != nil {
			return err
		}
	}
	return nil
}

// joinIntoDocuments cuts the paragraphs of consecutive files into documents of at least size bytes. It shuffles those,
// so that topics and languages are mixed in every segment, as they are when many people upload.
func joinIntoDocuments(files []string, size int) (documents []string) {
	var document strings.Builder
	for _, file := range files {
		file = strings.ReplaceAll(file, "\r\n", "\n")
		if _, body, found := strings.Cut(file, "\n---\n"); found && strings.HasPrefix(file, "---\n") {
			file = body // front matter is not text
		}

		for paragraph := range strings.SplitSeq(file, "\n\n") {
			document.WriteString(paragraph + "\n\n")
			if document.Len() >= size {
				documents = append(documents, document.String())
				document.Reset()
			}
		}
	}
	if strings.TrimSpace(document.String()) != "" {
		documents = append(documents, document.String())
	}

	rand.New(rand.NewPCG(23, 1)).Shuffle(len(documents), func(i, j int) {
		documents[i], documents[j] = documents[j], documents[i]
	})
	return documents
}

func (b *largeBench) row(ctx context.Context, workload, format string, args ...any) error {
	k, err := b.server.state(ctx)
	setting := fmt.Sprintf("%d chunks in %d documents, %d distinct; %s",
		k.GetChunkCount(), readyDocuments(k), len(b.documents), machine())
	if b.limit.isSet() {
		setting = b.limit.String() + "; " + setting
	}

	row(workload, fmt.Sprintf(format, args...), "–", "–", setting)
	return err
}

// ingest adds documents until there are enough chunks. It continues the import of an earlier run.
func (b *largeBench) ingest(ctx context.Context) error {
	const round = 32

	s := b.server
	s.access = teamAccess
	if err := errors.Join(s.create(ctx), b.addUsers(ctx)); err != nil {
		return err
	}

	if err := s.addRepeated(ctx, b.documents, b.chunks, round); err != nil {
		return err
	}
	return s.awaitIdle(ctx)
}

// teamAccess gives each document to one team.
func teamAccess(document int) *granaryv1.AccessRule {
	group := fmt.Sprint("group:g", document%teams)
	return &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{{Principals: []string{group}}}}
}

// addRepeated adds rounds of documents until the knowledge base has that many chunks. If the documents are too few,
// it repeats them.
func (a api) addRepeated(ctx context.Context, documents []string, chunks, round int) error {
	for {
		k, err := a.state(ctx)
		if err != nil || k.GetChunkCount() >= int64(chunks) {
			return err
		}

		added := readyDocuments(k)
		if added%(16*round) < round {
			note("%d documents, %d chunks: %s", added, k.GetChunkCount(), costOfChildren())
		}

		err = inParallel(connections, round, func(i int) error {
			// Without its number, a repeated document would be a duplicate.
			n := added + i
			return a.addMarkdown(ctx, n, fmt.Sprintf("%s\nNo. %d\n", documents[n%len(documents)], n))
		})
		if err == nil {
			err = a.awaitReady(ctx, added+round)
		}
		if err != nil {
			return err
		}
	}
}

// addUsers puts each user into random teams, so that hardly any two see the same documents.
func (b *largeBench) addUsers(ctx context.Context) error {
	random := rand.New(rand.NewPCG(23, 2))
	members := make([][]string, teams)
	for user := range largeUsers {
		for _, team := range random.Perm(teams)[:1+user%maxTeams] {
			members[team] = append(members[team], fmt.Sprint("user:u", user))
		}
	}

	return b.server.setTeams(ctx, members)
}

// setTeams creates the group of each team, with the members at its position.
func (a api) setTeams(ctx context.Context, members [][]string) error {
	return inParallel(connections, len(members), func(i int) error {
		req := &granaryv1.SetGroupRequest{Group: fmt.Sprint("g", i), Members: members[i]}
		return a.call(ctx, "GroupService/SetGroup", req, nil)
	})
}

// restart measures a load, with all the background work that follows it.
func (b *largeBench) restart(ctx context.Context) error {
	s := b.server
	if err := s.restart(ctx); err != nil {
		return err
	}

	began := time.Now()
	if err := b.search(ctx, s.api, hybridMode); err != nil {
		return err
	}
	waited := time.Since(began)
	first, _ := s.cpu()

	if err := s.awaitIdle(ctx); err != nil {
		return err
	}
	all, _ := s.cpu()
	return b.row(ctx, "P23: start", "first hit after %.1f CPU s and %.1f s, idle after %.1f CPU s; %s resident",
		first.Seconds(), waited.Seconds(), all.Seconds(), s.resident())
}

// search sends the next query. A restricted user may get no hit for it.
func (b *largeBench) search(ctx context.Context, caller api, mode granaryv1.SearchMode) error {
	if len(b.queries) == 0 {
		return fmt.Errorf("%s has too little text for that many queries", b.docs)
	}
	req := &granaryv1.SearchRequest{
		KnowledgeBase: caller.kb,
		Query:         b.queries[0],
		Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode},
	}
	b.queries = b.queries[1:]

	var res granaryv1.SearchResponse
	err := caller.call(ctx, "SearchService/Search", req, &res)
	if err == nil && res.GetFallbackUsed() != "" && mode == hybridMode {
		note("A search fell back: %s", res.GetMessage())
	}
	return err
}

// measureSearches sends one search at a time. The callers take turns.
func (b *largeBench) measureSearches(
	ctx context.Context,
	name string,
	mode granaryv1.SearchMode,
	callers ...api,
) error {
	var load loadResult
	sent := 0
	sendAll := func() (err error) {
		load, err = underLoad(1, b.questions, b.server.cpu, func() error {
			sent++
			return b.search(ctx, callers[sent%len(callers)], mode)
		})
		return err
	}

	if b.limit.isSet() {
		memory, err := b.server.watchMemory(ctx, sendAll)
		if err != nil {
			return err
		}
		return b.row(ctx, "P25: "+name+", with limited index memory", "p50 %s, p99 %s, %s CPU; %s",
			ms(load.p50), ms(load.p99), ms(load.cpu), memory)
	}

	if err := sendAll(); err != nil {
		return err
	}
	return b.row(ctx, "P23: "+name, "p50 %s, p99 %s, %s CPU; %s resident",
		ms(load.p50), ms(load.p99), ms(load.cpu), b.server.resident())
}

func (b *largeBench) searchAsAdmin(ctx context.Context) error {
	admin := b.server.api
	return errors.Join(
		b.measureSearches(ctx, "the first hybrid searches", hybridMode, admin),
		b.measureSearches(ctx, "hybrid search", hybridMode, admin),
		b.measureSearches(ctx, "keyword search", keywordMode, admin),
	)
}

func (b *largeBench) searchAsUsers(ctx context.Context) (err error) {
	users := make([]api, largeUsers)
	for i := range users {
		if users[i], err = b.server.user(fmt.Sprint("u", i)); err != nil {
			return err
		}
	}
	return errors.Join(
		b.measureSearches(ctx, "the first hybrid searches of restricted users", hybridMode, users...),
		b.measureSearches(ctx, "hybrid search of restricted users", hybridMode, users...),
	)
}

func (b *largeBench) erase(ctx context.Context) error {
	s := b.server
	k, err := s.state(ctx)
	if err := errors.Join(err, s.awaitIdle(ctx)); err != nil {
		return err
	}

	for _, name := range []string{"the first erasure after a start", "a later erasure"} {
		// The document is random, because a reused store lacks those that earlier runs deleted.
		document := rand.IntN(readyDocuments(k))

		before := costOfChildren()
		if err := errors.Join(
			s.remove(ctx, document),
			ctxtime.Sleep(ctx, 3*time.Second),
			s.awaitIdle(ctx),
		); err != nil {
			return err
		}
		if err := b.row(ctx, "P17: "+name, "%s", costOfChildren().since(before)); err != nil {
			return err
		}
	}
	return nil
}
