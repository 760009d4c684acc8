package openai

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestL1_FilesComeInFormsWhoseFieldsHaveAnyOrder(t *testing.T) {
	long := strings.Repeat("0123456789", piece/5) // several messages
	for _, form := range []string{
		fields("file|größe.txt", long, "purpose", "assistants", "expires_after[anchor]", "created_at", "expires_after[seconds]", "3600"),
		fields("purpose", "assistants", "expires_after[anchor]", "created_at", "expires_after[seconds]", "3600", "file|größe.txt", long),
	} {
		a := &api{}
		status, _, body := serve(t, a)("POST", "/v1/files", formType, form)
		if status != 200 || !slices.Equal(a.parts, []string{long}) || len(a.files) != 1 {
			t.Fatalf("%d %s", status, body)
		}
		spec := a.files[0].GetSpec()
		if spec.GetDisplayName() != "größe.txt" || spec.GetPurpose() != "assistants" ||
			spec.GetTtl().AsDuration() != time.Hour ||
			spec.GetMediaType() != "" {
			t.Errorf("%v", spec)
		}
		if !strings.Contains(body, `"id":"file-1"`) || !strings.Contains(body, `"expires_at":null`) {
			t.Error(body)
		}
	}
}

func TestL1_FormsThatBreakOffMakeNoFile(t *testing.T) {
	whole := fields("purpose", "assistants", "file|a.txt", strings.Repeat("0123456789", 100))
	a := &api{}
	call := serve(t, a)
	for _, cut := range []int{len(whole) - 5, len(whole) - 30, len(whole) / 2, 60, 3, 0} {
		if status, _, body := call("POST", "/v1/files", formType, whole[:cut]); status != 400 {
			t.Errorf("cut at %d: %d %s", cut, status, body)
		}
	}
	if len(a.files) != 0 {
		t.Errorf("files were made: %v", a.files)
	}
	for form, want := range map[string]string{
		fields("purpose", "assistants"):                                              "'file'",
		fields("file|a.txt", "x"):                                                    "'purpose'",
		fields("purpose", strings.Repeat("x", 5000)):                                 "too long",
		fields("file|a", "x", "file|b", "y"):                                         "exactly one file",
		fields("file|a", "x", "purpose", "p", "expires_after[anchor]", "created_at"): "number of seconds",
	} {
		if status, _, body := call(
			"POST",
			"/v1/files",
			formType,
			form,
		); status != 400 ||
			!strings.Contains(body, want) {
			t.Errorf("%d %s, want %s", status, body, want)
		}
	}
	if status, _, body := call(
		"POST",
		"/v1/files",
		jsonType,
		"{}",
	); status != 400 ||
		!strings.Contains(body, "multipart/form-data") {
		t.Errorf("%d %s", status, body)
	}
}

func TestL1_NothingIsRevealedBeforeAuthentication_B1(t *testing.T) {
	call := serve(t, &api{})
	for pattern := range (&server{}).handlers() {
		method, path, _ := strings.Cut(pattern, " ")
		path = strings.NewReplacer("{store}", "!", "{file}", "!", "{batch}", "!", "{upload}", "!").Replace(path)
		for _, body := range []string{"", "{", fields("file|a", "x", "data|a", "x")} {
			if status, h, got := call(
				method,
				path,
				"bad "+formType,
				body,
			); status != 401 || !strings.Contains(got, "UNAUTHENTICATED") ||
				h.Get("X-Should-Retry") != "false" {
				t.Errorf("%s with %.10q: %d %s", pattern, body, status, got)
			}
		}
	}
	if status, _, got := call("PATCH", "/v1/threads", "bad ", ""); status != 401 {
		t.Errorf("%d %s", status, got)
	}
	if status, _, got := call(
		"PATCH",
		"/v1/threads",
		"",
		"",
	); status != 404 || !strings.Contains(got, "PATCH /v1/threads") || !strings.Contains(got, "POST /v1/vector_stores") ||
		!strings.Contains(got, "GET /v1/models") {
		t.Errorf("%d %s", status, got)
	}
	if status, _, got := call("GET", "/v1/vector_stores/vs_x", "", ""); status != 404 || !strings.Contains(got,
		"No vector store found with id 'vs_x'") {
		t.Errorf("%d %s", status, got)
	}
}

func TestL1_PollReturnsWhenAFileIsDone(t *testing.T) {
	a := &api{state: v1.DocumentState_DOCUMENT_STATE_CANCELLED}
	call := serve(t, a)
	const path = "/v1/vector_stores/vs_x/files/file-1"
	if _, _, body := call("GET", path, "", ""); !strings.Contains(body, `"status":"cancelled"`) {
		t.Error(body)
	}
	if _, _, body := call(
		"GET",
		path+"?poll",
		"",
		"",
	); !strings.Contains(
		body,
		`"status":"failed","last_error":{"code":"server_error"`,
	) {
		t.Error(body)
	}
	a.state = v1.DocumentState_DOCUMENT_STATE_EMBEDDING
	if _, _, body := call("GET", path, "", ""); !strings.Contains(body, `"status":"in_progress"`) {
		t.Error(body)
	}
	if _, _, body := call("GET", path+"?poll", "", ""); !strings.Contains(body, `"status":"completed"`) {
		t.Error("the client was not kept until the file was done:", body)
	}
}

func TestL1_SeveralQueriesShareOneAnswer(t *testing.T) {
	a := &api{}
	status, _, body := serve(t, a)(
		"POST",
		"/v1/vector_stores/x/search",
		jsonType,
		`{"query":["one","two"],"max_num_results":2,"ranking_options":{"ranker":"none","score_threshold":0.2,"hybrid_search":{"embedding_weight":3,"text_weight":1}}}`,
	)
	var got results
	if err := json.Unmarshal([]byte(body), &got); err != nil || status != 200 {
		t.Fatalf("%d %s", status, body)
	}
	if len(got.Data) != 2 || got.Data[0].Score != 1 || got.Data[1].Score != 1 || len(got.SearchQuery) != 2 ||
		len(got.Granary.Corrections) != 2 {
		t.Error(body)
	}
	r := a.searches[1].GetRetrieval()
	if a.searches[1].GetQuery() != "two" || r.GetRerank() || r.GetMinScore() != 0.2 || r.GetKeywordWeight() != 0.25 ||
		r.GetFusion() != v1.Fusion_FUSION_CONVEX {
		t.Errorf("%v", a.searches[1])
	}
	for body, param := range map[string]string{
		`{}`:                                 `"query"`,
		`{"query":""}`:                       `"query"`,
		`{"query":7}`:                        `"query"`,
		`{"query":"a","max_num_results":51}`: `"max_num_results"`,
		`{"query":"a","filter":{}}`:          `"filter"`,
		`{"query":"a","ranking_options":{"score_threshold":2}}`: `"ranking_options.score_threshold"`,
		`{"query":"a","ranking_options":{"ranker":"x"}}`:        `"ranking_options.ranker"`,
		`{"query":"a","filters":{"type":"eq"}}`:                 `"filters.key"`,
	} {
		if status, _, got := serve(
			t,
			a,
		)(
			"POST",
			"/v1/vector_stores/x/search",
			jsonType,
			body,
		); status != 400 ||
			!strings.Contains(got, `"param":`+param) {
			t.Errorf("%s: %d %s", body, status, got)
		}
	}
}

func TestL1_AnUploadIsItsParts(t *testing.T) {
	a := &api{}
	call := serve(t, a)
	id := func(body string) string {
		var got struct{ ID string }
		if err := json.Unmarshal([]byte(body), &got); err != nil || got.ID == "" {
			t.Fatal(body)
		}
		return got.ID
	}
	_, _, body := call(
		"POST",
		"/v1/uploads",
		jsonType,
		`{"bytes":6,"filename":"a.txt","mime_type":"text/plain","purpose":"assistants"}`,
	)
	upload := "/v1/uploads/" + id(body)
	_, _, one := call("POST", upload+"/parts", formType, fields("data|upload", "abc"))
	_, _, two := call("POST", upload+"/parts", formType, fields("data|upload", "def"))
	if status, _, body := call(
		"POST",
		upload+"/complete",
		jsonType,
		`{"part_ids":["`+id(one)+`"]}`,
	); status != 400 ||
		!strings.Contains(body, "3 bytes") {
		t.Errorf("%d %s", status, body)
	}
	all := `{"part_ids":["` + id(one) + `","` + id(two) + `"]}`
	for range 2 { // the second time simulates a lost response
		if status, _, body := call(
			"POST",
			upload+"/complete",
			jsonType,
			all,
		); status != 200 || !strings.Contains(body, `"status":"completed"`) ||
			!strings.Contains(body, `"file":{"id":"file-1"`) {
			t.Errorf("%d %s", status, body)
		}
	}
	if len(a.files) != 2 || a.files[0].GetSpec().GetRequestId() == "" ||
		a.files[0].GetSpec().GetRequestId() != a.files[1].GetSpec().GetRequestId() {
		t.Errorf("%v", a.files)
	}
	if _, _, body := call("POST", upload+"/cancel", jsonType, ""); !strings.Contains(body, `"status":"cancelled"`) {
		t.Error(body)
	}
	if status, _, body := call("POST", "/v1/uploads/upload_x/cancel", jsonType, ""); status != 404 {
		t.Errorf("%d %s", status, body)
	}
}

func TestL1_IdsSayWhatIsToBeRemembered(t *testing.T) {
	now := time.Now()
	for range 100 {
		if id := newBase(); !generatedID.MatchString(id) || !baseID.MatchString(id) {
			t.Errorf("%q", id)
		}
		if id := newBatch(now); !batchID.MatchString(id) || batchCreateTime(id) != now.Unix() {
			t.Errorf("%q is of %d", id, batchCreateTime(id))
		}
	}
}
