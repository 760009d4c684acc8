package node_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"connectrpc.com/connect/v2"

	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

const enterpriseUser = "urn:ietf:params:scim:schemas:extension:enterprise:2.0:User"

type scimResponse struct {
	ID           string
	TotalResults int
	text         string
	warning      string
}

// scimClient sends requests with an API key.
type scimClient struct {
	t        *testing.T
	url, key string
}

func (c *company) scim(role string) scimClient {
	key := ok(
		c.Access.CreateApiKey(c.t.Context(), &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: role}}}),
	)(
		c.t,
	)
	return scimClient{t: c.t, url: c.URL + "/scim/v2", key: key.GetSecret()}
}

// send makes a request such as "GET /Users", and checks its status.
func (c scimClient) send(status int, request, body string) (out scimResponse) {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	req := ok(http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body)))(c.t)
	req.Header = http.Header{"Authorization": {"Bearer " + c.key}, "Content-Type": {"application/scim+json"}}
	res := ok(http.DefaultClient.Do(req))(c.t)
	defer res.Body.Close()

	out.text, out.warning = string(ok(io.ReadAll(res.Body))(c.t)), res.Header.Get("Granary-Warning")
	_ = json.Unmarshal([]byte(out.text), &out)
	if res.StatusCode != status {
		c.t.Errorf("%s %.200s: %d %s, want %d", request, body, res.StatusCode, out.text, status)
	}
	return out
}

func (c scimClient) patch(status int, path, operations string) scimResponse {
	c.t.Helper()
	return c.send(status, "PATCH "+path, `{"Operations": [`+operations+`]}`)
}

func (c scimClient) expectMatches(want int, path, filter string) {
	c.t.Helper()
	if got := c.send(
		200,
		"GET "+path+"?excludedAttributes=members&filter="+url.QueryEscape(filter),
		"",
	); got.TotalResults != want {
		c.t.Errorf("%s: %s, want %d", filter, got.text, want)
	}
}

func TestSCIMAsEntraSpeaksIt_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Entra)
	addBudgets(t, c.Clients, "wiki", personRules)
	scim := c.scim("admin")

	ada := scim.send(
		201,
		"POST /Users",
		`{"userName": "Ada@Example.com", "externalId": "ada", "active": "True", "title": null}`,
	).ID
	bob := scim.send(201, "POST /Users", `{"userName": "CORP\\o'brien \"Bob\" Müller"}`).ID
	scim.send(409, "POST /Users", `{"userName": "ADA@example.com"}`)
	scim.expectMatches(1, "/Users", `userName eq "ada@example.com"`)
	scim.expectMatches(1, "/Users", `userName eq "CORP\\o'brien \"Bob\" Müller"`)
	scim.expectMatches(0, "/Users", `externalId eq "bob"`)

	// Entra ID sends the changes of one group at the same time.
	legal := "/Groups/" + scim.send(
		201,
		"POST /Groups",
		`{"displayName": "legal", "externalId": "8aa1", "members": []}`,
	).ID
	var requests sync.WaitGroup
	for _, id := range []string{ada, bob} {
		requests.Go(func() {
			scim.patch(204, legal, `{"op": "Add", "path": "members", "value": [{"$ref": null, "value": "`+id+`"}]}`)
		})
	}
	requests.Wait()
	scim.expectMatches(1, "/Groups", `displayName eq "legal" and members eq "`+bob+`"`)
	scim.patch(204, legal, `{"op": "Remove", "path": "members", "value": [{"value": "`+bob+`"}]}`)
	scim.expectMatches(0, "/Groups", `members[value eq "`+bob+`"]`)

	credentials := c.credentialsOf("ada", c.signIn("ada"))
	c.expectAccess(adaAddress, "legal sales", credentials)

	scim.patch(200, "/Users/"+ada, `
		{"op": "Replace", "path": "emails[type eq \"work\"].value", "value": "`+marriedAddress+`"},
		{"op": "Add", "path": "`+enterpriseUser+`:manager", "value": "`+bob+`"},
		{"op": "replace", "value": {"name.familyName": "King", "`+enterpriseUser+`:department": "Law", "urn:custom:User:shoe": 7}}`)
	scim.expectMatches(1, "/Users", `emails[type eq "work"].value eq "`+marriedAddress+`"`)
	scim.expectMatches(1, "/Users", `manager eq "`+bob+`" and name.familyName sw "K" and department pr`)

	// A renamed group keeps its rules. When another takes the name, it keeps only the denials.
	scim.patch(204, legal, `{"op": "Replace", "path": "displayName", "value": "law"}`)
	c.expectAccess(marriedAddress, "king legal sales", credentials)
	scim.send(201, "POST /Groups", `{"displayName": "legal"}`)
	c.expectAccess(marriedAddress, "king sales", credentials)
	scim.send(204, "DELETE "+legal, "")
	c.expectAccess(marriedAddress, "king notlegal sales", credentials)

	scim.patch(200, "/Users/"+ada, `{"op": "Replace", "path": "active", "value": "False"}`)
	for name, s := range credentials {
		awaitBudgets(t, name, s, "")
	}
	scim.expectMatches(1, "/Users", `active eq false`)
	scim.patch(200, "/Users/"+ada, `{"op": "Replace", "path": "active", "value": "True"}`)
	c.signIn("ada")
	scim.send(204, "DELETE /Users/"+ada, "")
	scim.send(404, "GET /Users/"+ada, "")
	c.expectNoSignIn("ada", apierror.ReasonMemberDeactivated)
}

func TestSCIMAsOktaSpeaksIt_M9(t *testing.T) {
	t.Parallel()
	c, ctx := newCompany(t, oidctest.Okta), t.Context()
	addBudgets(t, c.Clients, "wiki", personRules)
	scim := c.scim("admin")
	user := func(externalID string) string {
		return fmt.Sprintf(
			`{"userName": "ada", "externalId": %q, "password": "placeholder", "groups": [], "active": true,
			"emails": [{"value": "ada@home.example"}, {"value": %q, "primary": true}]}`,
			externalID,
			adaAddress,
		)
	}

	// The user becomes the member who is already there.
	password := c.Join(t, adaAddress, "admin", "mentors")
	key := ok(
		c.as(password).Access.CreateApiKey(ctx, &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "viewer"}}}),
	)(
		t,
	)
	created := scim.send(201, "POST /Users", user("00u1"))
	if strings.Contains(created.text, "placeholder") {
		t.Error(created.text)
	}
	if exported := ok(
		c.Erasures.ExportEndUser(ctx, &v1.ExportEndUserRequest{User: adaAddress}),
	)(
		t,
	); !strings.Contains(
		exported.String(),
		"ada@home.example",
	) {
		t.Errorf("exported: %v", exported)
	}
	members := `[{"value": "` + created.ID + `", "display": "ada"}, {"value": "unknown"}]`
	legal := "/Groups/" + scim.send(201, "POST /Groups", `{"displayName": "legal", "members": `+members+`}`).ID
	c.expectAccess(adaAddress, "legal mentors", nil)
	scim.patch(
		204,
		legal,
		`{"op": "remove", "path": "members[value eq \"`+created.ID+`\"]"}, {"op": "replace", "value": {"id": "x", "displayName": "legal"}}`,
	)
	c.expectAccess(adaAddress, "mentors notlegal", nil)
	scim.send(200, "PUT "+legal, `{"displayName": "legal", "members": `+members+`}`)

	left := scim.patch(200, "/Users/"+created.ID, `{"op": "replace", "value": {"active": false}}`)
	if !strings.Contains(left.warning, path.Base(key.GetApiKey().GetName())) {
		t.Errorf("the warning is %q", left.warning)
	}
	c.awaitCode(password, connect.CodeUnauthenticated)

	// Okta gives her user to a newcomer with the same login.
	scim.send(200, "PUT /Users/"+created.ID, user("00u2"))
	c.idp.SetAccount(oidctest.Account{ID: "second", Email: adaAddress})
	second := c.signIn("second")
	c.expectAccess(adaAddress, "notlegal", c.credentialsOf("second", second))
	if who := awaitCaller(t, c.URL, second); who.GetSubject() != adaAddress+"#2" {
		t.Errorf("the newcomer is %v", who)
	}
}

func TestSCIMPagesAndRejectsBadRequestsWithoutAChange_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Standard)
	scim := c.scim("admin")
	var last string
	for n := range 205 {
		last = "/Users/" + scim.send(201, "POST /Users", fmt.Sprintf(`{"userName": "u%d@example.com"}`, n)).ID
	}
	for query, want := range map[string]int{"": 200, "count=0": 0, "startIndex=201": 5, "startIndex=999": 0, "startIndex=199&count=4&filter=userName+pr": 4} {
		if got := scim.send(
			200,
			"GET /Users?"+query,
			"",
		); got.TotalResults != 205 ||
			strings.Count(got.text, "userName") != want {
			t.Errorf("%s: %d of %d", query, strings.Count(got.text, "userName"), got.TotalResults)
		}
	}

	before := scim.send(200, "GET "+last, "").text
	for _, operation := range []string{
		`{"op": "move", "path": "title"}`,
		`{"op": "remove"}`,
		`{"op": "remove", "path": "userName"}`,
		`{"op": "remove", "path": "emails[colour eq 1]"}`,
		`{"op": "replace", "path": "active", "value": "perhaps"}`,
		`{"op": "add", "path": "title", "value": "` + strings.Repeat("x", 9000) + `"}`,
	} {
		scim.patch(400, last, `{"op": "add", "path": "nickName", "value": "n"},`+operation)
	}
	scim.patch(409, last, `{"op": "add", "path": "emails", "value": [{"value": "u1@example.com", "primary": true}]}`)
	scim.send(400, "PUT "+last, `[`)
	scim.send(400, "GET /Users?filter="+strings.Repeat("(", 50), "")
	scim.send(400, "POST /Groups", `{"displayName": "connector/wiki/staff"}`)
	c.scim("editor").send(403, "DELETE "+last, "")
	scimClient{t: t, url: scim.url}.send(401, "GET /Schemas", "")

	authority := ok(auth.Open(filepath.Join(c.Data, "dev-key")))(t)
	token := ok(authority.Issue(auth.Grant{Tenant: "globex", Subject: "eve", Roles: []string{"admin"}}))(t)
	foreign := scimClient{t: t, url: scim.url, key: token.Reveal()}
	foreign.expectMatches(0, "/Users", "userName pr")
	foreign.patch(404, last, `{"op": "replace", "path": "active", "value": false}`)
	foreign.send(404, "DELETE "+last, "")

	c.Restart()
	if after := c.scim(
		"admin",
	).send(
		200,
		"GET "+last,
		"",
	).text; strings.ReplaceAll(
		after,
		c.URL+"/scim/v2",
		scim.url,
	) != before {
		t.Errorf("%s became %s", before, after)
	}
}
