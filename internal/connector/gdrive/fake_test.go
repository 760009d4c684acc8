package gdrive_test

import (
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
)

const docx = "application/vnd.openxmlformats-officedocument.wordprocessingml.document"

// fake is Google Drive, the directory and the token endpoint, as their documentation describes them. A file
// without an extension is a Google document. Nodes with even ids are deleted into the trash. A folder named
// "limited" has limited access.
type fake struct {
	tree    *ct.Tree
	key     *rsa.PrivateKey
	driveID string // set for a shared drive
}

// foreignDrive is a shared drive of which the account is no member.
const foreignDrive = "foreign"

func keyFile(key *rsa.PrivateKey, address string) string {
	file, _ := json.Marshal(ct.Object{
		"type":           "service_account",
		"client_email":   "sync@project.example",
		"private_key_id": "1",
		"token_uri":      address + "/token",
		"private_key": string(pem.EncodeToMemory(&pem.Block{
			Type:  "RSA PRIVATE KEY",
			Bytes: x509.MarshalPKCS1PrivateKey(key),
		})),
	})
	return string(file)
}

func startFake(t *testing.T, tree *ct.Tree, driveID string) connector.Values {
	f := &fake{tree: tree, key: ct.NewKey(t), driveID: driveID}
	address := ct.Serve(t, f.serve)
	return connector.Values{
		"folder":              "https://drive.google.com/drive/u/0/folders/" + ct.SyncedID + "?usp=sharing",
		"service_account_key": keyFile(f.key, address),
		"directory_admin":     "admin",
		"api_url":             address,
		"directory_url":       address,
	}
}

func fail(w http.ResponseWriter, status int, reason string) {
	ct.WriteJSON(w, status, ct.Object{"error": ct.Object{
		"code":    status,
		"message": reason,
		"errors":  []ct.Object{{"domain": "global", "reason": reason}},
	}})
}

func (f *fake) serveToken(w http.ResponseWriter, r *http.Request) {
	claims := jwt.MapClaims{}
	_, err := jwt.ParseWithClaims(
		r.FormValue("assertion"),
		claims,
		func(*jwt.Token) (any, error) { return f.key.Public(), nil },
		jwt.WithAudience("http://"+r.Host+"/token"),
		jwt.WithValidMethods([]string{"RS256"}),
		jwt.WithLeeway(time.Hour),
	)
	switch user, _ := claims.GetSubject(); {
	case err != nil:
		ct.WriteJSON(w, http.StatusBadRequest, ct.Object{"error": "invalid_grant"})
	case user == "undelegated":
		ct.WriteJSON(w, http.StatusUnauthorized, ct.Object{"error": "unauthorized_client"})
	default:
		ct.WriteJSON(w, http.StatusOK, ct.Object{
			"access_token": fmt.Sprint(user, ",", claims["scope"]),
			"expires_in":   3599,
		})
	}
}

func (f *fake) serve(w http.ResponseWriter, r *http.Request) {
	user, scopes, _ := strings.Cut(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), ",")
	path, isDrive := strings.CutPrefix(r.URL.Path, "/drive/v3/")
	switch {
	case r.URL.Path == "/token":
		f.serveToken(w, r)
	case isDrive != strings.Contains(scopes, "drive.readonly"),
		!isDrive && user != "admin",
		user == "viewer" && strings.HasSuffix(path, "/permissions"):
		fail(w, http.StatusForbidden, "insufficientPermissions")
	case !isDrive:
		f.serveDirectory(w, r)
	case f.driveID != "" && r.FormValue("supportsAllDrives") != "true" && !strings.HasSuffix(path, "/export"):
		fail(w, http.StatusNotFound, "notFound")
	case r.FormValue("driveId") == foreignDrive:
		fail(w, http.StatusForbidden, "teamDriveMembershipRequired")
	case path == "changes/startPageToken":
		ct.WriteJSON(w, http.StatusOK, ct.Object{
			"kind":           "drive#startPageToken",
			"startPageToken": fmt.Sprint(f.tree.Revision()),
		})
	case path == "changes":
		f.serveChanges(w, r)
	case path == "files":
		f.serveChildren(w, r)
	default:
		f.serveFile(w, r, strings.TrimPrefix(path, "files/"))
	}
}

// hides reports whether a list leaves out the shared drive, as it does by default.
func (f *fake) hides(r *http.Request) bool {
	if f.driveID == foreignDrive { // its changes are not in the account's own log
		return r.FormValue("includeItemsFromAllDrives") != "true" || strings.HasSuffix(r.URL.Path, "/changes")
	}
	return f.driveID != "" &&
		(r.FormValue("includeItemsFromAllDrives") != "true" || r.FormValue("driveId") != f.driveID)
}

func (f *fake) file(n ct.Node) ct.Object {
	file := ct.Object{
		"id":           n.ID,
		"name":         n.Name,
		"trashed":      n.Deleted,
		"modifiedTime": n.Modified(),
		"webViewLink":  "https://drive.example/" + n.ID,
	}
	switch {
	case n.IsFolder:
		file["mimeType"] = "application/vnd.google-apps.folder"
	case n.Name == "shortcut":
		file["mimeType"] = "application/vnd.google-apps.shortcut"
	case !strings.Contains(n.Name, "."):
		file["mimeType"] = "application/vnd.google-apps.document"
	default:
		file["mimeType"], file["md5Checksum"], file["size"] = "text/plain", fmt.Sprint(n.Edited), "1"
	}
	file["capabilities"] = ct.Object{
		"canListChildren": n.IsFolder && n.Name != "limited",
		"canReadDrive":    f.driveID != "" && f.driveID != foreignDrive,
	}
	if n.Parent != "" {
		file["parents"] = []string{n.Parent}
	}
	if f.driveID != "" {
		file["driveId"], file["hasAugmentedPermissions"] = f.driveID, n.Readers != nil
	} else if ct.Number(n.ID)%3 > 0 { // the account may not share the others
		file["permissions"] = f.permissions(n.ID)
	}
	return file
}

// permissions starts with four that admit nobody.
func (f *fake) permissions(id string) []ct.Object {
	list := []ct.Object{
		{"type": "anyone", "allowFileDiscovery": false},
		{"type": "domain", "domain": "example.com", "allowFileDiscovery": false},
		{"type": "user", "emailAddress": "u3@example.com", "view": "metadata"},
		{"type": "user", "emailAddress": "u2@example.com", "expirationTime": "2020-01-01T00:00:00Z"},
	}
	for _, reader := range slices.Concat(f.tree.Readers(id, ct.Add)...) {
		switch kind, name, _ := strings.Cut(reader, ":"); {
		case name == "ops":
			list = append(list, ct.Object{"type": "domain", "domain": "ops.example.com", "allowFileDiscovery": true})
		case kind == "group":
			list = append(list, ct.Object{"type": kind, "emailAddress": "All@example.com"})
		default:
			list = append(list, ct.Object{"type": kind, "emailAddress": strings.ToUpper(name)})
		}
	}
	return list
}

// writeList leaves out an empty list and an empty token.
func writeList(w http.ResponseWriter, kind, name string, page []ct.Object, next string) {
	body := ct.Object{"kind": kind}
	if len(page) > 0 {
		body[name] = page
	}
	if next != "" {
		body["nextPageToken"] = next
	}
	ct.WriteJSON(w, http.StatusOK, body)
}

func (f *fake) serveChildren(w http.ResponseWriter, r *http.Request) {
	nodes, next := ct.PageAfter(slices.DeleteFunc(f.tree.Nodes(), func(n ct.Node) bool {
		parent, _ := f.tree.Get(n.Parent)
		return f.hides(r) || parent.Name == "limited" ||
			r.FormValue("q") != "'"+n.Parent+"' in parents and trashed = false"
	}), r.FormValue("pageToken"))
	var files []ct.Object
	for _, n := range nodes {
		files = append(files, f.file(n))
	}
	writeList(w, "drive#fileList", "files", files, next)
}

func (f *fake) serveFile(w http.ResponseWriter, r *http.Request, path string) {
	id, part, _ := strings.Cut(path, "/")
	n, ok := f.tree.Get(id)
	switch native := !strings.Contains(n.Name, "."); {
	case !ok:
		fail(w, http.StatusNotFound, "notFound")
	case part == "permissions":
		page, next := ct.PageAt(f.permissions(id), r.FormValue("pageToken"))
		writeList(w, "drive#permissionList", "permissions", page, next)
	case n.Name == "huge":
		fail(w, http.StatusForbidden, "exportSizeLimitExceeded")
	case native && part == "export" && r.FormValue("mimeType") == docx, !native && r.FormValue("alt") == "media":
		fmt.Fprint(w, n.Content())
	case part != "" || r.FormValue("alt") == "media":
		fail(w, http.StatusForbidden, "fileNotDownloadable")
	default:
		ct.WriteJSON(w, http.StatusOK, f.file(n))
	}
}

// serveChanges does not report the content of a changed folder.
func (f *fake) serveChanges(w http.ResponseWriter, r *http.Request) {
	token, more := strings.CutSuffix(r.FormValue("pageToken"), "-more")
	body := ct.Object{"kind": "drive#changeList", "newStartPageToken": fmt.Sprint(f.tree.Revision())}
	nodes, expired := f.tree.Since(ct.Number(token))
	if expired && !more {
		fail(w, http.StatusBadRequest, "invalid")
		return
	}
	nodes, next := ct.PageAt(nodes, "")
	if next != "" {
		body = ct.Object{"kind": body["kind"], "nextPageToken": fmt.Sprint(nodes[len(nodes)-1].Changed, "-more")}
	}
	changes := []ct.Object{}
	for _, n := range nodes {
		if change := (ct.Object{"fileId": n.ID}); !f.hides(r) {
			if !n.Deleted || ct.Number(n.ID)%2 == 0 {
				change["file"] = f.file(n)
			}
			changes = append(changes, change)
		}
	}
	body["changes"] = changes
	ct.WriteJSON(w, http.StatusOK, body)
}

// serveDirectory has the group "staff" inside another group, and "ops" as a domain.
func (f *fake) serveDirectory(w http.ResponseWriter, r *http.Request) {
	var list []ct.Object
	switch strings.TrimPrefix(r.URL.Path, "/admin/directory/v1/") {
	case "users":
		members, _ := f.tree.Members(strings.TrimSuffix(r.FormValue("domain"), ".example.com"))
		for _, m := range members {
			list = append(list, ct.Object{"primaryEmail": m[len("user:"):], "suspended": false})
		}
		page, next := ct.PageAt(
			append(list, ct.Object{"primaryEmail": "u1@example.com", "suspended": true}),
			r.FormValue("pageToken"),
		)
		writeList(w, "admin#directory#users", "users", page, next)
		return
	case "groups/all@example.com/members":
		list = []ct.Object{{"type": "GROUP", "email": "staff@example.com"}}
	case "groups/staff@example.com/members":
		members, _ := f.tree.Members("staff")
		for _, m := range members {
			list = append(list, ct.Object{"type": "USER", "email": m[len("user:"):], "status": "ACTIVE"})
		}
	default:
		fail(w, http.StatusNotFound, "notFound")
		return
	}
	page, next := ct.PageAt(list, r.FormValue("pageToken"))
	writeList(w, "admin#directory#members", "members", page, next)
}
