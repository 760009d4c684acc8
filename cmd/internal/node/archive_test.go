package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/archive"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func exportKB(t *testing.T, c *nodetest.Clients, name string, how granaryv1.Compression) []byte {
	t.Helper()
	stream, err := c.Archives.ExportKnowledgeBase(
		t.Context(),
		&granaryv1.ExportKnowledgeBaseRequest{Name: name, Compression: how},
	)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = stream.Close() }()
	var b bytes.Buffer
	for {
		msg, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return b.Bytes()
		}
		if err != nil {
			t.Fatalf("export: %v", err)
		}
		b.Write(msg.GetData())
	}
}

func importKB(
	t *testing.T,
	c *nodetest.Clients,
	id, request string,
	data []byte,
) (*granaryv1.ImportKnowledgeBaseResponse, error) {
	t.Helper()
	stream, err := c.Archives.ImportKnowledgeBase(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	err = stream.Send(&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{
		Spec: &granaryv1.ImportSpec{KnowledgeBaseId: id, RequestId: request}}})
	for len(data) > 0 && err == nil {
		n := min(len(data), 1000)
		err = stream.Send(
			&granaryv1.ImportKnowledgeBaseRequest{Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: data[:n]}},
		)
		data = data[n:]
	}
	return stream.CloseAndReceive()
}

// content is an archive's content, without the fields that may differ after a round trip.
type content struct {
	kb      archive.KnowledgeBase
	docs    []archive.Document
	sources map[string]string
	said    []string
}

func (c *content) Header(h archive.Header) error {
	c.kb, c.sources = h.KnowledgeBase, make(map[string]string)
	c.kb.ID = ""
	return nil
}

func (c *content) Source(sha string, _ int64, r io.Reader) error {
	data, err := io.ReadAll(r)
	c.sources[sha] = string(data)
	return err
}

func (c *content) Document(d archive.Document) error {
	d.Version, d.CreateTime, d.UpdateTime, d.State = 0, time.Time{}, time.Time{}, ""
	c.docs = append(c.docs, d)
	return nil
}

func (c *content) Tables(t archive.Tables) error { return c.Feedback(t) }

func (c *content) TestQuestions(q archive.TestQuestions) error { return c.Feedback(q) }

func (c *content) Feedback(f archive.Feedback) error {
	c.said = append(c.said, string(f))
	return nil
}

func contentOf(t *testing.T, data []byte) *content {
	t.Helper()
	c := &content{}
	if _, err := archive.Read(
		bytes.NewReader(data),
		archive.Limits{Documents: 1000, SourceSize: 1 << 20, SourceBytes: 1 << 24},
		c,
	); err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(c.docs, func(a, b archive.Document) int { return strings.Compare(a.ID, b.ID) })
	return c
}

// describeAll sets an origin and typed metadata on each document.
func describeAll(t *testing.T, c *nodetest.Clients, name string) {
	t.Helper()
	list, err := c.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: name, PageSize: 100})
	if err != nil {
		t.Fatal(err)
	}
	for i, d := range list.GetDocuments() {
		d.Origin = fmt.Sprint("file:///notes/", i)
		d.TypedMetadata = map[string]*granaryv1.MetadataValue{
			"n":    {Value: &granaryv1.MetadataValue_Number{Number: float64(i)}},
			"due":  {Value: &granaryv1.MetadataValue_Time{Time: timestamppb.New(time.Unix(int64(i), 5))}},
			"a b":  {Value: &granaryv1.MetadataValue_Text{Text: "x"}},
			"done": {Value: &granaryv1.MetadataValue_Boolean{Boolean: i%2 == 0}},
		}
		if _, err := c.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{Document: d,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"typed_metadata", "origin"}}}); err != nil {
			t.Fatal(err)
		}
	}
}

// I3: an export, an import into another server and a second export yield the same content and search
// results.
func TestExportImportRoundTrip_I3(t *testing.T) {
	t.Parallel()
	from, to := nodetest.Start(t), nodetest.Start(t)
	_, err := from.KBs.CreateKnowledgeBase(t.Context(), &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "notes",
		DisplayName:     "Notes",
		Description:     "of all",
		Retention:       &granaryv1.Retention{MaxAge: durationpb.New(1000 * time.Hour)},
	})
	if err != nil {
		t.Fatal(err)
	}
	var document string
	for i := range 12 {
		name := fmt.Sprintf("d%02d.md", i)
		document = from.Settle(
			t,
			from.AddText(
				t,
				"notes",
				name,
				fmt.Sprintf("# Chapter %d\n\nThe keeper number %d of the lighthouse writes about storms.", i, i),
			).GetName(),
		).GetName()
	}
	describeAll(t, from.Clients, "notes")
	for _, f := range []*granaryv1.Feedback{{Rating: 4, Query: "storms", Comment: "more"}, {Kind: granaryv1.FeedbackKind_FEEDBACK_KIND_WRONG, Document: document}} {
		if _, err := from.Search.GiveFeedback(
			t.Context(),
			&granaryv1.GiveFeedbackRequest{KnowledgeBase: "notes", Feedback: f},
		); err != nil {
			t.Fatal(err)
		}
	}
	whole := exportKB(t, from.Clients, "notes", granaryv1.Compression_COMPRESSION_NONE)
	packed := exportKB(t, from.Clients, "notes", granaryv1.Compression_COMPRESSION_ZSTD)
	if len(packed) >= len(whole) || packed[0] != 0x28 {
		t.Errorf("compressed it has %d bytes of %d", len(packed), len(whole))
	}
	first, err := importKB(t, to.Clients, "copy", "request-1", packed)
	if err != nil || first.GetDocuments() != 12 {
		t.Fatalf("import: %v, %v", first, err)
	}
	again, err := importKB(t, to.Clients, "copy", "request-1", packed)
	if err != nil || again.GetKnowledgeBase().GetUid() != first.GetKnowledgeBase().GetUid() {
		t.Errorf("the same request again: %v, %v", again, err)
	}
	list, err := to.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: "copy", PageSize: 100})
	if err != nil || len(list.GetDocuments()) != 12 {
		t.Fatalf("%d documents, %v", len(list.GetDocuments()), err)
	}
	for i, d := range list.GetDocuments() {
		to.Settle(t, d.GetName())
		if d.GetOrigin() != fmt.Sprint("file:///notes/", i) || d.GetTypedMetadata()["n"].GetNumber() != float64(i) ||
			d.GetTypedMetadata()["due"].GetTime() == nil {
			t.Errorf("imported as %v", d)
		}
	}
	a, b := contentOf(t, whole), contentOf(t, exportKB(t, to.Clients, "copy", granaryv1.Compression_COMPRESSION_NONE))
	if !reflect.DeepEqual(a, b) || len(a.said) != 2 {
		t.Errorf("exported\n%+v, imported and exported again\n%+v", a, b)
	}
	for _, query := range []string{"keeper number 7", "storms at the lighthouse", "chapter 3"} {
		x, y := search(t, from, "notes", query), search(t, to, "copy", query)
		if a, b := hitNames(x), hitNames(y); len(a) == 0 || !slices.Equal(a, b) {
			t.Errorf("%q finds %v there and %v here", query, a, b)
		}
	}
}

// hitNames returns the names of the hits, best first.
func hitNames(r *granaryv1.SearchResponse) (out []string) {
	for _, h := range r.GetHits() {
		out = append(out, h.GetDisplayName())
	}
	return out
}

// I3: a failed import leaves nothing.
func TestFailedImportLeavesNothing_I3(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	s.Settle(t, s.AddText(t, "notes", "a.md", strings.Repeat("Some words about a lighthouse. ", 50)).GetName())
	data := exportKB(t, s.Clients, "notes", granaryv1.Compression_COMPRESSION_NONE)
	packed := exportKB(t, s.Clients, "notes", granaryv1.Compression_COMPRESSION_ZSTD)
	for name, bad := range map[string][]byte{
		"nothing":         nil,
		"cut off":         data[:len(data)/2],
		"cut off, packed": packed[:len(packed)/2],
		"other bytes":     bytes.Replace(data, []byte("lighthouse"), []byte("lightboats"), 1),
		"noise":           bytes.Repeat([]byte("noise"), 1000),
		"packed noise":    append([]byte{0x28, 0xb5, 0x2f, 0xfd}, bytes.Repeat([]byte("noise"), 1000)...),
	} {
		if _, err := importKB(t, s.Clients, "copy", "", bad); err == nil || reason(t, err) != "ARCHIVE_INVALID" {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := importKB(t, s.Clients, "notes", "", data); err == nil || reason(t, err) != "KNOWLEDGE_BASE_EXISTS" {
		t.Errorf("into one that is there: %v", err)
	}
	list, err := s.KBs.ListKnowledgeBases(t.Context(), &granaryv1.ListKnowledgeBasesRequest{})
	if err != nil || len(list.GetKnowledgeBases()) != 1 {
		t.Errorf("knowledge bases: %v, %v", list, err)
	}
}
