package node_test

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// difyAnswer has the response fields that Dify reads.
type difyAnswer struct {
	status  int
	Records []struct {
		Content  *string        `json:"content"`
		Score    *float64       `json:"score"`
		Title    *string        `json:"title"`
		Metadata map[string]any `json:"metadata"`
	} `json:"records"`
	Code    int    `json:"error_code"`
	Message string `json:"error_msg"`
}

// titles returns the sorted titles of the records.
func (a difyAnswer) titles() string {
	var out []string
	for _, r := range a.Records {
		out = append(out, *r.Title)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

func meta(value any) *granaryv1.MetadataValue {
	switch v := value.(type) {
	case int:
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Number{Number: float64(v)}}
	case bool:
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Boolean{Boolean: v}}
	case time.Time:
		return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Time{Time: timestamppb.New(v)}}
	}
	return &granaryv1.MetadataValue{Value: &granaryv1.MetadataValue_Text{Text: value.(string)}}
}

// dify sends a retrieval request, as Dify does.
func dify(t *testing.T, s *nodetest.Server, authorization, body string) difyAnswer {
	t.Helper()
	req, err := http.NewRequestWithContext(
		t.Context(),
		http.MethodPost,
		s.URL+"/dify/retrieval",
		strings.NewReader(body),
	)
	if err != nil {
		t.Fatal(err)
	}
	if body != "" { // earlier versions of Dify probe an endpoint without a body
		req.Header.Set("Content-Type", "application/json")
	}
	req.Header.Set("Authorization", authorization)
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	data, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	out := difyAnswer{status: res.StatusCode}
	if err := json.Unmarshal(data, &out); err != nil {
		t.Fatalf("%s: %v", data, err)
	}
	if out.status == http.StatusOK && out.Records == nil {
		t.Errorf("%s has no list of records", data)
	}
	return out
}

// L1: the requests that Dify sends to register an endpoint and to retrieve.
func TestDifyAsksAKnowledgeBase_L1(t *testing.T) {
	s := nodetest.Start(t)
	s.CreateKB(t, "handbook")
	for name, values := range map[string]map[string]*granaryv1.MetadataValue{
		"one.md": {
			"team": meta("search"),
			"year": meta(2025),
			"due":  meta(time.Date(2025, 6, 1, 0, 0, 0, 0, time.UTC)),
		},
		"two.md": {
			"team": meta("100% sure"),
			"year": meta(2026),
			"due":  meta(time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)),
		},
		"six.md": {"final": meta(true)},
	} {
		r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
			Spec: &granaryv1.DocumentSpec{
				KnowledgeBase: "handbook",
				DisplayName:   name,
				TypedMetadata: values,
				Origin:        "docs/" + name,
			},
			Source: &granaryv1.CreateDocumentRequest_Text{
				Text: "The signing key " + name + " is rotated each spring.",
			},
		})
		if err != nil {
			t.Fatal(err)
		}
		s.Settle(t, r.GetDocument().GetName())
	}
	key := "Bearer " + s.Token
	for _, probe := range []string{"", `{"knowledge_id":"","query":"","retrieval_setting":{"top_k":1,"score_threshold":0.0}}`} {
		if a := dify(t, s, key, probe); a.status != http.StatusOK || len(a.Records) != 0 {
			t.Errorf("registering with %q: %+v", probe, a)
		}
		if a := dify(t, s, "Bearer wrong",
			probe); a.status != http.StatusUnauthorized || a.Code != 1002 || a.Message == "" {
			t.Errorf("registering a wrong key with %q: %+v", probe, a)
		}
	}
	ask := func(setting, condition string) difyAnswer {
		t.Helper()
		return dify(
			t,
			s,
			key,
			`{"retrieval_setting":`+setting+`,"query":"when is the signing key rotated?","knowledge_id":"handbook","metadata_condition":`+condition+`}`,
		)
	}
	all := ask(`{"top_k":3,"score_threshold":0.0}`, `null`)
	if all.titles() != "one.md six.md two.md" {
		t.Fatalf("found %+v", all)
	}
	best := all.Records[0]
	if *best.Score <= 0 || *best.Score > 1 || !strings.Contains(*best.Content, "rotated") ||
		best.Metadata["document_id"] == "" ||
		best.Metadata["path"] != "docs/"+*best.Title {
		t.Errorf("a record is %+v", best)
	}
	if one := ask(`{"top_k":1,"score_threshold":0.1}`, `null`); len(one.Records) != 1 {
		t.Errorf("top_k of 1 gives %+v", one)
	}
	if none := ask(`{"top_k":3,"score_threshold":1}`, `null`); none.status != http.StatusOK || len(none.Records) != 0 {
		t.Errorf("a threshold of 1 gives %+v", none)
	}
	for condition, want := range difyConditions {
		a := ask(`{"top_k":10,"score_threshold":0.0}`, `{"logical_operator":"and","conditions":[`+condition+`]}`)
		if a.status != http.StatusOK || a.titles() != want {
			t.Errorf("%s finds %q (%d %s), want %q", condition, a.titles(), a.status, a.Message, want)
		}
	}
	for body, want := range map[string][2]int{
		`{"knowledge_id":"nowhere","query":"x"}`: {http.StatusNotFound, 2001},
		`{"knowledge_id":"No Id","query":"x"}`:   {http.StatusNotFound, 2001},
		`{"knowledge_id":"handbook","query":"x","metadata_condition":{"conditions":[{"name":"a","comparison_operator":"like","value":"b"}]}}`: {http.StatusBadRequest, 400},
		`{"knowledge_id":`: {http.StatusBadRequest, 400},
		`{"knowledge_id":"handbook","query":"` + strings.Repeat("x", 1<<20) + `"}`: {http.StatusBadRequest, 400},
	} {
		if a := dify(t, s, key, body); a.status != want[0] || a.Code != want[1] || a.Message == "" {
			t.Errorf("%.100s: %+v", body, a)
		}
	}
}

// difyConditions maps a condition for each operator to the documents that it matches.
var difyConditions = map[string]string{
	`{"name":"team","comparison_operator":"contains","value":"00%"}`:               "two.md",
	`{"name":"team","comparison_operator":"not contains","value":"sea"}`:           "six.md two.md",
	`{"name":"team","comparison_operator":"start with","value":"sea"}`:             "one.md",
	`{"name":"team","comparison_operator":"end with","value":"sure"}`:              "two.md",
	`{"name":"team","comparison_operator":"is","value":"search"}`:                  "one.md",
	`{"name":"team","comparison_operator":"is not","value":"search"}`:              "six.md two.md",
	`{"name":"team","comparison_operator":"in","value":["search","x"]}`:            "one.md",
	`{"name":"team","comparison_operator":"not in","value":["search","x"]}`:        "six.md two.md",
	`{"name":"team","comparison_operator":"empty"}`:                                "six.md",
	`{"name":"team","comparison_operator":"not empty","value":null}`:               "one.md two.md",
	`{"name":"year","comparison_operator":"=","value":2025}`:                       "one.md",
	`{"name":"year","comparison_operator":"≠","value":2025}`:                       "six.md two.md",
	`{"name":"year","comparison_operator":">","value":2025}`:                       "two.md",
	`{"name":"year","comparison_operator":"<","value":2025.5}`:                     "one.md",
	`{"name":"year","comparison_operator":"≥","value":"2026"}`:                     "two.md",
	`{"name":"year","comparison_operator":"≤","value":2026}`:                       "one.md two.md",
	`{"name":"due","comparison_operator":"before","value":1767225600}`:             "one.md",
	`{"name":"due","comparison_operator":"after","value":"2026-01-01"}`:            "two.md",
	`{"name":"final","comparison_operator":"is","value":true}`:                     "six.md",
	`{"name":"team","comparison_operator":"is","value":"\" OR document != \""}`:    "",
	`{"name":"team\" : \"*\" OR name","comparison_operator":"is","value":"x\\\""}`: "",
}
