package node_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/sealed/sealedtest"
)

// addMarked stores a marker in every way in which something can be described. It returns the documents and the file.
func addMarked(env *backupEnv, s *nodetest.Server, prefix, marker string) (documents []string, file string) {
	ctx := env.Context()
	spec := func(id, extension string) *granaryv1.DocumentSpec {
		return &granaryv1.DocumentSpec{
			KnowledgeBase: "people",
			DocumentId:    prefix + id,
			DisplayName:   marker + extension,
			Origin:        "file:///" + marker + extension,
			Metadata:      map[string]string{marker: marker},
		}
	}
	settle := func(id string) string { return s.Settle(env, "knowledgeBases/people/documents/"+id).GetName() }

	// Records, whose events share blocks with those of others.
	upsert := &granaryv1.BatchUpsertDocumentsRequest{Parent: "people", RequestId: prefix}
	for n := range 12 {
		record := &granaryv1.Record{DocumentId: fmt.Sprint(prefix, n), FieldsJson: `{"name": "Someone"}`}
		upsert.Records = append(upsert.Records, record)
	}
	upsert.Records[5].FieldsJson = fmt.Sprintf(`{"name": %q, "city": %[1]q}`, marker)
	env.must(s.Documents.BatchUpsertDocuments(ctx, upsert))
	documents = append(documents, settle(prefix+"5"))

	// A page with previous versions and more events than its history lists, and a file that fails.
	for version := range kb.MaxHistory/4 + 2 {
		page := fmt.Appendf(nil, "---\nauthor: %s\n---\n# %[1]s\n\nNote %d on %[1]s.", marker, version)
		env.must(s.Documents.BatchUploadDocuments(ctx, &granaryv1.BatchUploadDocumentsRequest{
			Parent:    "people",
			RequestId: fmt.Sprint(prefix, version),
			Uploads:   []*granaryv1.DocumentUpload{{Spec: spec("page", ".md"), Data: page}},
		}))
		settle(prefix + "page")
	}
	env.must(s.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
		Spec:   spec("broken", ".docx"),
		Source: &granaryv1.CreateDocumentRequest_Data{Data: []byte("PK\x03\x04" + marker)},
	}))
	documents = append(documents, settle(prefix+"page"), settle(prefix+"broken"))

	fileSpec := &granaryv1.FileSpec{DisplayName: marker + ".txt", RequestId: prefix}
	file = uploadFile(env.T, s.Clients, []byte(marker), fileSpec).GetName()
	fromFile, err := s.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "people", RequestId: prefix},
		Source: &granaryv1.CreateDocumentRequest_File{File: file},
	})
	env.must(nil, err)
	s.Settle(env, fromFile.GetDocument().GetName())
	return documents, file
}

// rowsWith decrypts all data of a tenant, and returns the kinds of rows that have a marker.
func rowsWith(env *backupEnv, s *nodetest.Server, tenant, marker string) string {
	plain, err := sealedtest.Plaintext(env.Context(), s.Store(), tenant)
	env.must(nil, err)
	maps.DeleteFunc(plain, func(_ string, data []byte) bool { return !bytes.Contains(data, []byte(marker)) })
	return strings.Join(slices.Sorted(maps.Keys(plain)), " ")
}

func TestTheMasterKeyRecoversNothingOfAnErasedDocument_M4_INV16(t *testing.T) {
	t.Parallel()
	layouts := map[string]func(*node.Doubles){
		"small": func(*node.Doubles) {},
		"large": func(d *node.Doubles) {
			d.LargeIndex, d.DocumentTable = 4, &kb.TableThresholds{PageRows: 16, Large: 3, PackAfter: 1}
		},
	}

	for name, layout := range layouts {
		t.Run(name+" embedded", func(t *testing.T) { checkRedaction(t, layout, func(*node.Config) {}) })
		t.Run(name+" postgres", func(t *testing.T) {
			checkRedaction(t, layout, func(c *node.Config) {
				c.Store = node.Secret(pg.Database(t))
				c.Cluster.Gossip, c.Cluster.Actors = nodetest.FreeAddr(t), nodetest.FreeAddr(t)
				c.Cluster.Lease = nodetest.Lease
			})
		})
	}
}

func checkRedaction(t *testing.T, layout func(*node.Doubles), store func(*node.Config)) {
	env, ctx := newBackupEnv(t), t.Context()
	s := nodetest.StartWithDoubles(t, layout, env.configure, store)
	env.must(s.KBs.CreateKnowledgeBase(ctx, &granaryv1.CreateKnowledgeBaseRequest{
		KnowledgeBaseId: "people",
		KeepVersions:    durationpb.New(24 * time.Hour),
	}))
	documents, file := addMarked(env, s, "a", "zqgone")
	addMarked(env, s, "b", "zqkept")
	env.must(s.Search.Search(ctx, &granaryv1.SearchRequest{KnowledgeBase: "people", Query: "note"}))
	env.must(s.Audit.GetCheckpoint(ctx, &granaryv1.GetCheckpointRequest{Refresh: true}))
	s.Restart() // stores the snapshot and the index
	if stored := rowsWith(env, s, "dev", "zqgone"); !strings.Contains(stored, "indexes") {
		t.Errorf("the marker is not in the index, only in: %s", stored)
	}

	for _, name := range documents {
		env.must(s.Documents.DeleteDocument(ctx, &granaryv1.DeleteDocumentRequest{Name: name}))
	}
	env.must(s.Files.DeleteFile(ctx, &granaryv1.DeleteFileRequest{Name: file}))
	env.awaitReceipts(s.Clients, len(documents)+2)

	if left := rowsWith(env, s, "dev", "zqgone"); left != "" {
		t.Errorf("after the receipts, the marker is in: %s", left)
	}
	kept := rowsWith(env, s, "dev", "zqkept")
	for kind := range strings.FieldsSeq("blobs chunks events files idempotency indexes snapshots") {
		if !strings.Contains(kept, kind) {
			t.Errorf("the other marker is not in %s, only in: %s", kind, kept)
		}
	}

	// A backup also has the columns that are not encrypted, and its restore folds the whole journal.
	backup := env.create(s)
	if bytes.Contains(must(t)(os.ReadFile(backup)), []byte("zqgone")) {
		t.Error("the marker is stored as plaintext")
	}
	env.run(s, "restore", backup, "--kb", "people", "--as", "copy")
	s.Restart()
	env.expectAuditVerifies(s.Clients)
	for _, base := range []string{"people", "copy"} {
		list, err := s.Documents.ListDocuments(ctx, &granaryv1.ListDocumentsRequest{Parent: base})
		if len(list.GetDocuments()) != 26 || !strings.Contains(list.String(), "zqkept") {
			t.Errorf("%s has %d documents: %v", base, len(list.GetDocuments()), err)
		}
	}
}

func TestWhatTheSixthReleaseErasedIsRedacted_M4_I5(t *testing.T) {
	t.Parallel()
	const fixtures = "../../granary/testdata/format6/"
	const backup, marker = fixtures + "granary.backup", "zqerased"

	for flag, store := range map[string]string{"--data": t.TempDir(), "--store": pg.EmptyDatabase(t)} {
		env := newBackupEnv(t)
		env.masterKey = env.writeFile(must(t)(os.ReadFile(fixtures + "master-key")))
		env.run(nil, "restore", backup, "--master-key-file", env.masterKey, flag, store)
		s := env.start(store)
		nodetest.Await(t, "the backfill ends", func() bool { return s.Logged("redacted earlier erasures") })

		// Someone has searched for the marker, and queries are no part of a document.
		forget := &granaryv1.DeleteUnansweredQuestionsRequest{KnowledgeBase: "customers", Queries: []string{marker}}
		env.must(env.admin(s, "acme").Quality.DeleteUnansweredQuestions(t.Context(), forget))

		// The backfill is over, so this restore has to redact its copy by itself.
		env.run(s, "restore", backup, "--tenant", "acme", "--kb", "customers", "--as", "copy")
		if left := rowsWith(env, s, "acme", marker); left != "" {
			t.Errorf("with %s, the erased record is in: %s", flag, left)
		}
		if kept := rowsWith(env, s, "acme", "town80"); !strings.Contains(kept, "events") {
			t.Errorf("with %s, another record is only in: %s", flag, kept)
		}
		env.expectAuditVerifies(env.admin(s, "acme"))
	}
}
