package answerer_test

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"image"
	"image/png"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/llm/llmtest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	manualName = "manual.md"
	manual     = "knowledgeBases/k/documents/" + manualName
	// tokensPerCall is what the fake LLM reports.
	tokensPerCall = 333
)

// illustrated returns Markdown with a figure for each width, by which the fake LLM recognizes its picture.
func illustrated(widths ...int) (text string) {
	for i, width := range widths {
		var data bytes.Buffer
		_ = png.Encode(&data, image.NewGray(image.Rect(0, 0, width, 200))) // a buffer cannot fail

		text += fmt.Sprintf(
			"## Part %c\n\nThe pump is wired as shown.\n\n![Wiring %[1]c](data:image/png;base64,%s)\n\n",
			'A'+i,
			base64.StdEncoding.EncodeToString(data.Bytes()),
		)
	}
	return text + "## End\n\nSwitch the mains off first.\n"
}

func asMarkdown(spec *v1.DocumentSpec) { spec.MediaType = "text/markdown" }

func isDescription(q llmtest.Request) bool {
	return strings.HasPrefix(q.Messages[0].Content, "You describe a picture")
}

// see is an LLM with vision.
func see(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
	switch {
	case isDescription(q):
		llmtest.Whole(w, fmt.Sprintf("A zebra of %d volts.", q.Images()[0].Bounds().Dx()))
	case q.Tools != nil:
		llmtest.Whole(w, "DONE")
	default:
		llmtest.Whole(w, "It has 301 volts [1].")
	}
}

// startDescribing returns a knowledge base whose figures are described.
func startDescribing(t *testing.T, config node.AnswersConfig) *testEnv {
	w := start(t, config, func(c *node.Config) { c.Fetch.AllowLoopback = true })
	w.llm.SetHandler(see)
	w.configureFigures(&v1.FiguresConfig{Describe: new(true)})
	return w
}

func (w *testEnv) configureFigures(figures *v1.FiguresConfig) {
	w.check(w.KBs.UpdateKnowledgeBase(w.t.Context(), &v1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &v1.KnowledgeBase{Name: "k", Config: &v1.Config{Figures: figures}},
		UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"config.figures"}},
	}))
}

func (w *testEnv) addManual(widths ...int) { w.add(manualName, illustrated(widths...), asMarkdown) }

// wantManual checks that the manual is ready, how many descriptions it has, and a part of its warning.
func (w *testEnv) wantManual(descriptions int, warning string) {
	w.t.Helper()
	d := w.Settle(w.t, manual)
	text, err := w.Documents.GetDocumentText(w.t.Context(), &v1.GetDocumentTextRequest{Name: manual})
	w.check(text, err)

	warnings := strings.Join(d.GetWarnings(), "\n")
	isWarningRight := strings.Contains(warnings, warning) && (warnings == "") == (warning == "")
	if d.GetState() != v1.DocumentState_DOCUMENT_STATE_READY || !isWarningRight {
		w.t.Errorf("the document is %v with %q, want the warning %q", d.GetState(), warnings, warning)
	}
	if got := strings.Count(text.GetText(), kb.DescriptionMark+"A zebra"); got != descriptions {
		w.t.Errorf("%d descriptions, want %d: %s", got, descriptions, text.GetText())
	}
}

func (w *testEnv) wantCalls(want int) {
	w.t.Helper()
	if got := len(w.llm.Requests()); got != want {
		w.t.Errorf("the LLM has had %d calls, want %d", got, want)
	}
}

func (w *testEnv) reindex() {
	w.check(w.KBs.RebuildKnowledgeBase(w.t.Context(), &v1.RebuildKnowledgeBaseRequest{Name: "k"}))
	nodetest.Await(w.t, "the reindex", func() bool {
		got, err := w.KBs.GetKnowledgeBase(w.t.Context(), &v1.GetKnowledgeBaseRequest{Name: "k"})
		w.check(got, err)
		return !slices.ContainsFunc(got.GetKnowledgeBase().GetGenerations(), func(g *v1.Generation) bool {
			return g.GetState() == v1.GenerationState_GENERATION_STATE_BUILDING
		})
	})
}

func (w *testEnv) limitTokens(perDay int64) {
	w.check(w.Operator.Admin.UpdateTenant(w.t.Context(), &v1.UpdateTenantRequest{
		Name:           "dev",
		LimitOverrides: &v1.TenantLimits{LlmTokensPerDay: perDay},
	}))
}

func TestK8_EachPictureIsDescribedOnce(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	w.addManual(301, 302, 301)
	w.wantManual(3, "")
	w.wantCalls(2)
	for _, q := range w.llm.Requests() {
		if !strings.Contains(q.Prompt(), "labels\nWiring") || !strings.Contains(q.Prompt(), "The pump is wired") {
			t.Errorf("the prompt lacks the caption or the context: %s", q.Prompt())
		}
	}

	found, err := w.Search.Search(t.Context(), &v1.SearchRequest{KnowledgeBase: "k", Query: "zebra 302"})
	w.check(found, err)
	hit := found.GetHits()[0]
	if got := hit.GetText()[hit.GetFigure().GetDescriptionStart():]; got != kb.DescriptionMark+"A zebra of 302 volts." {
		t.Errorf("the hit's description is %q", got)
	}

	w.Restart()
	w.reindex()
	w.wantManual(3, "")
	w.check(w.Documents.ReprocessDocument(t.Context(), &v1.ReprocessDocumentRequest{Name: manual}))
	w.wantManual(3, "")

	// Turning descriptions off removes them from the text, but they stay paid for.
	w.configureFigures(nil)
	w.reindex()
	w.wantManual(0, "")
	w.configureFigures(&v1.FiguresConfig{Describe: new(true)})
	w.reindex()
	w.wantManual(3, "")
	w.wantCalls(2)
}

func TestK8_DescriptionsAreOptInAndBounded(t *testing.T) {
	w := start(t, node.AnswersConfig{})
	w.llm.SetHandler(see)
	w.addManual(301, 302, 303)
	w.wantManual(0, "")

	w.configureFigures(&v1.FiguresConfig{Describe: new(true), MaxDescriptions: new(int32(2))})
	for range 2 {
		w.reindex()
		w.wantManual(2, "no description for 1 of 3 figures, because figures.max_descriptions is 2")
		w.wantCalls(2)
	}
}

func TestK8_AFailingLLMLeavesTheTextSearchableAndAReindexFillsTheGaps(t *testing.T) {
	for _, status := range []int{http.StatusBadRequest, http.StatusUnauthorized} {
		w := startDescribing(t, node.AnswersConfig{Concurrency: 4}) // one description at a time
		w.llm.SetHandler(func(out http.ResponseWriter, r *http.Request, q llmtest.Request) {
			if len(w.llm.Requests()) > 1 {
				llmtest.RejectImages(out, status)
				return
			}
			see(out, r, q)
		})

		const figures = 12
		var widths []int
		for i := range figures {
			widths = append(widths, 301+i)
		}
		w.addManual(widths...)
		w.wantManual(1, fmt.Sprint("11 of 12 figures, because the language model responded with status ", status))

		calls := len(w.llm.Requests())
		if calls > 1+3+4 { // the success, the rejections, and those in flight
			t.Errorf("%d calls of an LLM that responds with %d", calls, status)
		}

		w.llm.SetHandler(see)
		w.reindex()
		w.wantManual(figures, "")
		w.wantCalls(calls + figures - 1)
	}
}

func TestK8_ARestartRepeatsOnlyTheCallInFlight(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	w.llm.SetHandler(func(out http.ResponseWriter, r *http.Request, q llmtest.Request) {
		if q.Images()[0].Bounds().Dx() == 309 { // the first of the second batch
			w.llm.SetHandler(see)
			<-r.Context().Done()
			return
		}
		see(out, r, q)
	})

	w.check(w.Documents.CreateDocument(t.Context(), &v1.CreateDocumentRequest{
		Spec:   &v1.DocumentSpec{KnowledgeBase: "k", DocumentId: manualName, MediaType: "text/markdown"},
		Source: &v1.CreateDocumentRequest_Text{Text: illustrated(301, 302, 303, 304, 305, 306, 307, 308, 309)},
	}))
	nodetest.Await(t, "the last call", func() bool { return len(w.llm.Requests()) == 9 })

	w.Restart()
	w.wantManual(9, "")
	w.wantCalls(10)
}

func TestK8_DescriptionsAreChargedAndStayWithinTheTokenLimit(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	const limit = 1500
	w.limitTokens(limit)
	w.addManual(301, 302, 303, 304, 305, 306, 307, 308)

	calls := len(w.llm.Requests())
	if calls == 0 || calls*tokensPerCall > limit {
		t.Errorf("%d calls with a limit of %d tokens", calls, limit)
	}
	w.wantManual(calls, "too little is left of the daily limit of 1500 LLM tokens")

	w.limitTokens(int64(calls * tokensPerCall))
	if got := w.ask(w.Clients, &v1.AskRequest{Question: "pump"}); got.reason != "LLM_TOKEN_LIMIT" {
		t.Errorf("the descriptions were not charged: %s", got.all)
	}

	// A tenant's own LLM is outside the limit.
	own := llmtest.Start(t, "")
	own.SetHandler(see)
	w.connect(w.Clients, own)
	w.reindex()
	w.wantManual(8, "")
	w.wantCalls(calls)
	if got := len(own.Requests()); got != 8-calls {
		t.Errorf("the tenant's LLM has had %d calls, want %d", got, 8-calls)
	}
}

func TestK8_ADraftEstimatesDescriptionsWithoutCallingTheLLM(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	const draft = "knowledgeBases/k/drafts/d"
	w.check(w.Drafts.CreateDraft(t.Context(), &v1.CreateDraftRequest{Parent: "k", DraftId: "d"}))
	w.check(w.Drafts.AddDraftSource(t.Context(), &v1.AddDraftSourceRequest{
		Parent: draft,
		Spec:   &v1.DocumentSpec{KnowledgeBase: "k", DisplayName: manualName, MediaType: "text/markdown"},
		Source: &v1.AddDraftSourceRequest_Text{Text: illustrated(301, 302, 301, 303)},
	}))

	for _, c := range []struct {
		config *v1.FiguresConfig
		count  int64
	}{
		{nil, 0},
		{&v1.FiguresConfig{Describe: new(true)}, 3},
		{&v1.FiguresConfig{Describe: new(true), MaxDescriptions: new(int32(1))}, 1},
	} {
		w.configureFigures(c.config)
		var got *v1.EstimateDraftResponse
		nodetest.Await(t, "the estimate", func() bool {
			var err error
			got, err = w.Drafts.EstimateDraft(t.Context(), &v1.EstimateDraftRequest{Name: draft})
			w.check(got, err)
			return got.GetPendingCount() == 0
		})

		tokens := got.GetLlmInputTokens() + got.GetLlmOutputTokens()
		if int64(got.GetDescriptionCount()) != c.count || tokens < 1500*c.count || tokens > 2500*c.count {
			t.Errorf("%v: %d descriptions of %d tokens", c.config, got.GetDescriptionCount(), tokens)
		}
	}
	w.wantCalls(0)
}

func TestK8_EveryKindOfAnswerGetsOnlyTheCallersFigures(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{MaxImages: 2})
	w.addManual(301)
	w.add("secret.md", illustrated(400), asMarkdown, func(spec *v1.DocumentSpec) {
		spec.Access = &v1.AccessRule{Allow: []*v1.AllowList{{Principals: []string{"user:ada"}}}}
	})
	bob := w.scoped(&v1.TokenScope{User: "bob", Research: true})

	const question = "zebra volts"
	for name, c := range map[string]struct {
		ask    func()
		widths []int
	}{
		"admin": {func() { w.ask(w.Clients, &v1.AskRequest{Question: question}) }, []int{301, 400}},
		"token": {func() { w.ask(bob, &v1.AskRequest{Question: question}) }, []int{301}},
		"as user": {func() {
			w.ask(w.Clients, &v1.AskRequest{Question: question, AsUser: &v1.EndUser{User: "bob"}})
		}, []int{301}},
		"research": {func() { w.ask(bob, &v1.AskRequest{Question: question, Research: new(true)}) }, []int{301}},
		"document": {func() { w.ask(bob, &v1.AskRequest{Question: "Summarize " + manualName}) }, []int{301}},
		"chat completions": {func() {
			w.send(bob, http.MethodPost, "/v1/chat/completions",
				`{"model":"k","messages":[{"role":"user","content":"`+question+`"}]}`)
		}, []int{301}},
		"responses": {func() {
			w.send(bob, http.MethodPost, "/v1/responses", `{"model":"k","input":"`+question+`"}`)
		}, []int{301}},
	} {
		before := len(w.llm.Requests())
		c.ask()

		var widths []int
		for _, q := range w.llm.Requests()[before:] {
			for _, image := range q.Images() {
				widths = append(widths, image.Bounds().Dx())
			}
		}
		if slices.Sort(widths); !slices.Equal(widths, c.widths) {
			t.Errorf("%s: the LLM got the images %v, want %v", name, widths, c.widths)
		}
	}

	got := w.ask(bob, &v1.AskRequest{Question: question})
	if !slices.Equal(got.end.GetImageHits(), []int32{1}) || len(got.statements[0].GetUnsupportedFigures()) != 1 {
		t.Errorf("the image or the generated number is not reported: %s", got.all)
	}
}

func TestK8_ALineThatGrepCutsFromADescriptionKeepsItsMark(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	w.llm.Say(strings.Repeat("A long wire. ", 60) + "The fuse has 63 amperes.")
	w.addManual(301)

	w.script("It has 63 amperes [1].", [2]string{"grep", `{"pattern": "amperes"}`})
	got := w.ask(w.Clients, &v1.AskRequest{Question: "mains", Research: new(true)})
	if !strings.Contains(got.prompts, kb.DescriptionMark+"…") {
		t.Errorf("the excerpt is not marked: %s", got.prompts)
	}
}

func TestK8_TheTestOfATenantsLLMTriesAnImage(t *testing.T) {
	w := startDescribing(t, node.AnswersConfig{})
	for reply, fails := range map[string]bool{"Green [1].": false, "I cannot see it [1].": true} {
		llm := setLLMRequest(llmtest.Start(t, reply).URL, new(llmtest.Key))
		llm.Llm.MaxImages = 3
		w.check(w.LLMs.SetLlm(t.Context(), llm))

		got, err := w.LLMs.TestLlm(t.Context(), &v1.TestLlmRequest{})
		if err != nil || (got.GetImagesFailure() != nil) != fails {
			t.Errorf("%q: %v, %v", reply, got, err)
		}
	}
}
