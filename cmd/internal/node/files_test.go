package node_test

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// uploadFile streams a file. The spec comes last, as some clients send it.
func uploadFile(t *testing.T, c *nodetest.Clients, data []byte, spec *granaryv1.FileSpec) *granaryv1.File {
	t.Helper()
	stream, err := c.Files.UploadFile(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for rest := data; len(rest) > 0 && err == nil; {
		n := min(len(rest), 1<<20)
		err = stream.Send(&granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Data{Data: rest[:n]}})
		rest = rest[n:]
	}
	err = errors.Join(
		err,
		stream.Send(&granaryv1.UploadFileRequest{Part: &granaryv1.UploadFileRequest_Spec{Spec: spec}}),
	)
	r, last := stream.CloseAndReceive()
	if err = errors.Join(err, last); err != nil {
		t.Fatal(err)
	}
	return r.GetFile()
}

func downloadFile(t *testing.T, c *nodetest.Clients, name string) (*granaryv1.File, []byte, error) {
	t.Helper()
	stream, err := c.Files.DownloadFile(t.Context(), &granaryv1.DownloadFileRequest{Name: name})
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = stream.Close() }()
	var f *granaryv1.File
	var data []byte
	for {
		msg, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return f, data, nil
		}
		if err != nil {
			return nil, nil, err
		}
		if msg.GetFile() != nil {
			f = msg.GetFile()
		}
		data = append(data, msg.GetData()...)
	}
}

// L1: the file API behind OpenAI's files and vector stores, end to end.
func TestL1_AFileServesAllKnowledgeBasesOfItsTenant(t *testing.T) {
	s := nodetest.Start(t)
	// 2.8 MB
	long := []byte(strings.Repeat("Oats are sown in spring, and cut when the silo on the hill is empty.\n\n", 40_000))
	f := uploadFile(t, s.Clients, []byte(rotation), &granaryv1.FileSpec{DisplayName: "keys.md", Purpose: "assistants"})
	var tokens []string
	for _, part := range [][]byte{long[:1<<20], long[1<<20 : 2<<20], long[2<<20:]} {
		stream, err := s.Files.UploadPart(t.Context())
		if err == nil {
			err = stream.Send(&granaryv1.UploadPartRequest{Data: part})
		}
		if err != nil {
			t.Fatal(err)
		}
		r, err := stream.CloseAndReceive()
		if err != nil || r.GetSizeBytes() != int64(len(part)) {
			t.Fatal(r, err)
		}
		tokens = append(tokens, r.GetUploadToken())
	}
	whole, err := s.Files.CreateFile(t.Context(), &granaryv1.CreateFileRequest{
		Spec:         &granaryv1.FileSpec{DisplayName: "oats.txt"},
		UploadTokens: tokens,
	})
	if err != nil {
		t.Fatal(err)
	}
	got, data, err := downloadFile(t, s.Clients, whole.GetFile().GetName())
	if err != nil || got.GetDisplayName() != "oats.txt" || !bytes.Equal(data, long) {
		t.Fatalf("%v with %d bytes, %v", got, len(data), err)
	}
	list := func(r *granaryv1.ListFilesRequest) (names []string) {
		t.Helper()
		for {
			page, err := s.Files.ListFiles(t.Context(), r)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range page.GetFiles() {
				names = append(names, f.GetDisplayName())
			}
			if r.PageToken = page.GetNextPageToken(); r.GetPageToken() == "" {
				return names
			}
		}
	}
	newest := granaryv1.ListOrder_LIST_ORDER_NEWEST_FIRST
	for want, r := range map[string]*granaryv1.ListFilesRequest{
		"keys.md oats.txt": {PageSize: 1},
		"oats.txt keys.md": {PageSize: 1, Order: newest},
		"keys.md":          {Purpose: "assistants"},
		"oats.txt":         {After: f.GetName()},
		"":                 {After: f.GetName(), Order: newest},
	} {
		if got := strings.Join(list(r), " "); got != want {
			t.Errorf("%v: %q, want %q", r, got, want)
		}
	}
	for _, id := range []string{"one", "two"} {
		s.CreateKB(t, id)
		r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec:   &granaryv1.DocumentSpec{KnowledgeBase: id},
			Source: &granaryv1.CreateDocumentRequest_File{File: f.GetName()},
		})
		if err != nil ||
			!strings.HasSuffix(
				f.GetName(),
				r.GetDocument().GetName()[strings.LastIndexByte(r.GetDocument().GetName(), '/'):],
			) {
			t.Fatal(r, err)
		}
		if d := s.Settle(t, r.GetDocument().GetName()); d.GetState() != granaryv1.DocumentState_DOCUMENT_STATE_READY {
			t.Fatal(d)
		}
	}
	hits := func(id string) int {
		t.Helper()
		r, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{KnowledgeBase: id, Query: "signing key"})
		if err != nil {
			t.Fatal(err)
		}
		return len(r.GetHits())
	}
	if hits("one") == 0 || hits("two") == 0 {
		t.Error("the file is not found")
	}
	usage, err := s.Tenants.GetUsage(t.Context(), &granaryv1.GetUsageRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, q := range usage.GetUsage().GetQuotas() {
		if want := int64(len(rotation) + len(long)); q.GetMetric() == "storage_bytes" && q.GetUsed() != want {
			t.Errorf("%d bytes are used, want %d", q.GetUsed(), want)
		}
	}
	if _, err := s.Files.DeleteFile(t.Context(), &granaryv1.DeleteFileRequest{Name: f.GetName()}); err != nil {
		t.Fatal(err)
	}
	if hits("one")+hits("two") != 0 {
		t.Error("what was made of a deleted file is found")
	}
	if _, _, err := downloadFile(t, s.Clients, f.GetName()); err == nil {
		t.Error("a deleted file was read")
	}
}
