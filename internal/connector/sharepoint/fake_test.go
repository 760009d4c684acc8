package sharepoint_test

import (
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
)

// fake is Microsoft Graph, the login service and a SharePoint site, as their documentation describes them.
// A client id names the permission that its app lacks. The group "staff" is a site group.
type fake struct {
	tree                   *ct.Tree
	key                    *rsa.PrivateKey
	graph, site, downloads string
}

func newCertificate(t *testing.T, key *rsa.PrivateKey) string {
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func startFake(t *testing.T, tree *ct.Tree) connector.Values {
	f := &fake{tree: tree, key: ct.NewKey(t)}
	f.graph, f.site = ct.Serve(t, f.serveGraph), ct.Serve(t, f.serveSite)
	f.downloads = ct.Serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != "" {
			t.Error("the download host got a token")
		}
		fmt.Fprint(w, r.FormValue("content"))
	})
	return connector.Values{
		"url":          f.site + "/sites/hr",
		"library":      "documents",
		"folder":       ct.Synced,
		"directory_id": "acme",
		"client_id":    "app",
		"certificate":  newCertificate(t, f.key),
		"api_url":      f.graph,
		"login_url":    ct.Serve(t, f.serveLogin),
	}
}

func (f *fake) serveLogin(w http.ResponseWriter, r *http.Request) {
	refuse := func(code string) {
		ct.WriteJSON(w, http.StatusBadRequest, ct.Object{
			"error":             "invalid_client",
			"error_description": code + ": " + r.Form.Encode(),
		})
	}
	_, err := jwt.Parse(
		r.FormValue("client_assertion"),
		func(*jwt.Token) (any, error) { return f.key.Public(), nil },
		jwt.WithAudience(
			"http://"+r.Host+r.URL.Path,
		),
		jwt.WithSubject(r.FormValue("client_id")),
		jwt.WithValidMethods([]string{"PS256"}),
		jwt.WithLeeway(time.Hour),
	)
	switch secret := r.FormValue("client_secret"); {
	case r.URL.Path != "/acme/oauth2/v2.0/token":
		refuse("AADSTS90002")
	case secret != "" && secret != "correct-horse":
		refuse("AADSTS7000215")
	case secret == "" && err != nil:
		refuse("AADSTS700027")
	default:
		ct.WriteJSON(w, http.StatusOK, ct.Object{
			"token_type":   "Bearer",
			"expires_in":   3599,
			"access_token": r.FormValue("scope") + "," + r.FormValue("client_id"),
		})
	}
}

func fail(w http.ResponseWriter, status int, code string) {
	ct.WriteJSON(w, status, ct.Object{"error": ct.Object{"code": code, "message": code}})
}

func (f *fake) serveSite(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Authorization") != "Bearer "+f.site+"/.default,app" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	if r.URL.Path != "/sites/hr/_api/web/sitegroups/getbyid(3)/users" {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	members, _ := f.tree.Members("staff")
	users := []ct.Object{{"LoginName": `SHAREPOINT\system`, "Email": ""}}
	for _, m := range members {
		users = append(users, ct.Object{"LoginName": "i:0#.f|membership|" + m[len("user:"):], "Email": ""})
	}
	ct.WriteJSON(w, http.StatusOK, ct.Object{"value": users})
}

func (f *fake) serveGraph(w http.ResponseWriter, r *http.Request) {
	app, valid := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "+f.graph+"/.default,")
	path := strings.TrimPrefix(r.URL.Path, "/v1.0")
	item, isItem := strings.CutPrefix(path, "/drives/b!1/items/")
	switch {
	case !valid, app == "no-roles":
		fail(w, http.StatusUnauthorized, "InvalidAuthenticationToken")
	case app == "no-groups" && strings.HasPrefix(path, "/groups"),
		app == "no-sharing" && strings.Contains(r.Header.Get("Prefer"), "deltashowsharingchanges"):
		fail(w, http.StatusForbidden, "accessDenied")
	case path == "/sites/127.0.0.1:/sites/hr":
		ct.WriteJSON(w, http.StatusOK, ct.Object{"id": "host,1,2"})
	case path == "/sites/host,1,2/drive":
		ct.WriteJSON(w, http.StatusOK, ct.Object{"id": "b!1", "name": "Documents"})
	case path == "/sites/host,1,2/drives":
		f.writePage(w, r, []ct.Object{{"id": "b!0", "name": "Archive"}, {"id": "b!1", "name": "Documents"}})
	case path == "/drives/b!1/root":
		f.serveItem(w, r, ct.RootID)
	case path == "/drives/b!1/root:/"+ct.Synced:
		f.serveItem(w, r, ct.SyncedID)
	case path == "/drives/b!1/root/delta":
		f.serveDelta(w, r)
	case isItem:
		f.serveItem(w, r, item)
	case path == "/groups", path == "/users":
		f.writePage(w, r, nil)
	case path == "/groups/ops/transitiveMembers":
		members, _ := f.tree.Members("ops")
		users := []ct.Object{{"@odata.type": "#microsoft.graph.group", "id": "nested", "mail": "u0@example.com"}}
		for _, m := range members {
			users = append(users, ct.Object{
				"@odata.type":       "#microsoft.graph.user",
				"id":                m,
				"mail":              strings.ToUpper(m[len("user:"):]),
				"userPrincipalName": "other@example.com",
			})
		}
		f.writePage(w, r, users)
	default:
		fail(w, http.StatusNotFound, "itemNotFound")
	}
}

func (f *fake) writePage(w http.ResponseWriter, r *http.Request, all []ct.Object) {
	page, next := ct.PageAt(all, r.FormValue("$skiptoken"))
	body := ct.Object{"value": page}
	if next != "" {
		body["@odata.nextLink"] = f.graph + r.URL.Path + "?$skiptoken=" + next
	}
	ct.WriteJSON(w, http.StatusOK, body)
}

func (f *fake) serveItem(w http.ResponseWriter, r *http.Request, path string) {
	id, part, _ := strings.Cut(path, "/")
	switch n, ok := f.tree.Get(id); {
	case !ok:
		fail(w, http.StatusNotFound, "itemNotFound")
	case part == "content":
		http.Redirect(w, r, f.downloads+"/?content="+strings.ReplaceAll(n.Content(), " ", "+"), http.StatusFound)
	case part == "permissions":
		f.writePage(w, r, permissions(slices.Concat(f.tree.Readers(id, ct.Replace)...)))
	default:
		ct.WriteJSON(w, http.StatusOK, driveItem(n))
	}
}

// permissions starts with three that admit nobody: a link for the organization, an expired one, and limited access.
func permissions(readers []string) []ct.Object {
	user := func(email string) ct.Object {
		return ct.Object{
			"user":     ct.Object{"id": "1", "email": email},
			"siteUser": ct.Object{"id": "9", "loginName": "i:0#.f|membership|" + email},
		}
	}
	list := []ct.Object{
		{"id": "a", "roles": []string{"read"}, "link": ct.Object{"scope": "organization", "type": "view"}},
		{
			"id":                    "b",
			"roles":                 []string{"read"},
			"expirationDateTime":    "2020-01-01T00:00:00Z",
			"grantedToIdentitiesV2": []any{user("u1@example.com")},
		},
		{"id": "c", "roles": []string{}, "grantedToV2": user("u2@example.com")},
	}
	for _, reader := range readers {
		p := ct.Object{"id": reader, "roles": []string{"write"}, "expirationDateTime": "0001-01-01T00:00:00Z"}
		switch reader {
		case "group:staff":
			p["grantedToV2"] = ct.Object{"siteGroup": ct.Object{"id": "3", "loginName": "HR Members"}}
		case "group:ops":
			p["grantedToV2"] = ct.Object{
				"group":    ct.Object{"id": "ops"},
				"siteUser": ct.Object{"id": "7", "loginName": "c:0t.c|tenant|ops"},
			}
		case "user:u3@example.com":
			p["link"], p["grantedToIdentitiesV2"] = ct.Object{
				"scope": "users",
				"type":  "edit",
			}, []any{
				user(reader[len("user:"):]),
			}
		default:
			p["grantedToV2"] = user(reader[len("user:"):])
		}
		list = append(list, p)
	}
	return list
}

// driveItem has no path and no cTag, and no name if it is deleted.
func driveItem(n ct.Node) ct.Object {
	d := ct.Object{
		"id":              n.ID,
		"eTag":            fmt.Sprint(n.Changed),
		"parentReference": ct.Object{"driveId": "b!1", "id": n.Parent},
	}
	if n.IsFolder {
		d["folder"] = ct.Object{"childCount": 0}
	} else {
		d["file"] = ct.Object{"hashes": ct.Object{"quickXorHash": fmt.Sprint(n.Edited)}}
	}
	if n.ID == ct.RootID {
		d["root"], d["parentReference"] = ct.Object{}, ct.Object{"driveId": "b!1"}
	}
	if n.Deleted {
		d["deleted"] = ct.Object{"state": "deleted"}
		return d
	}
	d["name"], d["size"], d["lastModifiedDateTime"], d["webUrl"] = n.Name, 1, n.Modified(), "https://acme.example/"+n.ID
	return d
}

// serveDelta sends items in the order of their changes, so a file often precedes its folder, and an item
// that changes during a listing comes twice. It does not report the content of a changed folder.
func (f *fake) serveDelta(w http.ResponseWriter, r *http.Request) {
	link, now, token := f.graph+r.URL.Path+"?token=", f.tree.Revision(), r.FormValue("token")
	if token == "latest" {
		token = fmt.Sprint(now)
	}
	nodes, expired := f.tree.Since(ct.Number(token))
	if expired && token != "" && r.FormValue("more") == "" {
		w.Header().Set("Location", link)
		fail(w, http.StatusGone, "resyncChangesApplyDifferences")
		return
	}
	nodes, next := ct.PageAt(nodes, "")
	items := []ct.Object{}
	for _, n := range nodes {
		if _, exists := f.tree.Get(n.ID); !exists && !n.Deleted {
			continue
		}
		d := driveItem(n)
		if n.Readers != nil && strings.Contains(r.Header.Get("Prefer"), "hierarchicalsharing") {
			d["shared"] = ct.Object{}
		}
		if token != "" && n.Shared > ct.Number(token) {
			d["@microsoft.graph.sharedChanged"] = "True"
		}
		items = append(items, d)
	}
	if next != "" {
		ct.WriteJSON(w, http.StatusOK, ct.Object{
			"value":           items,
			"@odata.nextLink": fmt.Sprint(link, nodes[len(nodes)-1].Changed, "&more=1"),
		})
		return
	}
	ct.WriteJSON(w, http.StatusOK, ct.Object{"value": items, "@odata.deltaLink": fmt.Sprint(link, now)})
}
