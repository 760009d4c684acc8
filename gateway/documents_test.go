package gateway_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const createDocument = "/granary.v1.DocumentService/CreateDocument"

func TestInlineTextBecomesABlobAndIsAdded_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	res, body := env.post(env.token("editor"), createDocument,
		`{"spec":{"knowledgeBase":"handbook","displayName":"note.md"},"text":"Grüße"}`)
	if res.StatusCode != 200 || !strings.Contains(body, "QUEUED") {
		t.Fatalf("%d %s", res.StatusCode, body)
	}
	a := env.grains.last(t)
	add := a.kb().GetAddDocument()
	if a.id != "handbook" || add.GetSpec().GetKnowledgeBase() != "knowledgeBases/handbook" ||
		add.GetSpec().GetMediaType() != "text/plain" {
		t.Errorf("asked %v", a)
	}
	const sum = "f83e039796c6453a10f5519e39fd113901572316a1a8ea07cb525d2801dfd074"
	s := add.GetSource()
	if got := env.blobs.body(t, "acme", s.GetBlob()); got != "Grüße" || s.GetSizeBytes() != 7 || s.GetSha256() != sum {
		t.Errorf("source %v of %q", s, got)
	}
}

func TestValidateOnlyStoresNothing_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(true))
	res, body := env.post(
		env.token("editor"),
		createDocument,
		`{"spec":{"knowledgeBase":"handbook"},"data":"aGk=","validateOnly":true}`,
	)
	if res.StatusCode != 200 || !strings.Contains(body, `"duplicate":true`) {
		t.Fatalf("%d %s", res.StatusCode, body)
	}
	add := env.grains.last(t).kb().GetAddDocument()
	const hi = "8f434346648f6b96df89dda901c5176b10a6d83961dd3c1ac88b59b2dc327aa4"
	if !add.GetValidateOnly() || add.GetSource().GetBlob() != "" || add.GetSource().GetSha256() != hi ||
		add.GetSource().GetSizeBytes() != 2 {
		t.Errorf("asked %v", add)
	}
	if env.blobs.count()+env.blobs.aborted != 0 {
		t.Error("a blob was made")
	}
}

// INV4: cleaning up after a failed call must never delete the blob of a document that was added.
func TestABlobIsDeletedOnlyWhenTheGrainDidNotTakeIt_INV4(t *testing.T) {
	reply := func(code int32, reason string) func(context.Context, grainCall) (proto.Message, error) {
		return func(context.Context, grainCall) (proto.Message, error) { return errorReply(code, reason, "no"), nil }
	}
	delivery := func(err error) func(context.Context, grainCall) (proto.Message, error) {
		return func(context.Context, grainCall) (proto.Message, error) { return nil, err }
	}
	env := start(t)
	for name, c := range map[string]struct {
		script  func(context.Context, grainCall) (proto.Message, error)
		deleted bool
	}{
		"refused as duplicate":  {reply(6, apierror.ReasonDocumentDuplicate), true},
		"refused by limit":      {reply(8, apierror.ReasonDocumentLimit), true},
		"no such kb":            {reply(5, apierror.ReasonKnowledgeBaseNotFound), true},
		"busy":                  {reply(8, apierror.ReasonBusy), false},
		"in doubt":              {reply(14, apierror.ReasonInDoubt), false},
		"unavailable":           {reply(14, apierror.ReasonUnavailable), false},
		"grain's bug":           {reply(13, apierror.ReasonInternal), false},
		"delivery not found":    {delivery(apierror.Errorf(apierror.CodeNotFound, "X", "not from the grain")), false},
		"delivery unavailable":  {delivery(apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "x")), false},
		"deadline":              {delivery(context.DeadlineExceeded), false},
		"accepted":              {delivery(nil), false},
		"accepted as duplicate": {func(context.Context, grainCall) (proto.Message, error) { return addReply(true), nil }, false},
	} {
		if name == "accepted" {
			c.script = func(context.Context, grainCall) (proto.Message, error) { return addReply(false), nil }
		}
		env.grains.setScript(c.script)
		env.post(env.token("editor"), createDocument, `{"spec":{"knowledgeBase":"handbook"},"text":"x"}`)
		id := env.grains.last(t).kb().GetAddDocument().GetSource().GetBlob()
		_, _, err := env.blobs.OpenBlob(t.Context(), "acme", id)
		if deleted := err != nil; deleted != c.deleted {
			t.Errorf("%s: deleted %v, want %v", name, deleted, c.deleted)
		}
	}
}

func TestStorageDownIsUnavailable_E2(t *testing.T) {
	env := start(t)
	for _, cause := range []error{storeapi.ErrUnavailable, storeapi.ErrInDoubt} {
		env.blobs.fail = cause
		res, body := env.post(env.token("editor"), createDocument, `{"spec":{"knowledgeBase":"handbook"},"text":"x"}`)
		if res.StatusCode != 503 || res.Header.Get("Retry-After") == "" || len(env.grains.all()) > 0 {
			t.Errorf("%v: %d %s", cause, res.StatusCode, body)
		}
	}
}

func TestURLSourcesAreCheckedInForm_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	for u, ok := range map[string]bool{
		"https://example.com/a.pdf":       true,
		"HTTP://example.com":              true,
		"http://[2001:db8::1]:8080/x?y=z": true,
		"ftp://example.com/a":             false,
		"file:///etc/passwd":              false,
		"example.com":                     false,
		"http://":                         false,
		"https:///x":                      false,
		"http://ada:pw@example.com/":      false,
		"http:opaque":                     false,
		"http://exa mple.com":             false,
		"javascript:alert(1)":             false,
		"https://example.com/%zz":         false,
		"http://example.com:port/":        false,
	} {
		raw, err := json.Marshal(map[string]any{"spec": map[string]string{"knowledgeBase": "handbook"}, "url": u})
		if err != nil {
			t.Fatal(err)
		}
		before := len(env.grains.all())
		res, body := env.post(env.token("editor"), createDocument, string(raw))
		reached := len(env.grains.all()) > before
		if reached != ok ||
			!ok &&
				(res.StatusCode != 400 || !strings.Contains(body, apierror.ReasonURLNotValid) || strings.Contains(body, "pw@")) {
			t.Errorf("%s: %d %s", u, res.StatusCode, body)
		}
		if reached && env.grains.last(t).kb().GetAddDocument().GetSource().GetUrl() != u {
			t.Errorf("%s: sent %v", u, env.grains.last(t))
		}
	}
	if env.blobs.count() != 0 {
		t.Error("a URL made a blob")
	}
}

func TestIdempotencyKeys_INV5(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	const create = "/granary.v1.KnowledgeBaseService/CreateKnowledgeBase"
	call := func(field string, headers ...string) (int, *nodev1.KnowledgeBaseCall) {
		before := len(env.grains.all())
		res, _ := env.post(
			env.token("editor"),
			create,
			`{"knowledgeBaseId":"handbook","requestId":"`+field+`"}`,
			headers...)
		if len(env.grains.all()) == before {
			return res.StatusCode, nil
		}
		return res.StatusCode, env.grains.last(t).kb()
	}
	_, byField := call("k1")
	_, byHeader := call("", "Idempotency-Key", "k1")
	for _, c := range []*nodev1.KnowledgeBaseCall{byField, byHeader} {
		if h := c.GetHeader(); h.GetIdempotencyKey() != "k1" || h.GetMethod() != create[1:] {
			t.Errorf("header %v", h)
		}
	}
	if !proto.Equal(byField.GetCreate(), byHeader.GetCreate()) {
		t.Errorf("the same request differs: %v and %v", byField.GetCreate(), byHeader.GetCreate())
	}
	if _, c := call("k1", "Idempotency-Key", "k1"); c == nil {
		t.Error("both, equal: refused")
	}
	for name, headers := range map[string][]string{
		"differ":    {"Idempotency-Key", "k2"},
		"too long":  {"Idempotency-Key", strings.Repeat("k", 129)},
		"not ASCII": {"Idempotency-Key", "ké"},
		"two":       {"Idempotency-Key", "k1", "Idempotency-Key", "k1"},
		"empty":     {"Idempotency-Key", ""},
	} {
		if code, c := call("k1", headers...); code != 400 || c != nil {
			t.Errorf("%s: %d, reached the grain: %v", name, code, c != nil)
		}
	}
	if _, c := call(""); c.GetHeader().GetIdempotencyKey() != "" || c.GetHeader().GetMethod() != "" {
		t.Error("a request without a key got one")
	}
	env.post(env.token("viewer"), getKB, `{"name":"handbook"}`, "Idempotency-Key", "k1")
	if env.grains.last(t).kb().GetHeader().GetIdempotencyKey() != "" {
		t.Error("a read is keyed")
	}
}

// TestEveryDocumentMethodAsksItsKnowledgeBase covers routing and replies.
func TestEveryDocumentMethodAsksItsKnowledgeBase(t *testing.T) {
	env := start(t)
	const name = `{"name":"knowledgeBases/handbook/documents/d1"}`
	document := &nodev1.KnowledgeBaseReply{
		Result: &nodev1.KnowledgeBaseReply_Document{Document: &v1.Document{Name: "d"}},
	}
	const siteName = `{"name":"knowledgeBases/handbook/sites/web"}`
	site := &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Site{Site: &v1.Site{Name: "s"}}}
	done := &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Done{Done: &nodev1.Done{}}}
	const draftName = `{"name":"knowledgeBases/handbook/drafts/may"}`
	draft := &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Draft{Draft: &v1.Draft{Name: "d"}}}
	for method, c := range map[string]struct {
		body  string
		reply *nodev1.KnowledgeBaseReply
		want  string
	}{
		"DocumentService/GetDocument":       {name, document, `{"document":{"name":"d"}}`},
		"DocumentService/CancelDocument":    {name, document, `{"document":{"name":"d"}}`},
		"DocumentService/ReprocessDocument": {name, document, `{"document":{"name":"d"}}`},
		"DocumentService/DeleteDocument":    {name, done, `{}`},
		"DocumentService/UpdateDocument":    {`{"document":` + name + `,"updateMask":"origin"}`, document, `{"document":{"name":"d"}}`},
		"DocumentService/BatchChangeDocuments": {`{"parent":"handbook","filter":{},"action":"DOCUMENT_ACTION_RETRY"}`,
			&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Changed{Changed: &v1.BatchChangeDocumentsResponse{ChangedCount: 2}}}, `{"changedCount":2}`},
		"DocumentService/BatchDeleteDocuments": {`{"parent":"handbook","names":["knowledgeBases/handbook/documents/d1"]}`,
			&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Deleted{Deleted: &v1.BatchDeleteDocumentsResponse{Missing: []string{"d1"}}}}, `{"missing":["d1"]}`},
		"KnowledgeBaseService/DeleteKnowledgeBase":   {`{"name":"handbook"}`, done, `{}`},
		"KnowledgeBaseService/UpdateKnowledgeBase":   {`{"knowledgeBase":{"name":"handbook"},"updateMask":"displayName"}`, knowledgeBaseReply("handbook", 3), `{"knowledgeBase":{"name":"knowledgeBases/handbook","uid":"uid-handbook","revision":"3"}}`},
		"KnowledgeBaseService/RebuildKnowledgeBase":  {`{"name":"handbook","hold":true}`, knowledgeBaseReply("handbook", 3), `{"knowledgeBase":{"name":"knowledgeBases/handbook","uid":"uid-handbook","revision":"3"}}`},
		"KnowledgeBaseService/ControlRebuild":        {`{"name":"handbook","action":"REBUILD_ACTION_CANCEL"}`, knowledgeBaseReply("handbook", 3), `{"knowledgeBase":{"name":"knowledgeBases/handbook","uid":"uid-handbook","revision":"3"}}`},
		"KnowledgeBaseService/PromoteRebuild":        {`{"name":"handbook"}`, knowledgeBaseReply("handbook", 3), `{"knowledgeBase":{"name":"knowledgeBases/handbook","uid":"uid-handbook","revision":"3"}}`},
		"KnowledgeBaseService/RollBackKnowledgeBase": {`{"name":"handbook"}`, knowledgeBaseReply("handbook", 3), `{"knowledgeBase":{"name":"knowledgeBases/handbook","uid":"uid-handbook","revision":"3"}}`},
		"KnowledgeBaseService/ListRevisions": {`{"name":"handbook"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Revisions{
			Revisions: &v1.ListRevisionsResponse{NextPageToken: "next"}}}, `{"nextPageToken":"next"}`},
		"KnowledgeBaseService/RestoreKnowledgeBase": {`{"name":"handbook","revision":3}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Restored{
			Restored: &v1.RestoreKnowledgeBaseResponse{PreviousRevision: 3}}}, `{"previousRevision":"3"}`},
		"KnowledgeBaseService/CheckKnowledgeBase": {`{"name":"handbook"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Checked{
			Checked: &v1.CheckKnowledgeBaseResponse{Vectors: "qdrant"}}}, `{"vectors":"qdrant"}`},
		"DocumentService/ListDocuments": {`{"parent":"handbook"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Documents{Documents: &v1.ListDocumentsResponse{Revision: 5}}}, `{"revision":"5"}`},
		"DocumentService/ListChunks":    {`{"parent":"knowledgeBases/handbook/documents/d1"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Chunks{Chunks: &v1.ListChunksResponse{Version: 2}}}, `{"version":"2"}`},
		"SiteService/CreateSite":        {`{"parent":"handbook","site":{"address":"https://example.com/"}}`, site, `{"site":{"name":"s"}}`},
		"SiteService/GetSite":           {siteName, site, `{"site":{"name":"s"}}`},
		"SiteService/UpdateSite":        {`{"site":` + siteName + `,"updateMask":"paused"}`, site, `{"site":{"name":"s"}}`},
		"SiteService/DeleteSite":        {siteName, done, `{}`},
		"SiteService/ListSites": {`{"parent":"handbook"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Sites{
			Sites: &v1.ListSitesResponse{Sites: []*v1.Site{{Name: "s"}}}}}, `{"sites":[{"name":"s"}]}`},
		"SiteService/RunSite": {siteName, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SiteRun{SiteRun: &v1.SiteRun{Number: 2}}}, `{"run":{"number":"2"}}`},
		"SiteService/ListSiteRuns": {`{"parent":"knowledgeBases/handbook/sites/web"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SiteRuns{
			SiteRuns: &v1.ListSiteRunsResponse{Runs: []*v1.SiteRun{{Number: 2}}}}}, `{"runs":[{"number":"2"}]}`},
		"SiteService/PreviewSite": {`{"parent":"handbook","address":"https://example.com/"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_SitePreview{
			SitePreview: &v1.PreviewSiteResponse{NewCount: 4}}}, `{"newCount":4}`},
		"DraftService/CreateDraft": {`{"parent":"handbook"}`, draft, `{"draft":{"name":"d"}}`},
		"DraftService/GetDraft":    {draftName, draft, `{"draft":{"name":"d"}}`},
		"DraftService/ListDrafts": {`{"parent":"handbook"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Drafts{
			Drafts: &v1.ListDraftsResponse{Drafts: []*v1.Draft{{Name: "d"}}}}}, `{"drafts":[{"name":"d"}]}`},
		"DraftService/AddDraftSource": {`{"parent":"knowledgeBases/handbook/drafts/may","spec":{"knowledgeBase":"handbook"},"text":"t"}`,
			&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftSource{DraftSource: &v1.AddDraftSourceResponse{Replaced: true}}}, `{"replaced":true}`},
		"DraftService/RemoveDraftSource": {`{"name":"knowledgeBases/handbook/drafts/may/sources/1"}`, done, `{}`},
		"DraftService/PreviewDraft": {`{"name":"knowledgeBases/handbook/drafts/may/sources/1"}`,
			&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftPreview{DraftPreview: &v1.PreviewDraftResponse{ChunkCount: 3}}}, `{"chunkCount":3}`},
		"DraftService/EstimateDraft": {draftName, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftEstimate{
			DraftEstimate: &v1.EstimateDraftResponse{NewCount: 3}}}, `{"newCount":3}`},
		"DraftService/CommitDraft": {draftName, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_DraftCommitted{
			DraftCommitted: &v1.CommitDraftResponse{Documents: []*v1.CommittedSource{{Duplicate: true}}}}}, `{"documents":[{"duplicate":true}]}`},
		"DraftService/DeleteDraft":        {draftName, done, `{}`},
		"DocumentService/GetDocumentText": {name, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Text{Text: &v1.GetDocumentTextResponse{Text: "t"}}}, `{"text":"t"}`},
		"SearchService/Search":            {`{"knowledgeBase":"handbook","query":"q"}`, &nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Search{Search: &v1.SearchResponse{Revision: 6}}}, `{"revision":"6"}`},
	} {
		env.grains.answer(c.reply)
		res, body := env.post(env.token("admin"), "/granary.v1."+method, c.body)
		if compact := strings.ReplaceAll(body, " ", ""); res.StatusCode != 200 || compact != c.want {
			t.Errorf("%s: %d %s", method, res.StatusCode, body)
		}
		if a := env.grains.last(t); a.kind != "kb" || a.tenant != "acme" || a.id != "handbook" ||
			a.kb().GetOperation() == nil {
			t.Errorf("%s asked %v", method, a)
		}
	}
	env.grains.answer(
		&nodev1.TenantReply{Result: &nodev1.TenantReply_List{List: &v1.ListKnowledgeBasesResponse{NextPageToken: "n"}}},
	)
	if _, body := env.post(
		env.token("viewer"),
		"/granary.v1.KnowledgeBaseService/ListKnowledgeBases",
		`{}`,
	); !strings.Contains(
		body,
		`"n"`,
	) {
		t.Error(body)
	}
}

// D3: an explanation describes the real search, and contains no document text.
func TestASearchIsExplainedWithoutTexts_D3(t *testing.T) {
	env := start(t)
	env.grains.answer(&nodev1.KnowledgeBaseReply{Result: &nodev1.KnowledgeBaseReply_Search{Search: &v1.SearchResponse{
		Revision: 6,
		Hits: []*v1.Hit{
			{Text: "secret", Title: "secret", Before: []*v1.Chunk{{Text: "secret"}}},
			{Text: "secret"},
		},
		Explain:      &v1.Explain{Way: "exact"},
		FallbackUsed: "f",
		Message:      "m",
		Stale:        true,
		Doubtful:     true,
		Applied:      &v1.EffectiveConfig{},
	}}})
	res, body := env.post(env.token("viewer"), "/granary.v1.SearchService/ExplainSearch",
		`{"knowledgeBase":"handbook","query":"q","filter":"page = 3","neighbours":2}`)
	const want = `{"explain":{"way":"exact"},"revision":"6","applied":{},"fallbackUsed":"f","message":"m","stale":true,"doubtful":true,"hitCount":2}`
	if compact := strings.ReplaceAll(body, " ", ""); res.StatusCode != 200 || compact != want {
		t.Errorf("%d %s, want %s", res.StatusCode, compact, want)
	}
	asked := env.grains.last(t).kb().GetSearch()
	if !asked.GetExplain() || asked.GetQuery() != "q" || asked.GetFilter() != "page = 3" {
		t.Errorf("the knowledge base was asked %v", asked)
	}
}

func TestBatchDeleteIsLimitedToOneKnowledgeBase_K1(t *testing.T) {
	env := start(t)
	for _, names := range []string{`[]`, `["d1"]`, `["knowledgeBases/other/documents/d1"]`, `["knowledgeBases/handbook/documents/d1","knowledgeBases/handbook"]`} {
		res, body := env.post(
			env.token("editor"),
			"/granary.v1.DocumentService/BatchDeleteDocuments",
			`{"parent":"handbook","names":`+names+`}`,
		)
		if res.StatusCode != 400 || !strings.Contains(body, apierror.ReasonRequestInvalid) {
			t.Errorf("%s: %d %s", names, res.StatusCode, body)
		}
	}
	if n := len(env.grains.all()); n != 0 {
		t.Errorf("%d calls reached a grain", n)
	}
}

func TestInvalidResourceNames(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("x", 1))
	for _, name := range []string{"", "Handbook", "knowledgeBases/", "knowledgeBases/knowledgeBases/x", strings.Repeat("a", 64), "a-", "../x", "a/b", "-1"} {
		res, body := env.post(env.token("editor"), "/granary.v1.KnowledgeBaseService/UpdateKnowledgeBase",
			`{"knowledgeBase":{"name":"`+name+`"},"updateMask":"displayName"}`)
		if res.StatusCode != 400 || !strings.Contains(body, "knowledge_base.name") {
			t.Errorf("%q: %d %s", name, res.StatusCode, body)
		}
	}
}
