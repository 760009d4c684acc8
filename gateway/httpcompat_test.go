package gateway_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/internal/domain/apierror"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// errorBody is the JSON form of an error.
type errorBody struct {
	Code    string
	Message string
	Details []struct {
		Type  string
		Debug struct{ Reason string }
	}
}

// wantErrorBody checks that an error has this reason, and contains these words.
func wantErrorBody(t *testing.T, body, reason string, words ...string) {
	t.Helper()
	var e errorBody
	if err := json.Unmarshal([]byte(body), &e); err != nil || len(e.Details) == 0 ||
		e.Details[0].Debug.Reason != reason {
		t.Errorf("%q is no error with the reason %s: %v", body, reason, err)
	}
	for _, word := range words {
		if !strings.Contains(e.Message, word) {
			t.Errorf("%q does not say %q", e.Message, word)
		}
	}
}

const searchPath = "/granary.v1.SearchService/Search"

// J2: a nearly correct request gets an error that says how to fix it.
func TestNearMissesGetAHint_J2(t *testing.T) {
	env := start(t, func(c *gateway.Config) { c.PublicURL = "https://kb.example.com" })
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	const at = "https://kb.example.com"
	help := at + "/docs/SearchService#Search"
	for name, c := range map[string]struct {
		method, path, kind, body string
		status                   int
		reason                   string
		says                     []string
	}{
		"a form of words":        {"POST", searchPath, "application/x-www-form-urlencoded", "query=x", 400, apierror.ReasonRequestInvalid, []string{"cannot be decoded", help}},
		"no body":                {"POST", searchPath, "", "", 400, apierror.ReasonRequestInvalid, []string{"JSON object", help}},
		"a PDF":                  {"POST", createDocument, "application/pdf", "%PDF", 415, apierror.ReasonRequestInvalid, []string{"-F file=@", at + createDocument}},
		"YAML":                   {"POST", searchPath, "application/yaml", "query: x", 415, apierror.ReasonRequestInvalid, []string{"application/yaml", "JSON", help}},
		"a file for a search":    {"POST", searchPath, "multipart/form-data; boundary=x", "--x--", 415, apierror.ReasonRequestInvalid, []string{at + createDocument}},
		"frames for no stream":   {"POST", searchPath, "application/connect+json", "{}", 200, "", nil},
		"GET":                    {"GET", searchPath, "", "", 400, apierror.ReasonRequestInvalid, []string{"encoding=json", "-d", help}},
		"GET with a body":        {"GET", searchPath + "?encoding=json&message={}", "", "{}", 415, apierror.ReasonRequestInvalid, []string{"-G"}},
		"GET in YAML":            {"GET", searchPath + "?encoding=yaml&message=x", "", "", 415, apierror.ReasonRequestInvalid, []string{"encoding=json"}},
		"GET of a change":        {"GET", createDocument, "", "", 405, apierror.ReasonRequestInvalid, []string{"POST", "/docs/DocumentService#CreateDocument"}},
		"GET of a stream":        {"GET", granaryv1connect.EventServiceWatchEventsProcedure, "", "", 405, apierror.ReasonRequestInvalid, []string{"POST"}},
		"PUT":                    {"PUT", searchPath, "application/json", "{}", 405, apierror.ReasonRequestInvalid, []string{"POST"}},
		"a slash at the end":     {"POST", searchPath + "/", "application/json", "{}", 501, apierror.ReasonUnknownOperation, []string{"Did you mean " + at + searchPath + "?"}},
		"a method misspelt":      {"POST", "/granary.v1.SearchService/Serch", "", "{}", 501, apierror.ReasonUnknownOperation, []string{"Did you mean " + at + searchPath + "?"}},
		"and by GET":             {"GET", "/granary.v1.SearchService/Serch", "", "", 404, apierror.ReasonUnknownOperation, []string{"Did you mean " + at + searchPath + "?"}},
		"a service misspelt":     {"POST", "/granary.v1.SearcService/Search", "", "{}", 404, apierror.ReasonUnknownOperation, []string{"Did you mean " + at + searchPath + "?"}},
		"no package":             {"POST", "/SearchService/search", "", "{}", 404, apierror.ReasonUnknownOperation, []string{"Did you mean " + at + searchPath + "?"}},
		"a guess":                {"GET", "/api/documents", "", "", 404, apierror.ReasonUnknownOperation, []string{"DocumentService/ListDocuments?"}},
		"nothing near":           {"GET", "/cgi-bin/printenv", "", "", 404, apierror.ReasonUnknownOperation, []string{"Endpoint not found", at + "/docs"}},
		"a very long address":    {"GET", "/" + strings.Repeat("search", 1000), "", "", 404, apierror.ReasonUnknownOperation, []string{at + "/docs"}},
		"another HTTP method":    {"POST", "/health", "application/json", "{}", 405, apierror.ReasonRequestInvalid, []string{"GET"}},
		"a stream over HTTP/1.1": {"POST", "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", "", "{}", 505, apierror.ReasonRequestInvalid, []string{"HTTP/2"}},
	} {
		res, body := env.do(
			c.method,
			c.path,
			c.body,
			"Authorization",
			"Bearer "+env.token("editor"),
			"Content-Type",
			c.kind,
		)
		if res.StatusCode != c.status || body == "" {
			t.Errorf("%s: %d %q", name, res.StatusCode, body)
		}
		if allow := res.Header.Get("Allow"); (c.status == 405) != (allow != "") {
			t.Errorf("%s: Allow is %q", name, allow)
		}
		if c.reason != "" {
			t.Run(name, func(t *testing.T) { wantErrorBody(t, body, c.reason, c.says...) })
		}
	}
	if n := len(env.grains.all()); n != 0 {
		t.Errorf("%d of them reached a grain", n)
	}
	// Without a credential, all of them get the same authentication error.
	res, body := env.do(http.MethodPost, searchPath, "{}")
	if res.StatusCode != 401 || res.Header.Get("WWW-Authenticate") == "" {
		t.Errorf("%d %v", res.StatusCode, res.Header)
	}
	wantErrorBody(t, body, apierror.ReasonUnauthenticated, "Authorization: Bearer")
}

// J2: a JSON body is accepted with any Content-Type.
func TestJSONIsReadWithoutItsContentType_J2(t *testing.T) {
	env := start(t)
	env.grains.answer(knowledgeBaseReply("handbook", 1))
	for _, kind := range []string{"", "application/x-www-form-urlencoded", "text/plain;charset=UTF-8", "Application/JSON", "application/vnd.api+json"} {
		res, body := env.do(
			http.MethodPost,
			getKB,
			`{"name":"handbook"}`,
			"Authorization",
			"Bearer "+env.token("viewer"),
			"Content-Type",
			kind,
		)
		if res.StatusCode != 200 || !strings.Contains(body, "uid-handbook") ||
			res.Header.Get("Content-Type") != "application/json" {
			t.Errorf("%q: %d %s", kind, res.StatusCode, body)
		}
	}
}

// J2: clients without Connect's framing get streams as newline-delimited JSON.
func TestStreamsArePlainLines_J2(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	upload := func(body string) (*http.Response, string) {
		return env.do(
			http.MethodPost,
			granaryv1connect.DocumentServiceUploadDocumentProcedure,
			body,
			"Authorization",
			"Bearer "+env.token("editor"),
		)
	}
	res, body := upload(`{"spec":{"knowledgeBase":"handbook"}}` + "\n" + `{"data":"VGVh"} {"data":"IQ=="}`)
	if res.StatusCode != 200 || !strings.HasSuffix(body, "}\n") || strings.Count(body, "\n") != 1 ||
		!strings.Contains(body, `"documents/`) && !strings.Contains(body, "QUEUED") {
		t.Errorf("%d %q", res.StatusCode, body)
	}
	if got := env.blobs.body(t, "acme", env.grains.last(t).kb().GetAddDocument().GetSource().GetBlob()); got != "Tea!" {
		t.Errorf("it has %q", got)
	}
	for name, c := range map[string]struct{ body, says string }{
		"no JSON":    {`{"spec":{"knowledgeBase":"handbook"}} {"data":VGVh}`, "cannot be decoded"},
		"cut off":    {`{"spec":{"knowledgeBase":"handbook"}} {"data":"VGVh`, "cannot be decoded"},
		"too long":   {`{"spec":{"knowledgeBase":"handbook"}} {"data":"` + strings.Repeat("A", 6<<20) + `"}`, "exceeds this method's size limit"},
		"not a spec": {`{"data":"VGVh"}`, "must be a spec"},
	} {
		res, body = upload(c.body)
		if res.StatusCode != 400 || !strings.Contains(body, c.says) ||
			!strings.HasPrefix(body, `{"code":"invalid_argument"`) {
			t.Errorf("%s: %d %.300q", name, res.StatusCode, body)
		}
	}
	env.grains.answer(errorReply(5, apierror.ReasonKnowledgeBaseNotFound, "no such thing"))
	res, body = env.post(
		env.token("viewer"),
		granaryv1connect.EventServiceWatchEventsProcedure,
		`{"knowledgeBase":"handbook"}`,
	)
	if res.StatusCode != 404 {
		t.Errorf("%d %s", res.StatusCode, body)
	}
	wantErrorBody(t, body, apierror.ReasonKnowledgeBaseNotFound)
}

// form returns a multipart body of name and value pairs, and its content type. A name that starts with @ is
// a file name.
func form(t *testing.T, fields ...string) (body, kind string) {
	t.Helper()
	var out bytes.Buffer
	m := multipart.NewWriter(&out)
	for i := 0; i < len(fields); i += 2 {
		create := func(name string) (io.Writer, error) { return m.CreateFormFile("file", name) }
		name, isFile := strings.CutPrefix(fields[i], "@")
		if !isFile {
			create = m.CreateFormField
		}
		w, err := create(name)
		if err == nil {
			_, err = w.Write([]byte(fields[i+1]))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
	return out.String(), m.FormDataContentType()
}

// J2, C3: a form with files adds documents, in whatever order its parts come.
func TestFormsAddFiles_J2_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	big := strings.Repeat("A long text. ", 330_000) // more than one part of an upload
	send := func(path string, fields ...string) (*http.Response, string) {
		body, kind := form(t, fields...)
		return env.do(
			http.MethodPost,
			path,
			body,
			"Authorization",
			"Bearer "+env.token("editor"),
			"Content-Type",
			kind,
			"Idempotency-Key",
			"k",
		)
	}
	res, body := send(
		createDocument,
		"@a.md",
		"One",
		"metadata.team",
		"people",
		"ttl",
		"90s",
		"@big.txt",
		big,
		"metadata[due date]",
		"soon",
		"@c.txt",
		"",
		"knowledgeBase",
		"handbook",
		"typedMetadata",
		`{"pages":{"number":12}}`,
	)
	var answer struct {
		Results []struct{ Document struct{ Name string } }
	}
	if err := json.Unmarshal([]byte(body), &answer); err != nil || res.StatusCode != 200 || len(answer.Results) != 3 ||
		answer.Results[2].Document.Name == "" {
		t.Fatalf("%d %s", res.StatusCode, body)
	}
	var texts []string
	// ignores the quota check at the tenant
	added := slices.DeleteFunc(env.grains.all(), func(a grainCall) bool { return a.kind != "kb" })
	for i, a := range added {
		add := a.kb().GetAddDocument()
		texts = append(
			texts,
			add.GetSpec().GetDisplayName()+" "+fmt.Sprint(len(env.blobs.body(t, "acme", add.GetSource().GetBlob()))),
		)
		want := &v1.DocumentSpec{
			KnowledgeBase: "knowledgeBases/handbook",
			DisplayName:   add.GetSpec().GetDisplayName(),
			Metadata:      map[string]string{"team": "people", "due date": "soon"},
			Expiration:    add.GetSpec().GetExpiration(),
			TypedMetadata: map[string]*v1.MetadataValue{"pages": {Value: &v1.MetadataValue_Number{Number: 12}}},
		}
		if !proto.Equal(add.GetSpec(), want) || add.GetSpec().GetTtl().GetSeconds() != 90 {
			t.Errorf("added %v", add.GetSpec())
		}
		if key := []string{"k", "k.2", "k.3"}[i]; a.kb().GetHeader().GetIdempotencyKey() != key {
			t.Errorf("the key is %q, want %q", a.kb().GetHeader().GetIdempotencyKey(), key)
		}
	}
	if want := []string{"a.md 3", fmt.Sprint("big.txt ", len(big)), "c.txt 0"}; !slices.Equal(texts, want) {
		t.Errorf("added %q, want %q", texts, want)
	}
	// The other method that users try, with a text instead of a file.
	res, body = send(
		granaryv1connect.DocumentServiceUploadDocumentProcedure,
		"spec",
		`{"knowledgeBase":"handbook"}`,
		"text",
		"Tea",
		"documentId",
		"12",
	)
	if res.StatusCode != 200 ||
		!strings.HasPrefix(strings.ReplaceAll(body, " ",
			""), `{"document":{`) || env.grains.last(t).kb().GetAddDocument().GetSpec().GetDocumentId() != "12" {
		t.Errorf("%d %s", res.StatusCode, body)
	}
}

func TestInvalidFormsAddNothing_J2(t *testing.T) {
	env := start(t)
	env.grains.answer(&nodev1.TenantReply{Result: &nodev1.TenantReply_Done{}})
	good := []string{"knowledgeBase", "handbook", "@a.txt", "text"}
	for name, c := range map[string]struct {
		fields []string
		says   string
	}{
		"no file":              {good[:2], "-F file=@"},
		"no knowledge base":    {good[2:], "-F knowledgeBase="},
		"a field misspelt":     {append([]string{"displayname", "x"}, good...), `Unknown form field \"displayname\"`},
		"a value of no type":   {append([]string{"ttl", "soon"}, good...), "Invalid form fields"},
		"an object broken off": {append([]string{"metadata", `{"a":`}, good...), "must be a JSON object"},
		"too much in fields":   {append([]string{"text", strings.Repeat("a", 3<<20), "origin", strings.Repeat("a", 3<<20)}, good...), "fields exceed the size limit"},
		"inside of a text":     {append([]string{"displayName.x", "x"}, good...), "has no subfields"},
	} {
		body, kind := form(t, c.fields...)
		res, out := env.do(
			http.MethodPost,
			createDocument,
			body,
			"Authorization",
			"Bearer "+env.token("editor"),
			"Content-Type",
			kind,
		)
		if res.StatusCode != 400 || !strings.Contains(out, c.says) ||
			!strings.Contains(out, apierror.ReasonRequestInvalid) {
			t.Errorf("%s: %d %s", name, res.StatusCode, out)
		}
		// An unauthenticated caller does not learn what is wrong with a form.
		res, out = env.do(http.MethodPost, createDocument, body, "Authorization", "Bearer x", "Content-Type", kind)
		if res.StatusCode != 401 || strings.Contains(out, c.says) {
			t.Errorf("%s, of a stranger: %d %s", name, res.StatusCode, out)
		}
	}
	body, kind := form(t, good...)
	for name, broken := range map[string][2]string{"cut off": {body[:len(body)-30], kind}, "no boundary": {body, "multipart/form-data"}, "another one": {body, kind + "x"}} {
		res, out := env.do(
			http.MethodPost,
			createDocument,
			broken[0],
			"Authorization",
			"Bearer "+env.token("editor"),
			"Content-Type",
			broken[1],
		)
		if res.StatusCode != 400 || !strings.Contains(out, "form") {
			t.Errorf("%s: %d %s", name, res.StatusCode, out)
		}
	}
	for _, a := range env.grains.all() {
		if a.kind == "kb" {
			t.Errorf("a knowledge base was asked %v", a)
		}
	}
}

// J2: the API reference is public, and uses the server's own URL.
func TestTheReferenceIsPublic_J2(t *testing.T) {
	env := start(t)
	for path, has := range map[string]string{
		"/docs":               env.url + searchPath,
		"/docs/SearchService": `id="Search"`,
		"/docs/errors":        `id="KNOWLEDGE_BASE_NOT_FOUND"`,
		"/docs/page.css":      "prefers-color-scheme",
		"/docs/page.js":       "clipboard",
		"/openapi.yaml":       "url: " + env.url + "\n",
		"/openapi.json":       `"url": "` + env.url + `"`,
	} {
		res, body := env.do(http.MethodGet, path, "")
		if res.StatusCode != 200 || !strings.Contains(body, has) ||
			!strings.Contains(res.Header.Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("%s: %d %v %.300s", path, res.StatusCode, res.Header, body)
		}
	}
	for path, to := range map[string]string{"/docs/": "../docs"} {
		req, err := http.NewRequest(http.MethodGet, env.url+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		res, err := httpClient(t, false).Transport.RoundTrip(req)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if res.StatusCode != 302 || res.Header.Get("Location") != to {
			t.Errorf("%s leads to %d %s", path, res.StatusCode, res.Header.Get("Location"))
		}
	}
	// A Host with shell metacharacters does not get into the example commands.
	req, err := http.NewRequest(http.MethodGet, env.url+"/docs", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Host = "a;b$(c)"
	res, err := httpClient(t, false).Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	var page bytes.Buffer
	if _, err := page.ReadFrom(res.Body); err != nil || strings.Contains(page.String(), "a;b") ||
		!strings.Contains(page.String(), "127.0.0.1:8080") {
		t.Errorf("%d %v", res.StatusCode, err)
	}
}
