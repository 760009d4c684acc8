package sharepoint_test

import (
	"encoding/json"
	"net/http"
	"path"
	"strings"
	"testing"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/connector/sharepoint"
)

// history gives the file readme.txt versions, newest first. Each is an id and, after a space, its level if Graph
// reports one. A version's content is its id.
type history struct {
	level    string // of the file
	versions []string
}

func (h *history) serve(next ct.Transport) ct.Transport {
	return func(r *http.Request) (*http.Response, error) {
		current, _, _ := strings.Cut(h.versions[0], " ")
		file := ct.Object{
			"id":              "4",
			"name":            "readme.txt",
			"eTag":            current,
			"file":            ct.Object{},
			"parentReference": ct.Object{"id": ct.SyncedID},
		}
		if strings.Contains(r.URL.Query().Get("$select"), "publication") {
			file["publication"] = ct.Object{"level": h.level, "versionId": current}
		}
		var body any
		switch part := strings.TrimPrefix(r.URL.Path, "/v1.0/drives/b!1"); {
		case part == "/root/delta":
			body = ct.Object{"value": []any{file}, "@odata.deltaLink": r.URL.String()}
		case part == "/items/4":
			body = file
		case part == "/items/4/versions":
			var list []ct.Object
			for _, v := range h.versions {
				id, level, _ := strings.Cut(v, " ")
				list = append(list, ct.Object{"id": id, "publication": ct.Object{"level": level}})
			}
			body = ct.Object{"value": list}
		case part == "/items/4/content":
			return ct.Respond(r, http.StatusOK, current)
		case part == "/items/4/versions/"+current+"/content":
			return ct.Respond(r, http.StatusBadRequest, "")
		case strings.HasPrefix(part, "/items/4/versions/"):
			return ct.Respond(r, http.StatusOK, path.Base(path.Dir(part)))
		default:
			return next(r)
		}
		text, _ := json.Marshal(body)
		return ct.Respond(r, http.StatusOK, string(text))
	}
}

func TestReadersGetTheLastPublishedVersion_K6(t *testing.T) {
	values, network := startFake(t, ct.NewTree()), ct.Loopback(t)
	for name, c := range map[string]struct {
		history
		drafts, want string
	}{
		"published":              {history{"published", []string{"2.0", "1.0"}}, "", "2.0"},
		"minor version":          {history{"draft", []string{"2.2", "2.1", "2.0", "1.0"}}, "", "2.0"},
		"awaits approval":        {history{"draft", []string{"3.0", "2.0 draft", "1.0 published"}}, "", "1.0"},
		"never published":        {history{"draft", []string{"0.2", "0.1"}}, "", ""},
		"checked out":            {history{"checkout", []string{"2.0", "1.0"}}, "", "2.0"},
		"checked out as a draft": {history{"checkout", []string{"1.1", "1.0"}}, "", "1.0"},
		"drafts are wanted":      {history{"draft", []string{"1.1", "1.0"}}, "sync", "1.1"},
	} {
		source, warnings := ct.OpenWithWarnings(
			t,
			sharepoint.Type(),
			ct.With(values, "drafts", c.drafts),
			c.serve(network),
		)
		var got string
		var err error
		if item, ok := ct.List(t, source)["readme.txt"]; ok {
			got, err = ct.Read(t.Context(), source, item)
		}
		if got != c.want || err != nil || strings.Contains(warnings.String(), "readme.txt") != (c.want == "") {
			t.Errorf("%s: got %q, want %q: %v %s", name, got, c.want, err, warnings)
		}
	}
}

func TestADraftThatIsSavedDuringARunIsNotFetched_K6(t *testing.T) {
	h := &history{"published", []string{"1.0"}}
	c := ct.Open(t, sharepoint.Type(), startFake(t, ct.NewTree()), h.serve(ct.Loopback(t)))
	item := ct.List(t, c)["readme.txt"]
	*h = history{"draft", []string{"1.1", "1.0"}}
	if got, err := ct.Read(t.Context(), c, item); err == nil {
		t.Errorf("fetched version %s", got)
	}
}

func TestACursorThatDoesNotReportDraftsHasExpired_K6(t *testing.T) {
	values := startFake(t, ct.NewTree())
	c := ct.Open(t, sharepoint.Type(), values, ct.Loopback(t)).(connector.ChangeLister)
	_, err := c.Changes(t.Context(), ct.SyncedID+" "+values["api_url"]+"/v1.0/drives/b!1/root/delta?token=4", nil)
	if connector.KindOf(err) != connector.CursorExpired {
		t.Error(err)
	}
}
