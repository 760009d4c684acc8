package actors_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/actors/ingest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/pipeline"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// pdfReader takes each source for a PDF. Its new version corrects a digit, fails on one file, and has no OCR.
type pdfReader struct {
	ingest.Parser
	isNew bool
}

func (p pdfReader) Parse(ctx context.Context, r ingest.ParseRequest) (*pipeline.Parsed, error) {
	data, _ := io.ReadAll(r.Body)
	text := string(data)
	if p.isNew && strings.Contains(text, "broken") {
		return nil, &pipeline.Error{Stage: "parse", Reason: "MALFORMED"}
	}
	if p.isNew {
		text = strings.NewReplacer("1111", "7777", " scanned", "").Replace(text)
	}

	r.Body = strings.NewReader(text)
	out, err := p.Parser.Parse(ctx, r)
	if err == nil && r.Name != "plain.txt" {
		out.MediaType, out.LacksOCR = "application/pdf", p.isNew
	}
	return out, err
}

// withUpgradedKB runs a test on a knowledge base that was filled before the versions of readers were recorded.
func withUpgradedKB(t *testing.T, test func(*testing.T, *client)) {
	t.Parallel()
	oldReader := func(p ingest.Parser) ingest.Parser { return pdfReader{Parser: p} }
	withEnv(t, envOptions{format: kb.FormatSeventh, parser: oldReader}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		for _, text := range []string{"plain text", "same words", "digits 1111", "broken file", "lease scanned"} {
			id := strings.Fields(text)[0]
			c.mustAdd(id, text)
			c.ready(id)
		}
		c.wantReaders(0, 0, 0)

		env.opts.format = 0
		env.opts.parser = func(p ingest.Parser) ingest.Parser { return pdfReader{Parser: p, isNew: true} }
		env.restart()
		c.wantReaders(4, 0, 0)
		test(t, c)
	})
}

func (c *client) wantReaders(outdated, reprocessing, changed int64) {
	c.t.Helper()
	synctest.Wait()
	base, err := c.describe()
	r := base.GetReaders()
	got := [3]int64{r.GetOutdatedCount(), r.GetReprocessingCount(), r.GetChangedCount()}
	if want := [3]int64{outdated, reprocessing, changed}; err != nil || got != want {
		c.t.Fatalf("outdated, reprocessing and changed are %v, want %v: %v", got, want, err)
	}
}

func (c *client) rereadAll() {
	c.t.Helper()
	const action = granaryv1.DocumentAction_DOCUMENT_ACTION_REPROCESS_OUTDATED
	c.mustChangeMany(&batchChange{Filter: &granaryv1.DocumentFilter{}, Action: action}, 4, 1)
}

func (c *client) wantTexts(texts ...string) {
	c.t.Helper()
	for _, text := range texts {
		res, err := c.search(text)
		if !slices.ContainsFunc(res.GetHits(), func(h *granaryv1.Hit) bool { return h.GetText() == text }) {
			c.t.Errorf("%q is not found: %v, %v", text, res, err)
		}
	}
}

func TestRereadsSurviveACrashAndNeverLoseText_K10(t *testing.T) {
	withUpgradedKB(t, func(t *testing.T, c *client) {
		c.env.faults.hold("Parse", func(o op) bool { return strings.Contains(o.text, "digits") })
		c.rereadAll()
		synctest.Wait()
		c.env.crash()

		for id, reason := range map[string]string{"same": "", "digits": "", "broken": "MALFORMED", "lease": "OCR_REQUIRED"} {
			if d := c.ready(id); d.GetReaderError().GetReason() != reason || d.GetUnchanged() == (id == "digits") {
				t.Errorf("%s is %v", id, d)
			}
		}
		if n := c.env.faults.count("passages"); n != 1 {
			t.Errorf("%d chunks were embedded", n)
		}

		c.env.restart()
		c.wantReaders(2, 0, 1)
		c.wantTexts("same words", "digits 7777", "broken file", "lease scanned")
	})
}

func TestACancelledRereadLeavesItsDocumentReady_K10(t *testing.T) {
	withUpgradedKB(t, func(t *testing.T, c *client) {
		c.env.faults.hold("Passages", func(op) bool { return true })
		c.rereadAll()
		c.wantReaders(2, 1, 0)

		c.addAllReady("urgent")
		c.mustChangeMany(&batchChange{
			Filter: &granaryv1.DocumentFilter{ReaderState: granaryv1.ReaderState_READER_STATE_REPROCESSING},
			Action: granaryv1.DocumentAction_DOCUMENT_ACTION_CANCEL,
		}, 1, 0)

		c.ready("digits")
		c.wantReaders(3, 0, 0)
		c.wantTexts("digits 1111")

		time.Sleep(time.Minute)
		base, _ := c.describe()
		if rows := c.env.countChunkRows(base.GetUid()); int64(rows) != base.GetChunkCount() {
			t.Errorf("%d chunks are stored, and %d in use", rows, base.GetChunkCount())
		}
	})
}

func TestAReindexWithoutOCRKeepsTheTextOfScans_K10(t *testing.T) {
	withUpgradedKB(t, func(t *testing.T, c *client) {
		rebuild := &nodev1.KnowledgeBaseCall_Rebuild{Rebuild: &granaryv1.RebuildKnowledgeBaseRequest{Rechunk: true}}
		if _, err := c.call(&nodev1.KnowledgeBaseCall{Operation: rebuild}); err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Minute)
		c.wantReaders(2, 0, 0)
		c.wantTexts("digits 7777", "lease scanned")
	})
}

func TestHiddenOutdatedDocumentsAreNotCounted_K10_INV17(t *testing.T) {
	withUpgradedKB(t, func(t *testing.T, c *client) {
		onlyAnn := []*granaryv1.AllowList{{Principals: []string{"user:ann"}}}
		hide := &granaryv1.UpdateDocumentRequest{
			Document:   &granaryv1.Document{Name: "digits", Access: &granaryv1.AccessRule{Allow: onlyAnn}},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access"}},
		}
		update := &nodev1.KnowledgeBaseCall_UpdateDocument{UpdateDocument: hide}
		if _, err := c.call(&nodev1.KnowledgeBaseCall{Operation: update}); err != nil {
			t.Fatal(err)
		}

		asVisitor := func(m *nodev1.KnowledgeBaseCall) *nodev1.KnowledgeBaseReply {
			m.Header = &nodev1.Header{Tenant: tenant, Internal: true, AsUser: &nodev1.Reader{}}
			reply, err := c.call(m)
			if err != nil {
				t.Fatal(err)
			}
			return reply
		}

		get := &nodev1.KnowledgeBaseCall_Get{Get: &granaryv1.GetKnowledgeBaseRequest{}}
		status := asVisitor(&nodev1.KnowledgeBaseCall{Operation: get}).GetKnowledgeBase().GetReaders()
		list := &nodev1.KnowledgeBaseCall_ListDocuments{ListDocuments: &granaryv1.ListDocumentsRequest{
			ReaderState: granaryv1.ReaderState_READER_STATE_OUTDATED,
			Count:       true,
		}}
		page := asVisitor(&nodev1.KnowledgeBaseCall{Operation: list}).GetDocuments()

		cost := page.GetReprocessingCost()
		if status.GetOutdatedCount() != 3 || len(page.GetDocuments()) != 3 || cost.GetDocumentCount() != 3 {
			t.Errorf("a visitor gets %v and %v", status, page)
		}
	})
}
