package node_test

import (
	"bytes"
	"io"
	"math"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/client"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
)

// These ids have the same nearest double.
const (
	ownerID    = "1234567890123456789"
	otherOwner = "1234567890123456700"
)

// postOwned posts a body, and fails unless the response has the status and contains want.
func postOwned(t *testing.T, s *nodetest.Server, path, contentType, body string, status int, want string) string {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header = http.Header{"Authorization": {"Bearer " + s.Token}, "Content-Type": {contentType}}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != status || !strings.Contains(string(data), want) {
		t.Fatalf("%s: status %d, %s (%v); want %d with %s", path, res.StatusCode, data, err, status, want)
	}
	return string(data)
}

func addOwned(t *testing.T, s *nodetest.Server, name string, owner *granaryv1.MetadataValue) *granaryv1.Document {
	t.Helper()
	r, err := s.Documents.CreateDocument(t.Context(), &granaryv1.CreateDocumentRequest{
		Spec: &granaryv1.DocumentSpec{
			KnowledgeBase: "deals",
			DisplayName:   name,
			TypedMetadata: map[string]*granaryv1.MetadataValue{"owner": owner},
		},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: "The contract is " + name + "."}})
	if err != nil {
		t.Fatal(err)
	}
	return s.Settle(t, r.GetDocument().GetName())
}

func checkOwnerFilters(t *testing.T, s *nodetest.Server, kb string) {
	t.Helper()
	for filter, want := range map[string]string{
		"= " + ownerID:            "mine",
		"= 1234567890123456788":   "",
		"!= " + ownerID:           "highest lowest text theirs",
		"> " + otherOwner:         "highest mine text",
		"<= " + ownerID:           "lowest mine theirs",
		"< 1234567890123456789.5": "lowest mine theirs",
		"IN [" + otherOwner + ", 18446744073709551615]": "highest theirs",
		"= 18446744073709551614":                        "",
		"< -9223372036854775807":                        "lowest",
	} {
		for _, mode := range []granaryv1.SearchMode{granaryv1.SearchMode_SEARCH_MODE_KEYWORD, granaryv1.SearchMode_SEARCH_MODE_VECTOR} {
			r, err := s.Search.Search(t.Context(), &granaryv1.SearchRequest{
				KnowledgeBase: kb,
				Query:         "contract",
				Filter:        "metadata.owner " + filter,
				Retrieval:     &granaryv1.RetrievalConfig{Mode: &mode},
			})
			var found []string
			for _, hit := range r.GetHits() {
				found = append(found, hit.GetDisplayName())
			}
			if slices.Sort(found); err != nil || strings.Join(found, " ") != want {
				t.Errorf("%s, %v, owner %s: found %v (%v), want %s", kb, mode, filter, found, err, want)
			}
		}
	}
}

func TestFiltersTell64BitIntegersApart_C5(t *testing.T) {
	t.Parallel()
	for place, edit := range map[string]func(*node.Config){"embedded": func(*node.Config) {}, "qdrant": withQdrant(qdranttest.New(t, "").Addr())} {
		t.Run(place, func(t *testing.T) {
			s := nodetest.Start(t, edit)
			s.CreateKB(t, "deals")
			mine := addOwned(t, s, "mine", client.Integer(int64(1234567890123456789)))
			addOwned(t, s, "theirs", client.Integer(int64(1234567890123456700)))
			addOwned(t, s, "highest", client.Integer(uint64(math.MaxUint64)))
			addOwned(t, s, "lowest", client.Integer(int64(math.MinInt64)))
			addOwned(t, s, "text", meta("1234567890123456790"))

			owner := mine.GetTypedMetadata()["owner"]
			if owner.GetDecimal() != ownerID || owner.GetNumber() != 1234567890123456789 {
				t.Errorf("owner is %v", owner)
			}
			owner.Decimal = "" // a client of an earlier release writes back what it has read
			mine.TypedMetadata["signed"] = meta(true)
			if _, err := s.Documents.UpdateDocument(t.Context(), &granaryv1.UpdateDocumentRequest{Document: mine,
				UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"typed_metadata"}}}); err != nil {
				t.Fatal(err)
			}
			s.Restart()
			checkOwnerFilters(t, s, "deals")

			if _, err := importKB(
				t,
				s.Clients,
				"copy",
				"",
				exportKB(t, s.Clients, "deals", granaryv1.Compression_COMPRESSION_NONE),
			); err != nil {
				t.Fatal(err)
			}
			list, err := s.Documents.ListDocuments(t.Context(), &granaryv1.ListDocumentsRequest{Parent: "copy"})
			if err != nil {
				t.Fatal(err)
			}
			for _, d := range list.GetDocuments() {
				s.Settle(t, d.GetName())
			}
			checkOwnerFilters(t, s, "copy")
		})
	}
}

func multipartBody(fields ...string) (contentType, body string) {
	var b bytes.Buffer
	w := multipart.NewWriter(&b)
	for pair := range slices.Chunk(fields, 2) {
		_ = w.WriteField(pair[0], pair[1])
	}
	file, _ := w.CreateFormFile("file", "upload.txt")
	_, _ = io.WriteString(file, "An uploaded contract.")
	_ = w.Close()
	return w.FormDataContentType(), b.String()
}

func TestJSONRoutesKeep64BitIntegers_C5(t *testing.T) {
	t.Parallel()
	const asJSON, create = "application/json", "/granary.v1.DocumentService/CreateDocument"
	events := make(chan string, 16)
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		select {
		case events <- string(body):
		default:
		}
	}))
	t.Cleanup(receiver.Close)
	s := nodetest.Start(t, (&hookReceiver{Server: receiver}).allow)
	s.CreateKB(t, "deals")
	addOwned(t, s, "theirs", client.Integer(int64(1234567890123456700)))
	postOwned(
		t,
		s,
		"/granary.v1.WebhookService/CreateWebhook",
		asJSON,
		`{"webhook": {"url": "`+receiver.URL+`", "eventTypes": ["document.ready"]}}`,
		200,
		"",
	)

	spec := func(number string) string {
		return `{"text": "My contract.", "spec": {"knowledgeBase": "deals", "documentId": "mine", "displayName": "mine", "typedMetadata": {"owner": {"number": ` + number + `}}}}`
	}
	postOwned(t, s, create, asJSON, spec("18446744073709551617"), 400, "cannot be stored exactly")
	postOwned(t, s, create, asJSON, spec(ownerID), 200, `"number":`+ownerID)
	s.Settle(t, "knowledgeBases/deals/documents/mine")
	for event := range events {
		if strings.Contains(event, "mine") {
			if !strings.Contains(event, `"owner":`+ownerID) {
				t.Errorf("webhook payload: %s", event)
			}
			break
		}
	}
	for path, query := range map[string]string{
		"/dify/retrieval": `{"knowledge_id": "deals", "query": "contract", "metadata_condition": {"conditions": [{"name": "owner", "comparison_operator": "=", "value": ` + ownerID + `}]}}`,

		"/v1/vector_stores/vs_deals/search": `{"query": "contract", "filters": {"type": "eq", "key": "owner", "value": ` + ownerID + `}}`,
	} {
		if got := postOwned(t, s, path, asJSON, query, 200, `"owner":`+ownerID); strings.Contains(got, "theirs") {
			t.Errorf("%s: %s", path, got)
		}
	}

	contentType, body := multipartBody("knowledgeBase", "deals", "typedMetadata", `{"owner": {"number": `+ownerID+`}}`)
	postOwned(t, s, create, contentType, body, 200, `"number":`+ownerID)

	contentType, body = multipartBody("purpose", "assistants")
	file := regexp.MustCompile(`"id":"([^"]+)"`).FindStringSubmatch(postOwned(t, s, "/v1/files", contentType, body, 200, `"id"`))[1]
	const files = "/v1/vector_stores/vs_deals/files"
	postOwned(t, s, files, asJSON, `{"file_id": "`+file+`", "attributes": {"owner": 18446744073709551617}}`, 400,
		"cannot be stored exactly")
	postOwned(
		t,
		s,
		files,
		asJSON,
		`{"file_id": "`+file+`", "attributes": {"owner": `+ownerID+`}}`,
		200,
		`"owner":`+ownerID,
	)
	postOwned(t, s, files+"/"+file, asJSON, `{"attributes": {"owner": 1234567890123456800}}`,
		200, `"owner":1234567890123456800`)
}
