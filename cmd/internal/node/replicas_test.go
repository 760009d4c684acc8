package node_test

import (
	"path"
	"slices"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestRevocationsAndSettingsHoldOnAReplicaAtOnce_A11_M10_INV17_INV18(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), nodetest.StartCluster(t, pg.Database(t), 2)
	owner, other := c.Nodes[0], c.Nodes[1]
	ok(owner.Operator.Cluster.RelocateTenant(ctx, &v1.RelocateTenantRequest{Tenant: "dev", Node: owner.Name}))(t)

	const kb = "handbook"
	ok(owner.KBs.CreateKnowledgeBase(ctx, &v1.CreateKnowledgeBaseRequest{KnowledgeBaseId: kb, ReplicaCount: 1}))(t)
	allow := func(user string) {
		ok(
			owner.Rules.SetAccessRule(ctx, &v1.SetAccessRuleRequest{KnowledgeBase: kb, Rule: namedRule("staff", user)}),
		)(
			t,
		)
	}
	allow("user:ada")

	name := func(id string) string { return "knowledgeBases/" + kb + "/documents/" + id }
	add := func(spec *v1.DocumentSpec) {
		spec.KnowledgeBase, spec.Metadata = kb, map[string]string{"team": "red"}
		text := &v1.CreateDocumentRequest_Text{Text: "The salary of the " + spec.GetDocumentId() + " role."}
		ok(owner.Documents.CreateDocument(ctx, &v1.CreateDocumentRequest{Spec: spec, Source: text}))(t)
		owner.Settle(t, name(spec.GetDocumentId()))
	}
	for id, rule := range map[string]*v1.AccessRule{"deleted": nil, "moved": nil, "open": nil, "ruled": {Id: "staff"}} {
		add(&v1.DocumentSpec{DocumentId: id, Access: rule})

		// L10: a verified answer comes and goes with its source.
		verification := &v1.Verification{Sources: []*v1.VerifiedSource{{Document: id}}}
		add(&v1.DocumentSpec{DocumentId: id + "-answer", MediaType: "text/plain", Verification: verification})
	}

	scope := &v1.TokenScope{
		KnowledgeBases: []string{kb},
		User:           "ada",
		Filter:         `metadata.team = "red"`,
		CallsPerMinute: 1e6,
	}
	token := ok(owner.Access.CreateScopedToken(ctx, &v1.CreateScopedTokenRequest{Scope: scope}))(t).GetToken()
	ada := nodetest.Dial(t, other.URL, token)

	// On a busy machine the owner may answer. Every response must be right, and one must be the replica's.
	searches := 0
	wantOnReplica := func(sources ...string) {
		t.Helper()
		var ids []string
		for _, id := range sources {
			ids = append(ids, id, id+"-answer")
		}

		answered := func() float64 { return other.Metrics(t).Sum("granary_replica_searches_total", "outcome", "answered") }
		before := answered()
		nodetest.Await(t, "a search on the replica", func() bool {
			res := ok(ada.Search.Search(ctx, &v1.SearchRequest{KnowledgeBase: kb, Query: "salary"}))(t)
			searches++

			var found []string
			for _, h := range res.GetHits() {
				found = append(found, path.Base(h.GetDocument()))
			}
			if slices.Sort(found); !slices.Equal(found, ids) {
				t.Fatalf("found %v, want %v", found, ids)
			}
			return answered() > before
		})
	}
	wantOnReplica("deleted", "moved", "open", "ruled")

	allow("user:bob")
	wantOnReplica("deleted", "moved", "open")

	ok(owner.Documents.UpdateDocument(ctx, &v1.UpdateDocumentRequest{
		Document:   &v1.Document{Name: name("moved"), Metadata: map[string]string{"team": "blue"}},
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"metadata"}},
	}))(t)
	wantOnReplica("deleted", "open")

	ok(owner.Documents.DeleteDocument(ctx, &v1.DeleteDocumentRequest{Name: name("deleted")}))(t)
	wantOnReplica("open")

	for _, user := range []string{"user:bob", "user:ada"} {
		change := &v1.SetFolderAccessRequest_Access{Access: namedRule("", user)}
		ok(
			owner.Rules.SetFolderAccess(
				ctx,
				&v1.SetFolderAccessRequest{KnowledgeBase: kb, Folder: "/", Change: change},
			),
		)(
			t,
		)
		if user == "user:bob" {
			wantOnReplica()
		}
	}
	wantOnReplica("open")

	strict := &v1.Config{Retrieval: &v1.RetrievalConfig{MinScore: new(1.0)}}
	ok(owner.Tenants.UpdateTenantConfig(ctx, &v1.UpdateTenantConfigRequest{DefaultConfig: strict}))(t)
	wantOnReplica()

	nodetest.Await(t, "an audit record of each search", func() bool {
		return len(countAuditRecords(t, owner.Audit, "granary.v1.SearchService/Search")) == searches
	})
	nodetest.Await(t, "the replica on the map and in the metrics", func() bool {
		nodes := ok(other.Operator.Cluster.GetClusterMap(ctx, &v1.GetClusterMapRequest{}))(t).GetNodes()
		sets := nodes[0].GetResources().GetReplicaSets()
		return len(sets) == 1 && sets[0].GetReplicas()[0].GetSearchCount() > 0 &&
			owner.Metrics(t).Sum("granary_replicas", "state", "serving") == 1
	})
}
