package node_test

import (
	"fmt"
	"slices"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// From 4,096 documents on, the state is stored in parts.
func TestALargeKnowledgeBaseSurvivesReencryptionAndRestores_N5_O1(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	const documents = 4200
	for _, store := range []string{"", pg.Database(t)} {
		env, ctx := newBackupEnv(t), t.Context()
		s := env.start(store, func(c *node.Config) { c.Tier = "unlimited" })
		s.CreateKB(t, "farm")
		r := &granaryv1.BatchUpsertDocumentsRequest{Parent: "farm"}
		for n := range documents {
			r.Records = append(r.Records, &granaryv1.Record{
				DocumentId: fmt.Sprint("d", n),
				Text:       fmt.Sprint("Sack ", n%50),
				Metadata:   map[string]string{"n": fmt.Sprint(n)},
			})
			if len(r.Records) == 700 {
				env.must(s.Documents.BatchUpsertDocuments(ctx, r))
				s.Settle(t, fmt.Sprint("knowledgeBases/farm/documents/d", n))
				r.Records = nil
			}
		}
		expect := func(s *nodetest.Server, base string) {
			t.Helper()
			nodetest.Await(t, "all documents are ready", func() bool {
				return ok(s.KBs.GetKnowledgeBase(ctx, &granaryv1.GetKnowledgeBaseRequest{Name: base}))(t).GetKnowledgeBase().GetDocumentCounts()["READY"] == documents-1
			})
			hits := ok(
				s.Search.Search(
					ctx,
					&granaryv1.SearchRequest{
						KnowledgeBase: base,
						Query:         "sack",
						Filter:        `metadata.n = "4101" OR metadata.n = "4102"`,
					},
				),
			)(
				t,
			).GetHits()
			if len(hits) != 1 || hits[0].GetText() != "Sack 2" {
				t.Errorf("%s finds %v", base, hits)
			}
		}
		s.Restart()
		env.must(
			s.Documents.DeleteDocument(
				ctx,
				&granaryv1.DeleteDocumentRequest{Name: "knowledgeBases/farm/documents/d4101"},
			),
		)
		env.awaitReceipts(s.Clients, 1)
		expect(s, "farm")
		s.Restart()
		parts := ok(s.Store().SnapshotParts(ctx, storeapi.Identity{Kind: "kb", Tenant: "dev", ID: "farm"}))(t)
		parts = slices.DeleteFunc(parts, func(name string) bool { return kb.PartRevision(name) == 0 }) // the index
		if len(parts) != 9 {
			t.Errorf("the snapshot has the parts %v", parts)
		}
		env.must(s.Operator.Keys.ReencryptTenant(ctx, &granaryv1.ReencryptTenantRequest{Tenant: "dev"}))
		file, data := env.create(s), t.TempDir()
		env.run(nil, "restore", file, "--master-key-file", env.masterKey, "--data", data)
		expect(env.start(data), "farm")
		env.run(s, "restore", file, "--kb", "farm", "--as", "copy")
		expect(s, "copy")
	}
}
