package node_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func fileUpload(name, text string) *granaryv1.DocumentUpload {
	return &granaryv1.DocumentUpload{
		Spec: &granaryv1.DocumentSpec{DocumentId: name, DisplayName: name, Origin: "file:///" + name},
		Data: []byte(text),
	}
}

// describeUploads has the reason, or else the id and version, of each result.
func describeUploads(response *granaryv1.BatchUploadDocumentsResponse) string {
	var parts []string
	for _, r := range response.GetResults() {
		d := r.GetDocument()
		switch {
		case r.GetError() != nil:
			parts = append(parts, r.GetError().GetReason())
		case r.GetDuplicate():
			parts = append(parts, "duplicate")
		default:
			parts = append(parts, fmt.Sprint(strings.TrimPrefix(d.GetName(), ticketPrefix), "@", d.GetVersion()))
		}
	}
	return strings.Join(parts, " ")
}

func TestEachUploadOfABatchHasItsOwnResult_P18(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	createKB(t, s, "tickets")

	invalid, foreign, twin, member := fileUpload(
		"a b",
		"x",
	), fileUpload(
		"f",
		"x",
	), fileUpload(
		"t",
		"one",
	), fileUpload(
		"m",
		"x",
	)
	foreign.Spec.KnowledgeBase = "other"
	twin.Spec.OnDuplicate = granaryv1.OnDuplicate_ON_DUPLICATE_FAIL
	member.Spec.Origin = "granary-archive://a.txt/m"
	request := &granaryv1.BatchUploadDocumentsRequest{
		Parent:    "tickets",
		RequestId: "first",
		Uploads: []*granaryv1.DocumentUpload{
			fileUpload("a.txt", "one"), invalid, {}, foreign, twin, member, fileUpload("b.txt", "two"),
		},
	}
	const want = "a.txt@1 REQUEST_INVALID REQUEST_INVALID REQUEST_INVALID DOCUMENT_DUPLICATE REQUEST_INVALID b.txt@1"
	if got := describeUploads(ok(s.Documents.BatchUploadDocuments(t.Context(), request))(t)); got != want {
		t.Errorf("the results are %s, want %s", got, want)
	}
	expectNoUnclaimedBlobs(t, s)
	if got := describeUploads(ok(s.Documents.BatchUploadDocuments(t.Context(), request))(t)); got != want {
		t.Errorf("the results of a retry are %s", got)
	}

	request.Uploads = []*granaryv1.DocumentUpload{fileUpload("a.txt", "one"), fileUpload("b.txt", "changed")}
	if _, err := s.Documents.BatchUploadDocuments(t.Context(), request); reason(t, err) != "IDEMPOTENCY_KEY_REUSED" {
		t.Errorf("another request with the same key: %v", err)
	}
	request.RequestId = ""
	if got := describeUploads(
		ok(s.Documents.BatchUploadDocuments(t.Context(), request))(t),
	); got != "duplicate b.txt@2" {
		t.Errorf("the results of a second batch are %s", got)
	}
}

// countingStore counts the writes of sources, chunks and events.
type countingStore struct {
	node.Store
	writes *atomic.Int64
}

func (s countingStore) CreateBlob(ctx context.Context, tenant string) (storeapi.BlobWriter, error) {
	s.writes.Add(1)
	return s.Store.CreateBlob(ctx, tenant)
}

func (s countingStore) PutChunks(ctx context.Context, f storeapi.Fence, a storeapi.Attempt, c []storeapi.Chunk) error {
	s.writes.Add(1)
	return s.Store.PutChunks(ctx, f, a, c)
}

func (s countingStore) Append(ctx context.Context, f storeapi.Fence, b storeapi.Batch) error {
	if len(b.ClaimBlobs) > 0 {
		s.writes.Add(1)
	}
	return s.Store.Append(ctx, f, b)
}

// A folder is uploaded, exported and imported, and backed up and restored, each with few writes.
func TestSmallDocumentsAreCopiedInBatches_P18_I3(t *testing.T) {
	t.Parallel()
	const files = 510 // more than one group of an import
	var writes atomic.Int64
	env := newBackupEnv(t)
	s := nodetest.StartWithDoubles(t, func(d *node.Doubles) {
		d.WrapStore = func(store node.Store) node.Store { return countingStore{store, &writes} }
	})
	createKB(t, s, "tickets")

	folder := t.TempDir()
	for i := range files {
		if err := os.WriteFile(
			filepath.Join(folder, fmt.Sprint(i, ".txt")),
			fmt.Appendf(nil, "Ticket %d.", i),
			0o600,
		); err != nil {
			t.Fatal(err)
		}
	}
	expectBatched := func(what, kb string) {
		t.Helper()
		list := &granaryv1.ListDocumentsRequest{Parent: kb, PageSize: 1000}
		documents := ok(s.Documents.ListDocuments(t.Context(), list))(t).GetDocuments()
		for _, d := range documents {
			if state := s.Settle(t, d.GetName()).GetState(); state != granaryv1.DocumentState_DOCUMENT_STATE_READY {
				t.Fatalf("%s: %s is %s", what, d.GetName(), state)
			}
		}
		if n := writes.Swap(0); len(documents) != files || n > files/4 {
			t.Errorf("%s: %d documents with %d writes", what, len(documents), n)
		}
	}

	ok(ok(client.New(s.URL, client.Token(s.Token)))(t).KB("tickets").Add(t.Context(), folder))(t)
	expectBatched("upload", "tickets")

	data := exportKB(t, s.Clients, "tickets", granaryv1.Compression_COMPRESSION_NONE)
	for range 2 { // the second one repeats the request
		if n := ok(importKB(t, s.Clients, "copy", "once", data))(t).GetDocuments(); n != files {
			t.Errorf("%d documents were imported", n)
		}
		expectBatched("import", "copy")
		expectNoUnclaimedBlobs(t, s)
	}

	env.run(s, "restore", env.create(s), "--kb", "tickets", "--as", "restored")
	expectBatched("restore", "restored")

	for _, kb := range []string{"copy", "restored"} {
		got, want := contentOf(
			t,
			exportKB(t, s.Clients, kb, granaryv1.Compression_COMPRESSION_NONE),
		), contentOf(
			t,
			data,
		)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s differs from the original", kb)
		}
	}
}
