package main

import "fmt"

// screen is what one screen of the console waits for.
type screen struct {
	name     string
	operator bool
	calls    []string // method and request; ROUND differs each time, so that no cache has the answer
}

// screens are those of a node that is alone, which has no scaling plan.
func screens(docs int) []screen {
	const (
		base     = `KnowledgeBaseService/GetKnowledgeBase {"name":"kb"}`
		list     = `DocumentService/ListDocuments {"parent":"kb","pageSize":200,"count":true,"order":"LIST_ORDER_NEWEST_FIRST"`
		document = `"knowledgeBases/kb/documents/d0"}`
		ofKB     = ` {"knowledgeBase":"kb"}`
	)
	return []screen{
		{name: "knowledge bases", calls: []string{`AccessService/WhoAmI {}`, `KnowledgeBaseService/ListKnowledgeBases {"full":true}`, `TenantService/GetUsage {}`}},
		{name: "documents", calls: []string{base, list + `}`}},
		{name: "documents, the end of the list", calls: []string{fmt.Sprintf(`%s,"skip":%d}`, list, max(0, docs-200))}},
		{name: "documents, by state", calls: []string{list + `,"states":["DOCUMENT_STATE_FAILED"]}`}},
		{name: "documents, by name", calls: []string{list + `,"nameContains":"harvest 0000ROUND"}`}},
		{name: "drafts", calls: []string{base, `DraftService/ListDrafts {"parent":"kb"}`}},
		{name: "a document", calls: []string{`DocumentService/GetDocument {"name":` + document, `DocumentService/GetDocumentText {"name":` + document,
			`DocumentService/ListChunks {"parent":` + document}},
		{name: "a document, its stages", calls: []string{`EventService/ListDocumentEvents {"name":` + document}},
		{name: "ask", calls: []string{base, `SearchService/Search {"knowledgeBase":"kb","query":"Was liegt in Scheune ROUND?","explain":true}`}},
		{name: "quality, analytics", calls: []string{base, `QualityService/GetAnalytics` + ofKB}},
		{name: "quality, questions", calls: []string{`SearchService/ListFeedback` + ofKB, `QualityService/ListUnansweredQuestions` + ofKB,
			`QualityService/ListTestQuestions` + ofKB, `QualityService/SuggestTestQuestions` + ofKB, `QualityService/ListTestRuns` + ofKB}},
		{name: "access", calls: []string{`AccessService/ListApiKeys {}`, `AccessService/ListRoleBindings {}`, `AccessService/ListWorkspaces {}`,
			`WebhookService/ListWebhooks {}`}},
		{name: "audit", calls: []string{`AuditService/ListAuditEvents {"pageSize":50}`}},
		{name: "audit, filtered", calls: []string{`AuditService/ListAuditEvents {"filter":{"method":"granary.v1.AccessService/CreateApiKey"}}`}},
		{name: "cluster, map", operator: true, calls: []string{`ClusterService/GetClusterMap {}`}},
		{name: "cluster, dead letters", operator: true, calls: []string{`ClusterService/ListDeadLetters {}`}},
	}
}
