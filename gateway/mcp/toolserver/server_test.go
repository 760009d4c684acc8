package toolserver

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"connectrpc.com/connect/v2"
	"connectrpc.com/connect/v2/connectproto"
	"github.com/modelcontextprotocol/go-sdk/mcp"
	"go.uber.org/goleak"
	"google.golang.org/genproto/googleapis/rpc/errdetails"

	"granary.dev/granary/gateway/tools"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fakeAPI serves the data that a test has set.
type fakeAPI struct {
	granaryv1connect.KnowledgeBaseServiceClient
	granaryv1connect.DocumentServiceClient
	granaryv1connect.SearchServiceClient

	bases   int
	text    string // of every document
	links   []*v1.Link
	version int64
	hits    []*v1.Hit
	asked   []*v1.SearchRequest
}

func (w *fakeAPI) ListKnowledgeBases(
	_ context.Context,
	r *v1.ListKnowledgeBasesRequest,
) (*v1.ListKnowledgeBasesResponse, error) {
	out := &v1.ListKnowledgeBasesResponse{}
	for i := range min(w.bases, int(r.GetPageSize())) {
		out.KnowledgeBases = append(out.KnowledgeBases, &v1.KnowledgeBase{Name: fmt.Sprintf("knowledgeBases/k%d", i)})
	}
	if w.bases > int(r.GetPageSize()) {
		out.NextPageToken = "next"
	}
	return out, nil
}

func (w *fakeAPI) GetKnowledgeBase(
	_ context.Context,
	r *v1.GetKnowledgeBaseRequest,
) (*v1.GetKnowledgeBaseResponse, error) {
	return &v1.GetKnowledgeBaseResponse{
		KnowledgeBase: &v1.KnowledgeBase{
			Name:        r.GetName(),
			DisplayName: "A name",
			Description: strings.Repeat("About. ", 500),
		},
	}, nil
}

func (w *fakeAPI) GetDocument(_ context.Context, r *v1.GetDocumentRequest) (*v1.GetDocumentResponse, error) {
	return &v1.GetDocumentResponse{
		Document: &v1.Document{
			Name:        r.GetName(),
			DisplayName: "long.md",
			Metadata:    map[string]string{"team": strings.Repeat("x", 1000)},
		},
	}, nil
}

func (w *fakeAPI) GetDocumentText(
	_ context.Context,
	r *v1.GetDocumentTextRequest,
) (*v1.GetDocumentTextResponse, error) {
	from := min(int(r.GetOffset()), len(w.text))
	return &v1.GetDocumentTextResponse{
		Text:       w.text[from:min(len(w.text), from+int(r.GetMaxBytes()))],
		Offset:     r.GetOffset(),
		TotalBytes: int64(len(w.text)),
		Version:    w.version,
	}, nil
}

func (w *fakeAPI) ListChunks(context.Context, *v1.ListChunksRequest) (*v1.ListChunksResponse, error) {
	whole := &v1.Chunk{Text: w.text, End: int64(len(w.text)), Links: w.links}
	return &v1.ListChunksResponse{Chunks: []*v1.Chunk{whole}, Version: w.version}, nil
}

func (w *fakeAPI) Search(_ context.Context, r *v1.SearchRequest) (*v1.SearchResponse, error) {
	switch r.GetQuery() {
	case "panic":
		panic("no secret here")
	case "neddle":
		return &v1.SearchResponse{
			Hits:        w.hits,
			Corrections: []*v1.Correction{{Original: "neddle", Corrected: "needle"}},
		}, nil
	case "around":
		return &v1.SearchResponse{Hits: w.hits[:1], Context: w.hits[:min(len(w.hits), int(r.GetContextBytes()))]}, nil
	case "volcanoes":
		return &v1.SearchResponse{Hits: w.hits, Doubtful: true}, nil
	case `"too common"`:
		return &v1.SearchResponse{Hits: w.hits, PhraseCheckTruncated: true}, nil
	case "busy":
		err := connect.NewError(connect.CodeResourceExhausted, "the limit is reached")
		detail, e := connectproto.NewErrorDetail(&errdetails.ErrorInfo{Reason: "API_CALL_LIMIT"})
		if e != nil {
			return nil, e
		}
		return nil, err.WithDetail(detail)
	}
	if w.asked != nil { // searches of several knowledge bases are concurrent
		w.asked = append(w.asked, r)
	}
	return &v1.SearchResponse{Hits: w.hits}, nil
}

// call calls a tool as a client does.
func (w *fakeAPI) call(t *testing.T, one, tool string, args map[string]any) *mcp.CallToolResult {
	t.Helper()
	server := New(
		Config{Tools: tools.Set{KnowledgeBases: w, Documents: w, Texts: w, Images: w, Searches: w}},
		one != "",
	)
	ctx := tools.Within(t.Context(), tools.Scope{KnowledgeBase: one, Server: "https://kb.example.com"})
	here, there := mcp.NewInMemoryTransports()
	s, err := server.Connect(ctx, here, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(ctx, there, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = c.Close(), s.Wait() }()
	out, err := c.CallTool(ctx, &mcp.CallToolParams{Name: tool, Arguments: args})
	if err != nil {
		t.Fatalf("%s: %v", tool, err)
	}
	if len(out.Content) != 1 && tool != tools.Query {
		t.Fatalf("%s answers with %d parts", tool, len(out.Content))
	}
	return out
}

func read(out *mcp.CallToolResult) string { return out.Content[0].(*mcp.TextContent).Text }

func hit(document string, text string) *v1.Hit {
	return &v1.Hit{
		Document:    "knowledgeBases/k0/documents/" + document,
		DisplayName: document,
		Version:     3,
		Text:        text,
		Start:       10,
		End:         int64(10 + len(text)),
		Score:       0.5,
	}
}

// L1: no result exceeds its tool's limit, and a truncated one says how to continue.
func TestResultsAreCappedAndSayHowToContinue_L1(t *testing.T) {
	w := &fakeAPI{bases: 40, version: 3}
	for i := range 60 {
		w.text += strings.Repeat("All work and no play. ", 100) + fmt.Sprintf("Line %d.\n", i)
	}
	for i := range 100 {
		w.hits = append(w.hits, hit(fmt.Sprintf("d%02d", i), strings.Repeat("A needle in straw, again and again.\n",
			100)))
	}
	for _, c := range []struct {
		tool string
		args map[string]any
		most int
		next string
	}{
		{"search", map[string]any{"query": "needle"}, 25_000, "Only the first 16 knowledge bases were searched."},
		{"fetch", map[string]any{"id": "k0/long.md@3"}, 42_000, "To continue, fetch k0/long.md@3#40000."},
		{"query", map[string]any{"query": "needle", "knowledge_base": "k0", "max_chars": 8000}, 8200, "more passages were omitted"},
		{"query", map[string]any{"query": "needle", "knowledge_base": "k0", "max_chars": 1000}, 1200, "Passage truncated"},
		{"read", map[string]any{"id": "k0/long.md@3"}, 12_200, "next_offset: 12000"},
		{"read", map[string]any{"id": "k0/long.md@3", "max_chars": 1_000_000}, 40_200, "next_offset: 40000"},
		{"grep", map[string]any{"pattern": "NEEDLE", "knowledge_base": "k0"}, 10_000, "9950 more lines match; next_offset: 50"},
		{"list_knowledge_bases", nil, 8000, "page_token next"},
	} {
		out := w.call(t, "", c.tool, c.args)
		if n := utf8.RuneCountInString(read(out)); out.IsError || n > c.most || n < c.most/4 ||
			!strings.Contains(read(out), c.next) {
			t.Errorf("%s %v: %d characters, ending in %q", c.tool, c.args, n, read(out)[max(0, len(read(out))-300):])
		}
	}
}

func TestQueryJoinsAContextAndKeepsItsHitWithinTheLimit_L9(t *testing.T) {
	w := &fakeAPI{}
	for i, word := range []string{"first ", "second ", "needle "} {
		h := hit("steps.md", strings.Repeat(word, 40))
		h.Chunk, h.Supplementary = int32(i), i < 2
		w.hits = append(w.hits, h)
	}

	args := map[string]any{"query": "around", "context": true}
	whole := read(w.call(t, "k0", "query", args))
	if strings.Count(whole, "id: ") != 1 || !strings.Contains(whole, "second") {
		t.Errorf("the context is %s", whole)
	}

	args["max_chars"] = 500
	if got := read(w.call(t, "k0", "query", args)); len(got) > 500 || strings.Count(got, "needle") != 40 {
		t.Errorf("the short context is %s", got)
	}
}

func TestSearchToolsReportCorrectionsOnce_K3(t *testing.T) {
	w := &fakeAPI{bases: 2, hits: []*v1.Hit{hit("d", "A needle.")}}
	for tool, args := range map[string]map[string]any{"search": {"query": "neddle"}, "query": {"query": "neddle", "knowledge_base": "k0"}} {
		if got := strings.ReplaceAll(read(w.call(t, "", tool, args)), `\`, ""); !strings.Contains(got,
			`Corrected "neddle" to "needle". `) {
			t.Errorf("%s answered %q", tool, got)
		}
	}
}

func TestSearchToolsReportLowConfidence_L1(t *testing.T) {
	w := &fakeAPI{bases: 1, hits: []*v1.Hit{hit("d", "A needle.")}}
	for _, tool := range []string{"search", "query"} {
		for query, wantsWarning := range map[string]bool{"volcanoes": true, "needle": false} {
			got := read(w.call(t, "k0", tool, map[string]any{"query": query}))
			if strings.Contains(got, "Low confidence") != wantsWarning {
				t.Errorf("%s answered %q with %q", tool, query, got)
			}
		}
	}
}

func TestReadListsTheLinksOfItsPart_L1(t *testing.T) {
	w := &fakeAPI{text: "one two six", links: []*v1.Link{
		{Text: "one", Url: "https://a.example/1"},
		{Text: "two", Url: "https://a.example/2", Start: 4},
		{Text: "six", Url: "https://a.example/6", Start: 8},
	}}

	got := read(w.call(t, "k0", "read", map[string]any{"id": "long.md", "offset": 4, "max_chars": 3}))
	if !strings.HasSuffix(got, `"two": https://a.example/2`) || strings.Count(got, "a.example") != 1 {
		t.Errorf("read returned %q", got)
	}
}

// L1: following the continuations returns the whole text exactly once.
func TestALongTextIsReadToItsEnd_L1(t *testing.T) {
	w := &fakeAPI{version: 3, text: strings.Repeat("All work and no play.\n", 5000)}
	var got strings.Builder
	for offset := 0; ; {
		head, text, _ := strings.Cut(
			read(w.call(t, "k0", "read", map[string]any{"id": "long.md", "offset": offset, "max_chars": 30_000})),
			"\n\n",
		)
		got.WriteString(text)
		if _, next, ok := strings.Cut(head, "next_offset: "); !ok {
			break
		} else if _, err := fmt.Sscan(next, &offset); err != nil {
			t.Fatal(err)
		}
	}
	if got.String() != w.text {
		t.Errorf("read %d bytes of %d", got.Len(), len(w.text))
	}
	// A passage late in the text is returned with its context.
	var doc struct {
		Text, URL, Title, ID string
		Metadata             map[string]string
	}
	if err := json.Unmarshal(
		[]byte(read(w.call(t, "k0", "fetch", map[string]any{"id": "k0/long.md@2#60000"}))),
		&doc,
	); err != nil {
		t.Fatal(err)
	}
	if !strings.HasPrefix(doc.Text, "All work") ||
		!strings.Contains(doc.Text, "For the preceding text, fetch k0/long.md@3#") ||
		!strings.Contains(doc.Text, "this is version 3, not 2") ||
		len(doc.Metadata["team"]) > 400 {
		t.Errorf("%.100q … %q", doc.Text, doc.Text[len(doc.Text)-400:])
	}
}

func TestUnknownArgumentsAreReportedAndNullOnesIgnored_L1(t *testing.T) {
	w := &fakeAPI{bases: 1, version: 1}
	want := read(w.call(t, "k0", "query", map[string]any{"query": "x"}))
	out := w.call(t, "k0", "query", map[string]any{
		"query":          "x",
		"toolCallId":     "call_1",
		"filter":         nil,
		"top_n":          nil,
		"knowledge_base": nil,
	})
	warning, got, _ := strings.Cut(read(out), "\n")
	if out.IsError || got != want || !strings.Contains(warning, "ignored: toolCallId. query takes context, ") {
		t.Errorf("got %q, want a warning and %q", read(out), want)
	}

	var found struct{ Message string }
	out = w.call(t, "k0", "search", map[string]any{"query": "x", "limit": 3})
	if err := json.Unmarshal(
		[]byte(read(out)),
		&found,
	); err != nil ||
		!strings.Contains(found.Message, "ignored: limit") {
		t.Errorf("search answered %q", read(out))
	}
}

// L1: an error that a model can fix is a tool result that says how.
func TestMistakesAreAnswered_L1(t *testing.T) {
	w := &fakeAPI{bases: 2, version: 1}
	for _, c := range []struct {
		one, tool string
		args      map[string]any
		says      string
	}{
		{"", "query", map[string]any{"query": "x"}, "knowledge_base is required. Choose one of: k0, k1."},
		{"", "query", nil, "query"},
		{"", "query", map[string]any{"query": "x", "knowledge_base": "k0", "filters": "y"}, "filters"},
		{"", "query", map[string]any{"query": "busy", "knowledge_base": "k0"}, "The limit is reached."},
		{"", "search", map[string]any{"query": "busy"}, "The limit is reached."},
		{"", "read", map[string]any{"id": "what is this?"}, "is not a valid id"},
		{"", "read", map[string]any{"id": "k0/x@one"}, "is not a valid id"},
		{"", "read", map[string]any{"id": "k0/x", "offset": -1}, "must not be negative"},
		{"", "grep", map[string]any{"pattern": " ", "knowledge_base": "k0"}, "empty"},
		{"k0", "read", map[string]any{"id": "k1/x"}, "a different knowledge base"},
		{"k0", "query", map[string]any{"query": "x", "knowledge_base": "k1"}, "knowledge_base"},
	} {
		out := w.call(t, c.one, c.tool, c.args)
		if !out.IsError || !strings.Contains(read(out), c.says) {
			t.Errorf("%s %v: error %v, %q", c.tool, c.args, out.IsError, read(out))
		}
	}
	server := New(Config{Tools: tools.Set{Searches: w, KnowledgeBases: w}}, true)
	here, there := mcp.NewInMemoryTransports()
	ctx := tools.Within(t.Context(), tools.Scope{KnowledgeBase: "k0"})
	s, err := server.Connect(ctx, here, nil)
	if err != nil {
		t.Fatal(err)
	}
	c, err := mcp.NewClient(&mcp.Implementation{Name: "test", Version: "1"}, nil).Connect(ctx, there, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = c.Close(), s.Wait() }()
	if _, err := c.CallTool(
		ctx,
		&mcp.CallToolParams{Name: "query", Arguments: map[string]any{"query": "panic"}},
	); err == nil ||
		strings.Contains(err.Error(), "secret") {
		t.Errorf("a tool that panics answers %v", err)
	}
}

// Chunks share sentences, and later parts of a table repeat its header.
func TestGrepShowsEachLineOnceAndInItsPlace(t *testing.T) {
	table := hit("t.csv", "id,error\n7,ERR_42 again\n")
	table.Start, table.End = 100, 115
	w := &fakeAPI{
		hits:  []*v1.Hit{table, hit("a.md", "one\nERR_42 is this\n"), hit("a.md", "one\nERR_42 is this\n")},
		asked: []*v1.SearchRequest{},
	}
	got := read(w.call(t, "k0", "grep", map[string]any{"pattern": "err_42", "path": `runbooks/*"x`}))
	if want := "a.md\nk0/a.md@3#14: ERR_42 is this\n\nt.csv\nk0/t.csv@3#100: 7,ERR_42 again"; !strings.HasSuffix(
		got,
		"\n\n"+want,
	) ||
		!strings.Contains(got, ": 2. Documents with a mention: 2.\n- a.md: 1, id: k0/a.md@3\n") {
		t.Errorf("%s\n--- want ---\n%s", got, want)
	}
	if r := w.asked[0]; r.GetQuery() != `"err_42"` ||
		r.GetFilter() != `(name : "*runbooks/*" OR document : "*runbooks/*") AND (name : "*\"x*" OR document : "*\"x*")` {
		t.Errorf("asked for %s, %s", r.GetQuery(), r.GetFilter())
	}
}

func TestGrepLiftsTheLimitPerDocument_L1(t *testing.T) {
	w := &fakeAPI{asked: []*v1.SearchRequest{}}
	w.call(t, "k0", "grep", map[string]any{"pattern": "needle"})
	if r := w.asked[0].GetRetrieval(); r.MaxPerDocument == nil || r.GetMaxPerDocument() != 0 {
		t.Errorf("searched with %v", r)
	}
}

func TestGrepShowsARepeatedHeaderOnce_L1(t *testing.T) {
	later := hit("t.csv", "id,error\n7,disk error\n")
	later.Start, later.End = 100, 113
	w := &fakeAPI{hits: []*v1.Hit{later, hit("t.csv", "id,error\n1,none\n")}}
	got := read(w.call(t, "k0", "grep", map[string]any{"pattern": "error"}))
	if !strings.HasSuffix(got, "\n\nt.csv\nk0/t.csv@3#10: id,error\nk0/t.csv@3#100: 7,disk error") {
		t.Error(got)
	}
}

func TestGrepIgnoresCaseInTurkishAndGreek_L1(t *testing.T) {
	for pattern, text := range map[string]string{"ofis": "İzmir Ofis", "kapı": "KAPI", "οδος": "ΟΔΟΣ", "far": strings.Repeat("İ", 500) + " FAR"} {
		w := &fakeAPI{hits: []*v1.Hit{hit("a.md", text)}}
		if got := read(
			w.call(t, "k0", "grep", map[string]any{"pattern": pattern}),
		); !strings.HasSuffix(
			got,
			text[len(text)-4:],
		) {
			t.Errorf("%s: %s", pattern, got)
		}
	}
}

func TestACountThatReachedALimitIsCalledAMinimum_L6(t *testing.T) {
	for pattern, hits := range map[string]int{"too common": 1, "common": 500} {
		w := &fakeAPI{}
		for i := range hits {
			w.hits = append(w.hits, hit(fmt.Sprint("d", i), "It is too common."))
		}

		for tool, args := range map[string]map[string]any{
			"grep":           {"pattern": pattern},
			"list_documents": {"words": `"` + pattern + `"`},
		} {
			if got := read(w.call(t, "k0", tool, args)); !strings.Contains(got, fmt.Sprintf(": at least %d.", hits)) {
				t.Errorf("%s for %q: %.200s", tool, pattern, got)
			}
		}
	}
}
