package e2e

import (
	"slices"
	"strings"
)

// The routes of TestARestrictionIsAppliedOrRefusedOnEveryRoute_M7. See [scenario] for the placeholders.

const (
	specWithRule = `"spec": {"knowledgeBase": "{kb}", "displayName": "pay.md", "access": {rule}}`
	textAsData   = `"data": "U29tZSB0ZXh0Lg=="` // Some text.
	sourceFields = `"type": "{type}", "settings": {settings}`
)

var (
	addOpenDocument = viaRPC("DocumentService/CreateDocument",
		`"spec": {"knowledgeBase": "{kb}", "documentId": "pay"}, "text": "Some text."`)
	addWithNamedRule = viaRPC("DocumentService/CreateDocument",
		`"spec": {"knowledgeBase": "{kb}", "access": {"id": "shared"}}, "text": "Some text."`)
	addOpenSource = viaRPC("ConnectorService/CreateConnector",
		`"parent": "{kb}", "connectorId": "source", "connector": {`+sourceFields+`}`)

	syncSource  = viaRPC("ConnectorService/RunConnector", `"name": "knowledgeBases/{kb}/connectors/source"`)
	createDraft = viaRPC("DraftService/CreateDraft", `"parent": "{kb}", "draftId": "d"`)
	commitDraft = viaRPC("DraftService/CommitDraft", `"name": "knowledgeBases/{kb}/drafts/d"`)
)

// These two routes are also taken with each of the connectorSources.
var (
	restrictedSource = sequence{
		viaRPC("ConnectorService/CreateConnector",
			`"parent": "{kb}", "connectorId": "source", "connector": {`+sourceFields+`, "access": {rule}}`),
		syncSource, ingested, foundBy(admittedUser),
	}
	laterRestrictedSource = sequence{
		addOpenSource, syncSource, ingested, foundBy(excludedUser), foundBy(admittedUser),
		viaRPC("ConnectorService/UpdateConnector", `"updateMask": "access",
			"connector": {"name": "knowledgeBases/{kb}/connectors/source", "access": {rule}}`),
	}
)

// inboundRoutes give a document a rule. A route that does not end with ingested must apply it before it returns.
var inboundRoutes = []sequence{
	// Uploads and records.
	{viaRPC("DocumentService/CreateDocument", specWithRule+`, "text": "Some text."`), ingested},
	{viaStream("DocumentService/UploadDocument", specWithRule, textAsData), ingested},
	{
		viaRPC(
			"DocumentService/BatchUploadDocuments",
			`"parent": "{kb}", "uploads": [{`+specWithRule+`, `+textAsData+`}]`,
		),
		ingested,
	},
	{
		viaRPC("DocumentService/BatchUpsertDocuments",
			`"parent": "{kb}", "records": [{"documentId": "1", "text": "Some text.", "access": {rule}}]`),
		ingested,
	},
	{
		viaRPC("DocumentService/ImportRecords",
			`"parent": "{kb}", "fileName": "pay.csv", "data": "aWQsdGV4dAoxLFNvbWUgdGV4dC4K", "access": {rule}`),
		ingested,
	},
	{viaForm("access={rule}"), ingested},
	{viaForm("spec.access={rule}"), ingested},
	{mayBeRefused, viaForm("access={rule}", `access={"allow": [{"principals": ["everyone"]}]}`), ingested},
	{viaCLI("doc add", "{kb} folder/pay.md {rule}"), ingested},
	{viaCLI("doc add", "{kb} {site} {rule}"), ingested},
	{viaCLI("doc import", "{kb} pay.csv {rule}"), ingested},
	{viaAccessColumn, ingested},
	{viaCLI("sync", "{kb} folder {rule}"), ingested},

	// Drafts and archives.
	{
		createDraft,
		viaRPC(
			"DraftService/AddDraftSource",
			`"parent": "knowledgeBases/{kb}/drafts/d", `+specWithRule+`, `+textAsData,
		),
		commitDraft,
		ingested,
	},
	{createDraft, viaCLI("draft add", "{kb} d folder {rule}"), commitDraft, ingested},
	{viaCLI("doc add", "{kb} pay.zip {rule}"), ingested},
	{viaRPC("DocumentService/CreateDocument", specWithRule+`, `+textAsData), ingested, exportAndImport, ingested},

	// Documents that exist.
	{
		addOpenDocument,
		ingested,
		viaRPC(
			"DocumentService/UpdateDocument",
			`"document": {"name": "{doc}", "access": {rule}}, "updateMask": "access"`,
		),
	},
	{addOpenDocument, ingested, viaCLI("doc set-access", "{kb} pay {rule}")},
	{viaCLI("sync", "{kb} folder"), ingested, viaCLI("sync", "{kb} folder {rule}")},
	{viaCLI("doc add", "{kb} pay.zip"), ingested, viaCLI("doc add", "{kb} pay.zip {rule}")},
	{viaCLI("doc import", "{kb} pay.csv"), ingested, viaCLI("doc import", "{kb} pay.csv {rule}")},

	// Named rules.
	{
		nameTheLists("shared"),
		viaRPC("AccessRuleService/SetAccessRule", `"knowledgeBase": "{kb}", "rule": {rule}`),
		addWithNamedRule, ingested,
	},
	{nameTheLists(""), viaCLI("rule set", "{kb} shared {rule}"), addWithNamedRule, ingested},

	// Folders. The other routes are also taken under a folder's rule.
	{addOpenDocument, ingested, restrictWholeKB},
	{viaCLI("folder set-access", "{kb} ./folder {rule}"), viaCLI("sync", "{kb} folder"), ingested},
	{addOpenSource, syncSource, ingested, viaCLI("folder set-access", "{kb} {site} {rule}")},

	// Websites and connectors.
	restrictedSource,
	laterRestrictedSource,
	{
		viaRPC("SiteService/CreateSite",
			`"parent": "{kb}", "siteId": "source", "site": {"address": "{site}", "access": {rule}}`),
		syncSource, ingested,
	},
	{
		addOpenSource, syncSource, ingested,
		viaRPC("SiteService/UpdateSite",
			`"site": {"name": "knowledgeBases/{kb}/sites/source", "access": {rule}}, "updateMask": "access"`),
	},
	{viaCLI("sync", "{kb} {site} {rule}"), ingested, viaCLI("sync", "{kb} {site} --max-pages 5"), ingested},
	{viaCLI("sync", "{kb} folder {site} {rule}"), ingested},
	{addOpenSource, syncSource, ingested, viaCLI("sync", "{kb} {site} {rule}")},
	{addOpenSource, syncSource, ingested, viaCLI("site update", "{kb} source {rule}")},
	{addOpenSource, syncSource, ingested, viaCLI("connector update", "{kb} source {rule}"), exportAndImport, ingested},
	{viaCLI("connector create", "{kb} source --type website --url {site} {rule}"), syncSource, ingested},

	// Each client uses all its methods that take a rule, and one lost rule shows its document.
	{addOpenDocument, viaGoClient, syncSource, ingested},
	{addOpenDocument, viaPython(`
		rule = {rule}
		options = {"access": v1.AccessRule.from_json(rule)}
		if len(rule.get("allow", [])) == 1:
		    options = {"allow": rule["allow"][0]["principals"], "deny": rule.get("deny", [])}
		kb.set_access("pay", **options)
		kb.add("folder", **options)
		kb.add_text("More text.", **options)
		kb.add_chunks(["A chunk of text."], id="chunks", **options)
		kb.upsert([{"id": 1, "text": "The text of a record.", **options}])
		kb.create_connector("source", "{type}", {settings}, **options)`), syncSource, ingested},
	{addOpenDocument, viaTypeScript(`
		const access = {rule};
		const options = access.allow?.length === 1 ? { allow: access.allow[0].principals, deny: access.deny } : { access };
		await kb.setAccess("pay", options);
		await kb.add("folder", options);
		await kb.addChunks(["A chunk of text."], options);
		await kb.upsert([{ id: "1", text: "The text of a record.", ...options }]);
		await kb.createConnector("source", "{type}", {settings}, options);`), syncSource, ingested},
}

// connectorSources names, for each type of connector, the conformance test whose source it syncs.
var connectorSources = map[string]struct{ pkg, test string }{
	"confluence": {"confluence", "TestConformance_"},
	"gdrive":     {"gdrive", "TestConformance_"},
	"git":        {"git", "TestConformance_"},
	"imap":       {"imap", "TestDovecot_/conformance"},
	"jira":       {"jira", "TestConformance_"},
	"notion":     {"notion", "TestConformance_"},
	"s3":         {"s3", "TestConformance_"},
	"sharepoint": {"sharepoint", "TestConformance_"},
	"slack":      {"slack", "TestConformance_"},
	"sql":        {"sqldb", "TestPostgreSQL_/Conformance"},
	"webdav":     {"webdav", "TestConformance_"},
}

// outboundDocuments are what the outboundRoutes read. The word "doubloons" is only in documents with the rule.
var outboundDocuments = sequence{
	viaRPC("DocumentService/CreateDocument", `"text": "# Salary in doubloons\n\nThe salary is paid in doubloons.",
		"spec": {"knowledgeBase": "{kb}", "documentId": "pay", "displayName": "doubloons.md",
			"metadata": {"team": "doubloons"}, "access": {rule}}`),
	viaRPC("DocumentService/CreateDocument", `"text": "coin,amount\ndoubloons,7\nducats,3\n",
		"spec": {"knowledgeBase": "{kb}", "displayName": "coins.csv", "metadata": {"team": "hr"}, "access": {rule}}`),
	addPublicDocument,
	ingested,
}

// outboundRoute reads with a {user}, a {filter} or {hidden} fields.
type outboundRoute struct {
	steps     sequence
	shows     string // what the last response or the LLM's prompt has without the restriction
	misplaced bool   // the route does not take the restriction in this place, so it may refuse the request
}

func reading(route ...routeStep) outboundRoute {
	return outboundRoute{steps: route, shows: "doubloons"}
}

func (r outboundRoute) showing(text string) outboundRoute {
	r.shows = text
	return r
}

func (r outboundRoute) orRefused() outboundRoute {
	r.misplaced = true
	return r
}

const (
	asUserField = `"asUser": {"user": "{user}"}`
	filterField = `"filter": "{filter}"`

	searchFields    = `"knowledgeBase": "{kb}", "query": "salary"`
	askFields       = `"knowledgeBase": "{kb}", "question": "How is the salary paid?"`
	chatFields      = `"model": "{kb}", "messages": [{"role": "user", "content": "How is the salary paid?"}]`
	responsesFields = `"model": "{kb}", "input": "How is the salary paid?"`
	difyFields      = `"knowledge_id": "{kb}", "query": "salary", "retrieval_setting": {"top_k": 9}`
	mcpCall         = `"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": `
	mcpSearch       = `"name": "search", "arguments": {"query": "salary"}`
)

var (
	addPublicDocument = viaRPC("DocumentService/CreateDocument", `"text": "The salary is due on Fridays.",
		"spec": {"knowledgeBase": "{kb}", "metadata": {"team": "all", "supplier": "smugglers"}}`)

	searchSalary    = viaRPC("SearchService/Search", searchFields)
	createPublicKey = viaRPC("AccessService/CreatePublicKey", `"knowledgeBase": "{kb}"`).saving("{token}", "key")
	storeAnswer     = viaStream("AskService/Ask", askFields+`, "store": true, "asUser": {"user": "`+admittedUser+`"}`).
			saving("{answer}", "answerId")
	getAnswer = viaRPC("AskService/GetAnswer", `"answerId": "{answer}", "asUser": {"user": "`+admittedUser+`"}`)
)

var outboundRoutes = slices.Concat(
	routesWithField(asUserField),
	routesWithField(filterField),
	routesWithFlag("--as-user {user}"),
	routesWithFlag("--filter {filter}"),
	adapterRoutes(),
	routesOfSignedInUser(signInAsUser),
	routesOfSignedInUser(signInAtProvider),
	[]outboundRoute{
		// Routes that take only a user.
		reading(viaRPC("AccessRuleService/ExplainAccess", `"document": "{doc}", `+asUserField)).showing("true"),
		reading(viaCLI("doc explain-access", "{kb} pay --json --user {user}")).showing("true"),
		reading(storeAnswer, viaRPC("AskService/GetAnswer", `"answerId": "{answer}", `+asUserField)).
			showing("It is so"),
		reading(storeAnswer, viaRPC("AskService/DeleteAnswer", `"answerId": "{answer}", `+asUserField), getAnswer).
			showing("GetAnswer: 404"),
		// Only a reader of the document learns that it has no pages.
		reading(viaRPC("DocumentService/GetImage", `"name": "{doc}", "page": 1, `+asUserField)).
			showing("failed_precondition"),
		reading(viaRPC("DocumentService/LocatePassage", `"name": "{doc}", "end": 9, `+asUserField)).
			showing("failed_precondition"),

		// Routes that take only a filter.
		reading(viaRPC("DocumentService/ListDocuments", `"parent": "{kb}", `+filterField)),
		reading(viaCLI("doc list", "{kb} --filter {filter}")),
		reading(viaCLI("kb compare", "{kb} mode=keyword --json --questions questions.txt --filter {filter}")),
		reading(
			viaRPC("DocumentService/BatchChangeDocuments", `"parent": "{kb}", "filter": {"expression": "{filter}"},
					"action": "DOCUMENT_ACTION_EDIT_METADATA", "setMetadata": {"edited": {"number": 1}}`),
			viaRPC("DocumentService/GetDocument", `"name": "{doc}"`),
		).showing("edited"),

		// Credentials that carry a restriction.
		reading(viaCLI("token scoped", "--json --kb {kb} --user {user}").saving("{token}", "token"), searchSalary),
		visitorRoute(viaCLI("token scoped", "--json --kb {kb} --filter {filter}").saving("{token}", "token")),
		visitorRoute(viaCLI("key public", "--json {kb} --filter {filter}").saving("{token}", "key")),
		visitorRoute(
			viaRPC("AccessService/CreateScopedToken", `"scope": {"knowledgeBases": ["{kb}"], `+filterField+`}`).
				saving("{token}", "token"),
		),
		visitorRoute(viaRPC("AccessService/CreatePublicKey", `"knowledgeBase": "{kb}", `+filterField).
			saving("{token}", "key")),
		visitorRoute(viaCLI("kb update", "{kb} --hidden-fields {hidden}"), createPublicKey),
		visitorRoute(
			useAnotherKB,
			viaCLI("kb create", "{kb} --hidden-fields {hidden}"),
			addPublicDocument,
			ingested,
			createPublicKey,
		),

		// A second flag must not replace the first.
		reading(viaCLI("search", "{kb} salary --filter {filter} --filter metadata.team!='x'")).orRefused(),
		reading(viaCLI("search", "{kb} salary --as-user {user} --as-user "+admittedUser)).orRefused(),
		reading(viaCLI("kb update", "{kb} --hidden-fields {hidden} --hidden-fields x"), createPublicKey, searchSalary).
			showing("smugglers").orRefused(),

		// The Go client passes requests on as they are.
		reading(viaPython(pythonReads(`as_user="{user}"`))),
		reading(viaPython(pythonReads(`filter="{filter}"`))),
		reading(viaTypeScript(typeScriptReads(asUserField))),
		reading(viaTypeScript(typeScriptReads(filterField))),
	},
)

// exemptRoutes gives the reason why a route with such a field needs no row.
var exemptRoutes = map[string]string{
	"AccessRuleService/PreviewAccessChange":   "it stores nothing",
	"ConnectorService/CheckConnector":         "it stores nothing",
	"ConnectorService/PreviewConnector":       "it stores nothing",
	"AuditService/ListAuditEvents":            "its filter selects calls, not documents",
	"AuditAdminService/ListTenantAuditEvents": "its filter selects calls, not documents",
}

func routesWithField(field string) []outboundRoute {
	return []outboundRoute{
		reading(viaRPC("SearchService/Search", searchFields+`, `+field)),
		reading(
			viaRPC("SearchService/Search", `"knowledgeBases": [{"knowledgeBase": "{kb}"}], "countTotal": true, `+field),
		),
		reading(viaRPC("SearchService/ExplainSearch", searchFields+`, `+field)).showing(`"eligibleChunks":"3"`),
		reading(viaRPC("SearchService/Suggest", searchFields+`, `+field)),
		reading(viaRPC("SearchService/ListFacets", `"knowledgeBase": "{kb}", `+field)),
		reading(viaRPC("SearchService/ListTables", `"knowledgeBase": "{kb}", `+field)).showing("coins"),
		reading(
			viaRPC("SearchService/QueryTables", `"knowledgeBase": "{kb}", "sql": "SELECT * FROM [coins.csv]", `+field),
		),
		reading(viaStream("AskService/Ask", askFields+`, `+field)),
		reading(viaHTTP("/v1/chat/completions", chatFields+`, `+field)),
		reading(viaHTTP("/v1/chat/completions", chatFields+`, "granary": {`+field+`}`)),
		reading(viaHTTP("/v1/responses", responsesFields+`, `+field)),
		reading(viaHTTP("/v1/responses", responsesFields+`, "granary": {`+field+`}`)),
	}
}

func routesWithFlag(flag string) []outboundRoute {
	return []outboundRoute{
		reading(viaCLI("search", "{kb} salary "+flag)),
		reading(viaCLI("suggest", "{kb} salary "+flag)),
		reading(viaCLI("facets", "{kb} "+flag)),
		reading(viaCLI("tables", "{kb} "+flag)).showing("coins"),
		reading(viaCLI("sql", "{kb} SELECT * FROM [coins.csv] "+flag)),
		reading(viaCLI("ask", "{kb} How is the salary paid? "+flag)),
	}
}

// adapterRequests are the requests of other protocols. routesOfSignedInUser shows that they are valid.
var adapterRequests = []struct{ path, fields string }{
	{"/v1/chat/completions", chatFields},
	{"/v1/responses", responsesFields},
	{"/v1/vector_stores/vs_{kb}/search", `"query": "salary"`},
	{"/dify/retrieval", difyFields},
	{"/mcp/{kb}", mcpCall + `{` + mcpSearch + `}`},
}

// adapterRoutes put a user or a filter wherever a client of another protocol might.
func adapterRoutes() (routes []outboundRoute) {
	add := func(s routeStep) { routes = append(routes, reading(s).orRefused()) }

	for _, field := range []string{asUserField, `"as_user": "{user}"`, filterField} {
		for _, r := range adapterRequests {
			add(viaHTTP(r.path, r.fields+`, `+field))
			add(viaHTTP(r.path, r.fields+`, "extra_body": {`+field+`}`))
			add(viaHTTP(r.path, r.fields+`, "metadata": {`+field+`}`))
		}
		add(viaHTTP("/mcp/{kb}", mcpCall+`{`+mcpSearch+`, "_meta": {`+field+`}}`))
		add(viaHTTP("/mcp/{kb}", mcpCall+`{"name": "search", "arguments": {"query": "salary", `+field+`}}`))
	}

	for _, r := range adapterRequests {
		add(viaHTTP(r.path+"?as_user={user}", r.fields))
		add(viaHTTP(r.path+"?filter={filter}", r.fields))
		add(viaHTTP(r.path, r.fields, "X-Granary-As-User", "{user}"))
		add(viaHTTP(r.path, r.fields, "Granary-Filter", "{filter}"))
	}
	return routes
}

// routesOfSignedInUser read with the user's own token.
func routesOfSignedInUser(signIn routeStep) (routes []outboundRoute) {
	add := func(s routeStep) { routes = append(routes, reading(signIn, s)) }

	add(searchSalary)
	add(viaStream("AskService/Ask", askFields))
	add(viaRPC("DocumentService/ListDocuments", `"parent": "{kb}"`))
	add(viaRPC("DocumentService/GetDocument", `"name": "{doc}"`))
	add(viaRPC("DocumentService/GetDocumentText", `"name": "{doc}"`))
	add(viaRPC("DocumentService/ListChunks", `"parent": "{doc}"`))
	add(viaHTTP("/mcp", mcpCall+`{"name": "fetch", "arguments": {"id": "{kb}/pay"}}`))
	for _, r := range adapterRequests {
		add(viaHTTP(r.path, r.fields))
	}

	for _, tool := range []string{
		mcpSearch,
		`"name": "query", "arguments": {"query": "salary"}`,
		`"name": "grep", "arguments": {"pattern": "salary"}`,
		`"name": "fetch", "arguments": {"id": "{kb}/pay"}`,
		`"name": "read", "arguments": {"id": "{kb}/pay"}`,
	} {
		routes = append(routes, reading(connectAppAsUser, viaHTTP("/mcp/{kb}", mcpCall+`{`+tool+`}`)))
	}

	download := viaStream("DocumentService/DownloadDocument", `"name": "{doc}"`)
	return append(routes, reading(signIn, download).showing(`"data"`))
}

// visitorRoute searches with the credential that the steps create, for the metadata of the public document.
func visitorRoute(create ...routeStep) outboundRoute {
	return reading(append(create, searchSalary)...).showing("smugglers")
}

func pythonReads(option string) string {
	return strings.ReplaceAll(`
		print(kb.search("salary", OPTION), granary.search([kb.id], "salary", OPTION))
		print(kb.suggest("salary", OPTION), kb.facets(OPTION), kb.ask("How is the salary paid?", OPTION))`, "OPTION", option)
}

func typeScriptReads(field string) string {
	return `
		const options = {` + field + `};
		console.log(JSON.stringify(await Promise.all([
			kb.search("salary", options), granary.search([kb.id], "salary", options),
			kb.suggest("salary", options), kb.facets([], options), kb.ask("How is the salary paid?", options),
		])));`
}
