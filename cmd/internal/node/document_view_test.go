package node_test

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// putVersion adds a version of a document to "notes", and returns the document's name.
func putVersion(t *testing.T, s *nodetest.Server, id, text string) string {
	t.Helper()
	r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: id},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
	})
	if err != nil {
		t.Fatal(err)
	}
	return s.Settle(t, r.GetDocument().GetName()).GetName()
}

func downloadVersion(t *testing.T, s *nodetest.Clients, name string, version int64) (string, error) {
	t.Helper()
	stream, err := s.Documents.DownloadDocument(
		t.Context(),
		&granaryv1.DownloadDocumentRequest{Name: name, Version: version},
	)
	if err != nil {
		return "", err
	}
	defer func() { _ = stream.Close() }()
	var data []byte
	for {
		msg, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return string(data), nil
		}
		if err != nil {
			return "", err
		}
		data = append(data, msg.GetData()...)
	}
}

func TestJ1_DocumentSourceIsDownloaded(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	putVersion(t, s, "a", "The first one.")
	source := "Of several" + strings.Repeat(" ", 3<<20) + "pieces."
	name := putVersion(t, s, "a", source)
	for _, version := range []int64{0, 2} {
		if got, err := downloadVersion(t, s.Clients, name, version); err != nil || got != source {
			t.Errorf("version %d: %d bytes of %d, %v", version, len(got), len(source), err)
		}
	}
	if _, err := downloadVersion(t, s.Clients, name, 1); reason(t, err) != apierror.ReasonDocumentState {
		t.Errorf("a version that was replaced: %v", err)
	}
}

func TestJ1_DocumentListsItsRecentEvents(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	history := func(name string) (told []string, truncated bool) {
		r, err := s.Events.ListDocumentEvents(t.Context(), &granaryv1.ListDocumentEventsRequest{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range r.GetEvents() {
			told = append(told, fmt.Sprint(e.GetVersion(), strings.TrimPrefix(e.GetType(), "document")))
		}
		return told, r.GetTruncated()
	}
	calm, busy := putVersion(t, s, "calm", "Before."), ""
	for i := range 17 {
		busy = putVersion(t, s, "busy", fmt.Sprint("Number ", i))
	}
	putVersion(t, s, "calm", "After.")
	s.Restart()
	want := strings.Fields("1.added 1.started 1.chunked 1.indexed 2.added 2.started 2.chunked 2.indexed")
	if got, truncated := history(calm); truncated || !slices.Equal(got, want) {
		t.Errorf("%v, truncated: %v", got, truncated)
	}
	if got, truncated := history(busy); !truncated || len(got) != kb.MaxHistory || got[len(got)-1] != "17.indexed" {
		t.Errorf("%v, truncated: %v", got, truncated)
	}
}

func TestJ1_ChunksAreListedFromAnyPosition(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	name := putVersion(t, s, "a", strings.Repeat("Die Tür öffnet um acht Uhr, und sie schließt um sechs.\n\n", 200))
	list := func(r *granaryv1.ListChunksRequest) []*granaryv1.Chunk {
		r.Parent, r.PageSize = name, 500
		out, err := s.Documents.ListChunks(t.Context(), r)
		if err != nil || out.GetTotalSize() < 4 {
			t.Fatal(out.GetTotalSize(), err)
		}
		return out.GetChunks()
	}
	all := list(&granaryv1.ListChunksRequest{})
	for i, c := range all {
		for r, first := range map[*granaryv1.ListChunksRequest]int{
			{From: &granaryv1.ListChunksRequest_FromOrdinal{FromOrdinal: int32(i)}}:     i,
			{From: &granaryv1.ListChunksRequest_FromOffset{FromOffset: c.GetEnd() - 1}}: i,
			{From: &granaryv1.ListChunksRequest_FromOffset{FromOffset: c.GetEnd()}}:     i + 1,
		} {
			if got := len(all) - len(list(r)); got != first {
				t.Errorf("%v begins with %d, want %d", r, got, first)
			}
		}
	}
}

func TestJ1_AnyPartOfALongTextIsRead(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	paragraph := strings.Repeat("The office opens at eight and closes at six. ", 12) + "Come in.\n\n"
	source := strings.TrimSpace(strings.Repeat(paragraph, 700))
	name, end := putVersion(t, s, "a", source), len(source)
	for offset, size := range map[int]int{0: 1 << 20, 7: 100, 50_001: 200_000, end - 30: 100, end + 5: 100} {
		got, err := s.Documents.GetDocumentText(t.Context(), &granaryv1.GetDocumentTextRequest{
			Name:     name,
			Offset:   int64(offset),
			MaxBytes: int32(size),
		})
		if err != nil || got.GetTotalBytes() != int64(end) ||
			got.GetText() != source[min(offset, end):min(offset+size, end)] {
			t.Errorf("%d bytes from %d: %d of %d, %v", size, offset, len(got.GetText()), got.GetTotalBytes(), err)
		}
	}
}
