package confluence_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
)

const token = "correct-horse"

// The editions.
const (
	cloud      = "Cloud"
	dataCenter = "DataCenter"
	legacy     = "DataCenter8" // has space permissions only in JSON-RPC
)

// fake is Confluence as its documentation and its known bugs describe it. The folders below the root are
// spaces. PDF files are attachments, and all other nodes are pages.
type fake struct {
	tree       *ct.Tree
	edition    string
	unlicensed string // an account that may not use Confluence, whatever its groups
}

func startFake(t *testing.T, tree *ct.Tree, edition string) connector.Values {
	return (&fake{tree: tree, edition: edition}).start(t)
}

func (f *fake) start(t *testing.T) connector.Values {
	address := ct.Serve(t, f.serve)
	if f.edition == cloud {
		return connector.Values{
			"url":      address,
			"edition":  "cloud",
			"spaces":   ct.Synced,
			"username": "sync@example.com",
			"token":    token,
		}
	}
	return connector.Values{"url": address + "/wiki", "spaces": ct.Synced, "token": token}
}

func (f *fake) serve(w http.ResponseWriter, r *http.Request) {
	name, password, _ := r.BasicAuth()
	known := password == token || r.Header.Get("Authorization") == "Bearer "+token
	path, ok := strings.CutPrefix(strings.TrimPrefix(r.URL.Path, "/ex/confluence/1"), "/wiki")
	var body any
	switch {
	case !ok:
	case !known: // a bad token makes the caller anonymous
		body = ct.Object{"type": "anonymous", "results": []any{}}
	case name == "viewer" && (strings.HasSuffix(path, "/permissions") || strings.HasPrefix(path, "/rpc")):
		w.WriteHeader(http.StatusForbidden)
		return
	case path == "/rest/api/user/current":
		body = f.user("sync")
	case path == "/rest/api/user":
		body = f.user(r.FormValue("accountId") + strings.TrimPrefix(r.FormValue("key"), "key-"))
	case path == "/rest/api/content/search", path == "/rest/api/content" && f.edition != cloud:
		body = f.list(r)
	case strings.HasSuffix(path, "/restriction/byOperation/read"):
		if n, ok := f.tree.Get(strings.Split(path, "/")[4]); ok {
			body = f.restriction(n, r.FormValue("start"))
		}
	case strings.Contains(path, "/download"):
		if n, ok := f.tree.Get(regexp.MustCompile(`att(\d+)`).FindStringSubmatch(path)[1]); ok {
			fmt.Fprint(w, n.Content())
			return
		}
	case f.edition == cloud:
		body = f.answerCloud(r, path)
	default:
		body = f.answerDataCenter(r, path)
	}
	if body == nil {
		ct.WriteJSON(w, http.StatusNotFound, ct.Object{"statusCode": http.StatusNotFound})
		return
	}
	ct.WriteJSON(w, http.StatusOK, body)
}

func shortName(principal string) string {
	_, name, _ := strings.Cut(strings.TrimSuffix(principal, "@example.com"), ":")
	return name
}

func (f *fake) user(name string) ct.Object {
	if f.edition == cloud {
		return ct.Object{"type": "known", "accountId": name, "accountType": "atlassian", "email": name + "@Example.com"}
	}
	return ct.Object{"type": "known", "username": name, "userKey": "key-" + name}
}

// page is a page of results by offset. Its next link counts the limit that was asked for in Data Center.
func (f *fake) page(r *http.Request, all []ct.Object) ct.Object {
	results, next := ct.PageAt(all, r.FormValue("start"))
	links, query, start := ct.Object{}, r.URL.Query(), ct.Number(r.FormValue("start"))
	if next != "" {
		if query.Set("start", next); f.edition != cloud {
			query.Set("start", fmt.Sprint(start+ct.Number(r.FormValue("limit"))))
		}
		links["next"] = strings.TrimPrefix(r.URL.Path, "/wiki") + "?" + query.Encode()
	}
	return ct.Object{"results": results, "start": start, "limit": ct.PageSize, "size": len(results), "_links": links}
}

func (f *fake) members(r *http.Request, group string) any {
	members, ok := f.tree.Members(group)
	if !ok {
		return nil
	}
	var users []ct.Object
	for _, m := range members {
		users = append(users, f.user(shortName(m)))
	}
	return f.page(r, users)
}

func (f *fake) body(id string) any {
	n, ok := f.tree.Get(id)
	if !ok {
		return nil
	}
	return ct.Object{
		"id":     id,
		"status": "current",
		"title":  n.Name,
		"body":   ct.Object{"storage": ct.Object{"representation": "storage", "value": "<p>" + n.Content() + "</p>"}},
	}
}

func (f *fake) answerCloud(r *http.Request, path string) any {
	switch parts := strings.Split(path, "/"); {
	case path == "/api/v2/spaces" && r.FormValue("keys") == ct.Synced:
		return ct.Object{
			"results": []ct.Object{{"id": ct.SyncedID, "key": ct.Synced}},
			"_links":  ct.Object{"base": "https://site.example.com/wiki"},
		}
	case strings.HasSuffix(path, "/permission/check"):
		var request struct{ Subject struct{ Identifier string } }
		_ = json.NewDecoder(r.Body).Decode(&request)
		return ct.Object{"hasPermission": request.Subject.Identifier != f.unlicensed}
	case path == "/api/v2/spaces":
		return ct.Object{"results": []ct.Object{}}
	case path == "/api/v2/spaces/"+ct.SyncedID+"/permissions":
		grants := []ct.Object{{
			"id":        "0",
			"principal": ct.Object{"type": "user", "id": "u3"},
			"operation": ct.Object{"key": "create", "targetType": "comment"},
		}}
		for _, p := range f.tree.Readers(ct.SyncedID, ct.Restrict)[0] {
			kind, _, _ := strings.Cut(p, ":")
			grants = append(grants, ct.Object{
				"id":        p,
				"principal": ct.Object{"type": kind, "id": shortName(p)},
				"operation": ct.Object{"key": "read", "targetType": "space"},
			})
		}
		results, next := ct.PageAt(grants, r.FormValue("cursor"))
		if next == "" {
			return ct.Object{"results": results, "_links": ct.Object{}}
		}
		return ct.Object{"results": results, "_links": ct.Object{"next": r.URL.Path + "?cursor=" + next}}
	case strings.HasPrefix(path, "/api/v2/pages/") && r.FormValue("body-format") == "storage":
		return f.body(parts[4])
	case strings.HasPrefix(path, "/api/v2/pages/") && strings.HasSuffix(path, "/ancestors"):
		n, _ := f.tree.Get(parts[4])
		return ct.Object{"results": f.content(n, "")["ancestors"]}
	case strings.HasPrefix(path, "/api/v2/pages/"), strings.HasPrefix(path, "/api/v2/attachments/"):
		switch n, ok := f.tree.Get(strings.TrimPrefix(parts[4], "att")); {
		case !ok || kind(n)+"s" != parts[3]:
		case kind(n) == "attachment":
			return ct.Object{"id": parts[4], "status": "current", "title": n.Name, "pageId": n.Parent}
		default:
			return ct.Object{"id": n.ID, "status": "current", "title": n.Name, "spaceId": f.tree.Lineage(n.ID)[1].ID}
		}
	case strings.HasSuffix(path, "/membersByGroupId"):
		return f.members(r, parts[4])
	}
	return nil
}

func (f *fake) answerDataCenter(r *http.Request, path string) any {
	var grants []ct.Object
	readers := f.tree.Readers(ct.SyncedID, ct.Restrict)[0]
	switch parts := strings.Split(path, "/"); {
	case path == "/rest/api/space/"+ct.Synced:
		return ct.Object{"id": 2, "key": ct.Synced}
	case path == "/rest/api/space/"+ct.Synced+"/permissions" && f.edition != legacy:
		for _, p := range readers {
			subject := ct.Object{"type": "group", "name": shortName(p)}
			if strings.HasPrefix(p, "user:") {
				subject = ct.Object{"type": "user", "userKey": "key-" + shortName(p)}
			}
			grants = append(grants, ct.Object{
				"subject":   subject,
				"operation": ct.Object{"operationKey": "read", "targetType": "space"},
			})
		}
		return grants
	case path == "/rpc/json-rpc/confluenceservice-v2" && f.edition == legacy:
		for _, p := range readers {
			kind, _, _ := strings.Cut(p, ":")
			grants = append(grants, ct.Object{kind + "Name": shortName(p)})
		}
		return ct.Object{"result": []ct.Object{{"type": "VIEWSPACE", "spacePermissions": grants}, {
			"type":             "COMMENT",
			"spacePermissions": []ct.Object{{"userName": "u3"}},
		}}}
	case strings.HasPrefix(path, "/rest/mobile/1.0/profile/"):
		return ct.Object{"email": parts[5] + "@example.com"}
	case strings.HasPrefix(path, "/rest/api/content/") && r.FormValue("expand") == "body.storage":
		return f.body(parts[4])
	case strings.HasPrefix(path, "/rest/api/content/"):
		if n, ok := f.tree.Get(strings.TrimPrefix(parts[4], "att")); ok {
			c := f.content(n, "")
			c["space"] = ct.Object{"key": f.tree.Lineage(n.ID)[1].Name}
			return c
		}
	case strings.HasSuffix(path, "/member"):
		return f.members(r, parts[4])
	}
	return nil
}

func (f *fake) restriction(n ct.Node, start string) ct.Object {
	var users, groups []ct.Object
	for _, p := range n.Readers {
		if strings.HasPrefix(p, "user:") {
			users = append(users, f.user(shortName(p)))
		} else {
			groups = append(groups, ct.Object{"type": "group", "name": shortName(p), "id": shortName(p)})
		}
	}
	results := func(all []ct.Object) ct.Object {
		page, _ := ct.PageAt(all, start)
		return ct.Object{"results": page, "start": ct.Number(start), "limit": ct.PageSize, "size": len(page)}
	}
	return ct.Object{
		"operation":    "read",
		"restrictions": ct.Object{"user": results(users), "group": results(groups)},
		"_expandable":  ct.Object{},
		"_links":       ct.Object{},
	}
}

func kind(n ct.Node) string {
	if strings.HasSuffix(n.Name, ".pdf") {
		return "attachment"
	}
	return "page"
}

func (f *fake) content(n ct.Node, expand string) ct.Object {
	c := ct.Object{
		"id":      n.ID,
		"type":    kind(n),
		"status":  "current",
		"title":   n.Name,
		"version": ct.Object{"number": n.Edited, "when": n.Modified(), "minorEdit": false},
		"_links":  ct.Object{"webui": "/x/" + n.ID},
	}
	if kind(n) == "attachment" {
		c["id"], c["container"], c["extensions"] = "att"+n.ID, ct.Object{"id": n.Parent}, ct.Object{"fileSize": 1}
		c["_links"] = ct.Object{"download": "/download/attachments/" + n.Parent + "/att" + n.ID + "?version=1&api=v2"}
		return c
	}
	ancestors, lineage := []ct.Object{}, f.tree.Lineage(n.ID)
	for i := 2; i < len(lineage)-1; i++ {
		ancestors = append(ancestors, ct.Object{
			"id":     lineage[i].ID,
			"type":   "page",
			"status": "current",
			"title":  lineage[i].Name,
		})
	}
	if c["ancestors"] = ancestors; strings.Contains(expand, "restrictions.read.restrictions.user") {
		c["restrictions"] = ct.Object{"read": f.restriction(n, "")}
	}
	return c
}

var cql = regexp.MustCompile(
	`^space = "(\w+)" and (type|id) = (\w+)( and lastmodified >= now\("-\d+m"\))? order by created$`,
)

// list answers a search, or Data Center's listing. The last five revisions count as recent.
func (f *fake) list(r *http.Request) any {
	query := cql.FindStringSubmatch(r.FormValue("cql"))
	if r.FormValue("spaceKey") != "" {
		query = []string{"", r.FormValue("spaceKey"), "type", r.FormValue("type"), ""}
	}
	if query == nil || strings.Contains(r.FormValue("expand"), "ancestors.restrictions") {
		return nil
	}
	nodes := slices.DeleteFunc(f.tree.Nodes(), func(n ct.Node) bool {
		return !strings.HasPrefix(f.tree.Path(n.ID), query[1]+"/") || query[3] != kind(n) && query[3] != n.ID ||
			query[4] != "" && n.Edited <= f.tree.Revision()-5
	})
	next := ""
	if f.edition == cloud {
		nodes, next = ct.PageAfter(nodes, r.FormValue("cursor"))
	}
	var results []ct.Object
	for _, n := range nodes {
		results = append(results, f.content(n, r.FormValue("expand")))
	}
	page := f.page(r, results)
	if values := r.URL.Query(); next != "" {
		values.Set("cursor", next)
		page["_links"] = ct.Object{"next": "/rest/api/content/search?" + values.Encode()}
	}
	return page
}
