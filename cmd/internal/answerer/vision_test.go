package answerer_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/parse/parsetest"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestK9_TheLLMReadsHardPagesOnceAndWithinItsLimits(t *testing.T) {
	if testsize.Race {
		t.Skip("with the race detector, compiling the PDF module exceeds a parser's memory limit")
	}
	const name = "knowledgeBases/k/documents/scan"

	w := start(t, node.AnswersConfig{}, func(c *node.Config) { c.OCR.Provider = "none" })
	w.llm.SetHandler(func(out http.ResponseWriter, _ *http.Request, _ llmtest.Request) {
		llmtest.Whole(out, "Barley keeps.")
	})

	// want checks the text of each page, and parts of the warnings.
	want := func(pages string, warnings ...string) {
		t.Helper()
		got := strings.Join(w.Settle(t, name).GetWarnings(), "\n")
		for _, warning := range warnings {
			if !strings.Contains(got, warning) {
				t.Errorf("the warnings lack %q: %s", warning, got)
			}
		}

		chunks, err := w.Documents.ListChunks(t.Context(), &v1.ListChunksRequest{Parent: name})
		w.check(chunks, err)
		var text string
		for _, c := range chunks.GetChunks() {
			text += fmt.Sprintf("[%d %s]", c.GetPage(), c.GetText())
		}
		if text != pages {
			t.Errorf("the pages are %s, want %s", text, pages)
		}
	}
	reprocess := func(pages v1.VisionPages, limit int32) {
		t.Helper()
		config := &v1.Config{Vision: &v1.VisionConfig{Pages: &pages, MaxPages: &limit}}
		w.check(w.KBs.UpdateKnowledgeBase(t.Context(), &v1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: &v1.KnowledgeBase{Name: "k", Config: config},
			UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"config.vision"}},
		}))

		changed, err := w.Documents.BatchChangeDocuments(t.Context(), &v1.BatchChangeDocumentsRequest{
			Parent: "k",
			Filter: &v1.DocumentFilter{WithWarnings: true},
			Action: v1.DocumentAction_DOCUMENT_ACTION_REPROCESS,
		})
		if err != nil || changed.GetChangedCount() != 1 {
			t.Fatalf("reprocessing the documents with warnings: %v, %v", changed, err)
		}
	}

	scan := parsetest.DrawPicture(parsetest.Scan(400, 500), 0, 0, 612, 792)
	file := parsetest.MakePDF("", nil, "BT /F1 12 Tf 72 600 Td (Typed.) Tj ET", scan, scan)
	w.add("plain", "This has no warning.")
	w.add("scan", string(file), func(spec *v1.DocumentSpec) { spec.MediaType = "application/pdf" })
	want("[1 Typed.]", "only images on pages 2-3")

	w.limitTokens(100)
	reprocess(v1.VisionPages_VISION_PAGES_HARD, 9)
	want("[1 Typed.]", "only images on pages 2-3", "daily limit of 100")
	w.wantCalls(0)

	w.limitTokens(100_000)
	reprocess(v1.VisionPages_VISION_PAGES_HARD, 1)
	want("[1 Typed.][2 Barley keeps.]", "only images on page 3", "max_pages is 1", "page 2 could not be checked")
	w.wantCalls(1)

	reprocess(v1.VisionPages_VISION_PAGES_ALL, 9)
	want("[1 Typed.][2 Barley keeps.][3 Barley keeps.]", "page 1 is missing, because the reply lacked")
	w.wantCalls(3)
}
