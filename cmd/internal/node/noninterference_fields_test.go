package node_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/node"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// One tenant's records have hidden fields in every role: title, date, link, id, text and number. The other has
// the same history without them.
func TestHiddenFieldsChangeNoAnswerOfAnyRoute_L7_INV17(t *testing.T) {
	t.Parallel()
	onBothVectorStores(t, testHiddenFieldsChangeNoAnswerOfAnyRoute)
}

func testHiddenFieldsChangeNoAnswerOfAnyRoute(t *testing.T, vectors func(*node.Config)) {
	stalled := stalledServer(t)
	m := newMatrix(t, vectors, func(c *node.Config) {
		c.Fetch.Ports = append(c.Fetch.Ports, stalled.Listener.Addr().(*net.TCPAddr).AddrPort().Port())
	})

	newWorld := func(tenant string, withHidden bool) *tenantEnv {
		env := &tenantEnv{matrix: *m, tenant: tenant, withHidden: withHidden}
		env.admin = m.admin(tenant)
		env.buildRecords(stalled.URL)
		return env
	}
	pair := &tenantPair{T: t, with: newWorld("acme", true), without: newWorld("emca", false)}
	pair.tried = make(map[string]bool)
	pair.checkAdminSeesHiddenFields()

	for _, role := range []string{scopedRole, publicRole} {
		tokens := map[*tenantEnv]string{
			pair.with:    pair.with.credential(role),
			pair.without: pair.without.credential(role),
		}
		pair.credential = func(env *tenantEnv) string { return tokens[env] }

		pair.everyMethod(role, true)
		pair.everyRoute(role, true)
		pair.compareAll(role, true, fieldVariants)
	}

	if want := 2 * len(fieldVariants(pair.with)); pair.succeeded < want {
		t.Errorf("only %d of %d requests succeeded, want at least %d", pair.succeeded, len(pair.tried), want)
	}
}

// buildRecords indexes records with all their fields, and then hides some. The record "pending" keeps its first
// version, because the next one never arrives.
func (env *tenantEnv) buildRecords(stalled string) {
	ctx, random := env.Context(), rand.New(rand.NewPCG(1, 31))
	env.admin.CreateKB(env.T, env.kb)

	var records []*granaryv1.Record
	for i, id := range []string{"doc0", "doc1", "doc2", "doc3", "doc4", "pending"} {
		hidden, cost := "", ""
		if env.withHidden {
			hidden = fmt.Sprintf(`"title": "%[1]s budget", "date": "2021-0%[2]d-01", "url": "https://%[1]s.example/", `+
				`"sku": "%[1]s-%[2]d", "Cost": %[2]d, "notes": {"text": %[3]q}, `,
				secretWord, 9-i, strings.Repeat("budget "+secretWord+" ", 10*i+1))
			cost = fmt.Sprintf(`, "cost": "%s"`, secretWord)
		}

		records = append(records, &granaryv1.Record{
			DocumentId: id,
			FieldsJson: fmt.Sprintf(`{%s"name": "Plan %d", "price": %d, "body": %q, "parts": [{"size": "large"%s}]}`,
				hidden, i, i%3, randomText(random, 1+4*i, ""), cost),
		})
	}

	// Hidden keys also cover the metadata of other documents.
	text := &granaryv1.Record{DocumentId: "text", Text: randomText(random, 40, ""), Metadata: map[string]string{}}
	if env.withHidden {
		text.Metadata["notes"] = secretWord + " budget"
	}

	upsert := &granaryv1.BatchUpsertDocumentsRequest{Parent: env.kb, Batch: "none", Records: append(records, text)}
	results := ok(env.admin.Documents.BatchUpsertDocuments(ctx, upsert))(env.T).GetResults()
	expectResults(env.T, results, strings.TrimSpace(strings.Repeat("CREATED ", len(results))))
	awaitIdle(env.T, env.admin, env.kb)

	ok(env.admin.Documents.CreateDocument(ctx, &granaryv1.CreateDocumentRequest{
		Source: &granaryv1.CreateDocumentRequest_Url{Url: stalled},
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: env.kb, DocumentId: "pending"},
	}))(env.T)

	setFields(env.T, env.admin, env.kb, "", "title, date, url, sku, cost, notes, parts.cost")
	await(func() bool { return recordStatus(env.T, env.admin, env.kb).GetWithheldCount() == 1 })
	for _, r := range records[:len(records)-1] {
		env.admin.Settle(env.T, env.name()+"/documents/"+r.GetDocumentId())
	}
}

// checkAdminSeesHiddenFields shows that the requests reach the hidden fields. It also puts them into the caches.
func (pair *tenantPair) checkAdminSeesHiddenFields() {
	env, revealing := pair.with, 0
	for range 3 {
		for _, r := range fieldVariants(env) {
			if search, isSearch := r.(*granaryv1.SearchRequest); isSearch {
				found := ok(env.admin.Search.Search(env.Context(), search))(env.T)
				revealing += strings.Count(found.String(), `"notes"`)
			}
		}
	}

	if revealing == 0 {
		pair.Fatal("no search shows the admin a hidden field")
	}
}

func fieldVariants(env *tenantEnv) (out []proto.Message) {
	for _, filter := range []string{
		"metadata.Cost > 6", "NOT metadata.Cost > 6", "metadata.Cost != 9", "metadata.Cost IN [8, 9]",
		`metadata : "notes"`, `metadata."parts.cost" : "z*"`, "metadata.price = 1 OR metadata.Cost = 9",
		`name : "z*"`, `title : "z*"`, "date < 2021-07-01", "metadata.Cots = 1",
	} {
		out = append(out,
			&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "budget", Filter: filter},
			&granaryv1.SuggestRequest{KnowledgeBase: env.kb, Query: "p", Filter: filter},
			&granaryv1.QueryTablesRequest{KnowledgeBase: env.kb, Sql: "SELECT * FROM none", Filter: filter},
			&granaryv1.ListFacetsRequest{KnowledgeBase: env.kb, Filter: filter, MaxDocuments: 10},
		)
	}

	for _, query := range []string{"", "budget", secretWord} {
		for _, page := range []*granaryv1.SearchRequest{
			{Sort: []string{"metadata.Cost"}},
			{CountTotal: true, Retrieval: &granaryv1.RetrievalConfig{PopularityField: new("Cost"), GroupBy: new("notes")}},
			{Sort: []string{"metadata.price", "metadata.Cost", "relevance"}},
			{Sort: []string{"date", "title desc", "name desc"}},
			{Facets: []*granaryv1.FacetRequest{{Field: "*"}}},
			{Facets: []*granaryv1.FacetRequest{{Field: "metadata.Cost", Ranges: []string{"7"}}, {Field: "metadata.notes"}}},
			{Facets: []*granaryv1.FacetRequest{{Field: "metadata.Cost", Selected: []string{"9"}}, {Field: "date"}}},
		} {
			several := proto.CloneOf(page)
			page.KnowledgeBase, page.Query = env.kb, query
			several.KnowledgeBases, several.Query = searchTargets(env.kb, "missing"), query
			out = append(out, page)
			if allFacets := len(page.GetFacets()) == 1; !allFacets { // it applies to one knowledge base
				out = append(out, several)
			}
		}
	}

	byDate := &granaryv1.RetrievalConfig{DateKey: new("date"), RecencyWeight: new(0.5)}
	return append(
		out,
		&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: secretWord + "-9"},
		&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "pending"},
		&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "budget of " + strings.ToUpper(secretWord)},
		&granaryv1.SearchRequest{KnowledgeBase: env.kb, Query: "budget", Retrieval: byDate},
		&granaryv1.SuggestRequest{KnowledgeBase: env.kb, Query: secretWord[:2]},
		&granaryv1.QueryTablesRequest{KnowledgeBase: env.kb, Sql: "SELECT SUM(Cost) FROM none"},
		&granaryv1.AskRequest{KnowledgeBase: env.kb, Question: "What is the total cost of " + secretWord + "?"},
		&granaryv1.ListFacetsRequest{
			KnowledgeBase: env.kb,
			Fields:        []string{"metadata.Cost", "metadata.notes", "date"},
		},
		&granaryv1.ListFacetsRequest{KnowledgeBase: env.kb, Words: secretWord, MaxDocuments: 10},
	)
}
