package node_test

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/archive"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The document of these tests, and its imported copy.
const (
	sourceDoc = "knowledgeBases/notes/documents/d"
	copiedDoc = "knowledgeBases/copy/documents/d"
)

// startWithDocument starts a server and waits until it has processed sourceDoc.
func startWithDocument(t *testing.T, spec *granaryv1.DocumentSpec, data []byte) *nodetest.Server {
	t.Helper()
	s := nodetest.Start(t)
	s.CreateKB(t, "notes")
	spec.KnowledgeBase, spec.DocumentId = "notes", "d"
	if _, err := s.Documents.CreateDocument(
		t.Context(),
		&granaryv1.CreateDocumentRequest{Spec: spec, Source: &granaryv1.CreateDocumentRequest_Data{Data: data}},
	); err != nil {
		t.Fatal(err)
	}
	s.Settle(t, sourceDoc)
	return s
}

// importAndReprocess processes sourceDoc again in both ways, and returns the results.
func importAndReprocess(t *testing.T, s *nodetest.Server) []*granaryv1.Document {
	t.Helper()
	if _, err := importKB(
		t,
		s.Clients,
		"copy",
		"",
		exportKB(t, s.Clients, "notes", granaryv1.Compression_COMPRESSION_NONE),
	); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Documents.ReprocessDocument(
		t.Context(),
		&granaryv1.ReprocessDocumentRequest{Name: sourceDoc},
	); err != nil {
		t.Fatal(err)
	}
	return []*granaryv1.Document{s.Settle(t, copiedDoc), s.Settle(t, sourceDoc)}
}

func TestAMemberKeepsItsOwnSettingsWhenItsArchiveIsProcessedAgain_K4_I3(t *testing.T) {
	t.Parallel()
	late, soon := timestamppb.New(time.Now().Add(2*time.Hour)), timestamppb.New(time.Now().Add(time.Hour))
	s := startWithDocument(t, &granaryv1.DocumentSpec{
		Access:       inlineRule(nil, []string{"group:staff"}),
		DocumentTime: late,
		Expiration:   &granaryv1.DocumentSpec_ExpireTime{ExpireTime: late},
	}, zipped("pay.txt", "Salaries."))
	documentAt := func(kb string, i int) *granaryv1.Document {
		list, err := s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: kb})
		if err != nil || len(list.GetDocuments()) != 2 {
			t.Fatalf("%v, %v", list, err)
		}
		return list.GetDocuments()[i]
	}
	updated, err := s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
		Document: &granaryv1.Document{
			Name:         documentAt("notes", 1).GetName(),
			Access:       inlineRule(nil, []string{"group:board"}),
			ExpireTime:   soon,
			DocumentTime: soon,
		},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"access", "expire_time", "document_time"}}})
	if err != nil {
		t.Fatal(err)
	}
	importAndReprocess(t, s)
	want := updated.GetDocument()
	for _, d := range []*granaryv1.Document{documentAt("notes", 1), documentAt("copy", 0)} { // an import adds members first
		if !proto.Equal(d.GetAccess(), want.GetAccess()) || !proto.Equal(d.GetExpireTime(), want.GetExpireTime()) ||
			!proto.Equal(d.GetDocumentTime(), want.GetDocumentTime()) {
			t.Errorf("the member is %v, want %v", d, want)
		}
	}
}

func TestADocumentsChunkingSurvivesALowerMaximum_I3(t *testing.T) {
	t.Parallel()
	s := startWithDocument(
		t,
		&granaryv1.DocumentSpec{Chunking: &granaryv1.ChunkingConfig{TargetWords: proto.Int32(140)}},
		[]byte("Oil the wheel."),
	)
	if _, err := s.KBs.UpdateKnowledgeBase(t.Context(), &granaryv1.UpdateKnowledgeBaseRequest{
		KnowledgeBase: &granaryv1.KnowledgeBase{
			Name:   "notes",
			Config: &granaryv1.Config{Chunking: &granaryv1.ChunkingConfig{MaxWords: proto.Int32(130)}},
		},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"config.chunking"}}}); err != nil {
		t.Fatal(err)
	}
	for _, d := range importAndReprocess(t, s) {
		if d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Errorf("not ready: %v", d)
		}
	}
}

func TestAnImportSkipsADocumentThatExpiresMeanwhile_I3(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	stream, err := s.Archives.ImportKnowledgeBase(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	w, err := archive.NewWriter(&b, archive.Header{KnowledgeBase: archive.KnowledgeBase{ID: "notes"}})
	if err != nil {
		t.Fatal(err)
	}
	flush := func() error {
		return stream.Send(
			&granaryv1.ImportKnowledgeBaseRequest{
				Part: &granaryv1.ImportKnowledgeBaseRequest_Data{Data: b.Next(b.Len())},
			},
		)
	}
	d := archive.Document{
		ID:         "d",
		SHA256:     fmt.Sprintf("%x", sha256.Sum256([]byte("x"))),
		Size:       1,
		ExpireTime: time.Now().Add(200 * time.Millisecond),
	}
	err = stream.Send(
		&granaryv1.ImportKnowledgeBaseRequest{
			Part: &granaryv1.ImportKnowledgeBaseRequest_Spec{Spec: &granaryv1.ImportSpec{KnowledgeBaseId: "copy"}},
		},
	)
	err = errors.Join(
		err,
		w.Source(d.SHA256, d.Size, strings.NewReader("x")),
		w.Documents([]archive.Document{d}),
		flush(),
	)
	time.Sleep(time.Until(d.ExpireTime))
	if err := errors.Join(err, w.Close(0), flush()); err != nil {
		t.Fatal(err)
	}
	if r, err := stream.CloseAndReceive(); err != nil || r.GetDocuments() != 0 || r.GetExpiredDocuments() != 1 {
		t.Errorf("the import returned %v, %v", r, err)
	}
	awaitUnclaimedBlobs(t, "after the import", s.Data)
}

func TestADocumentKeepsItsFormatWhenItIsParsedAgain_N1_I3(t *testing.T) {
	t.Parallel()
	s := startWithDocument(t, &granaryv1.DocumentSpec{DisplayName: "stock.csv"}, []byte("item,price\nlamp,3\n"))
	reindex := func(when string) {
		if _, err := s.KBs.RebuildKnowledgeBase(
			t.Context(),
			&granaryv1.RebuildKnowledgeBaseRequest{Name: "notes"},
		); err != nil {
			t.Fatal(err)
		}
		nodetest.Await(t, "the reindex", func() bool {
			r, err := s.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "notes"})
			return err == nil &&
				r.GetKnowledgeBase().GetGenerations()[1].GetState() == granaryv1.GenerationState_GENERATION_STATE_FORMER
		})
		r, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: "notes", Query: "lamp"})
		if err != nil || len(r.GetHits()) != 1 || r.GetHits()[0].GetMediaType() != "text/csv" {
			t.Errorf("reindexed %s: %v, %v", when, r.GetHits(), err)
		}
	}
	if _, err := s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
		Document:   &granaryv1.Document{Name: sourceDoc, DisplayName: "Stock 1.2"},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name"}},
	}); err != nil {
		t.Fatal(err)
	}
	reindex("after a rename")
	for _, d := range importAndReprocess(t, s) {
		if d.GetMediaType() != "text/csv" {
			t.Errorf("%s has the type %s", d.GetName(), d.GetMediaType())
		}
	}
	if _, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Source: &granaryv1.CreateDocumentRequest_Text{Text: "PK\x03\x04"},
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: "d", MediaType: "application/zip"},
	}); err != nil {
		t.Fatal(err)
	}
	s.Settle(t, sourceDoc)
	reindex("after a failed version of another type")
}

func TestARestoredVersionKeepsItsFormat_N3(t *testing.T) {
	t.Parallel()

	update := func(t *testing.T, s *nodetest.Server, d *granaryv1.Document, path string) {
		d.Name = sourceDoc
		ok(s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{
			Document:   d,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{path}},
		}))(t)
	}
	replace := func(t *testing.T, s *nodetest.Server, name, text string) {
		ok(s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Source: &granaryv1.CreateDocumentRequest_Text{Text: text},
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "notes", DocumentId: "d", DisplayName: name},
		}))(t)
		s.Settle(t, sourceDoc)
	}

	for name, loseExtension := range map[string]func(*testing.T, *nodetest.Server){
		"renamed": func(t *testing.T, s *nodetest.Server) {
			update(t, s, &granaryv1.Document{DisplayName: "Stock"}, "display_name")
		},
		"edited after a failed version": func(t *testing.T, s *nodetest.Server) {
			replace(t, s, "stock.zip", "PK\x03\x04")
			update(t, s, &granaryv1.Document{Metadata: map[string]string{"team": "sales"}}, "metadata")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startWithDocument(t, &granaryv1.DocumentSpec{DisplayName: "stock.csv"}, []byte("item,price\nlamp,3\n"))
			ok(s.KBs.UpdateKnowledgeBase(t.Context(), &granaryv1.UpdateKnowledgeBaseRequest{
				KnowledgeBase: &granaryv1.KnowledgeBase{Name: "notes", KeepVersions: durationpb.New(time.Hour)},
				UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"keep_versions"}},
			}))(t)
			loseExtension(t, s)
			before := ok(s.KBs.GetKnowledgeBase(t.Context(), &granaryv1.GetKnowledgeBaseRequest{Name: "notes"}))(t)
			replace(t, s, "stock.txt", "Sold out.")

			// The second restore finds nothing to do.
			restore := &granaryv1.RestoreKnowledgeBaseRequest{
				Name:     "notes",
				Revision: before.GetKnowledgeBase().GetRevision(),
			}
			for _, want := range []int64{1, 0} {
				done := ok(s.KBs.RestoreKnowledgeBase(t.Context(), restore))(t)
				if done.GetCounts()["RESTORED"] != want {
					t.Errorf("want %d restored: %v", want, done)
				}
				if d := s.Settle(t, sourceDoc); d.GetMediaType() != "text/csv" {
					t.Errorf("%s has the type %s", d.GetDisplayName(), d.GetMediaType())
				}
			}
		})
	}
}
