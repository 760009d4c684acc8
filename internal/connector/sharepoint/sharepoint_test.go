package sharepoint_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/connector/sharepoint"
)

func TestConformance_K6(t *testing.T) {
	ct.Suite{Type: sharepoint.Type(), Inheritance: ct.Replace, Start: func(t *testing.T, tree *ct.Tree) ct.Server {
		values := startFake(t, tree)
		return ct.Server{Values: values, Mistakes: []ct.Mistake{
			{
				Setting:  "certificate",
				Value:    newCertificate(t, ct.NewKey(t)),
				Want:     connector.WrongCredentials,
				Mentions: "upload it",
			},
			{Setting: "directory_id", Value: "acne", Want: connector.WrongCredentials, Mentions: "directory_id"},
			{
				Setting:  "url",
				Value:    values["url"] + "/Documents",
				Want:     connector.WrongAddress,
				Mentions: "without a library",
			},
			{Setting: "library", Value: "Files", Want: connector.WrongAddress, Mentions: "Archive, Documents"},
			{Setting: "folder", Value: "Dogs", Want: connector.WrongAddress, Mentions: "no such folder"},
			{Setting: "client_id", Value: "no-roles", Want: connector.MissingScope, Mentions: "Sites.Read.All"},
			{
				Setting:  "client_id",
				Value:    "no-sharing",
				Want:     connector.MissingScope,
				Mentions: "Graph application permission Sites.FullControl.All",
			},
			{Setting: "client_id", Value: "no-groups", Want: connector.MissingScope, Mentions: "GroupMember.Read.All"},
			{
				Setting:  "client_id",
				Value:    "no-site-groups",
				Want:     connector.MissingScope,
				Mentions: "SharePoint application permission",
			},
		}}
	}}.Run(t)
}

func TestAClientSecretSufficesWithoutSiteGroups(t *testing.T) {
	values := ct.With(startFake(t, ct.NewTree()), "certificate", "", "client_secret", "correct-horse", "library", "")
	network := ct.Loopback(t)
	if err := ct.Open(
		t,
		sharepoint.Type(),
		values,
		network,
	).Check(
		t.Context(),
	); connector.KindOf(
		err,
	) != connector.MissingScope {
		t.Errorf("with a site group: %v", err)
	}
	err := ct.Open(t, sharepoint.Type(), ct.With(values, "client_secret", "mistyped"), network).Check(t.Context())
	if connector.KindOf(err) != connector.WrongCredentials || strings.Contains(err.Error(), "mistyped") {
		t.Errorf("a wrong secret: %v", err)
	}
	c := ct.Open(
		t,
		sharepoint.Type(),
		ct.With(values, "permissions", "ignore", "client_id", "no-sharing", "folder", ""),
		network,
	)
	if item := ct.List(t, c)["Docs/readme.txt"]; c.Check(t.Context()) != nil || item.Link == "" || item.Access != nil {
		t.Errorf("without permissions: %+v", item)
	}
}

func TestInheritedPermissionsAreReadOnceAndUnreadableOnesHide(t *testing.T) {
	tree, network, reads := ct.NewTree(), ct.Loopback(t), 0
	secret := tree.Put(ct.Node{Parent: ct.SyncedID, Name: "secret.txt", Readers: []string{"group:ops"}})
	for i := range 10 {
		tree.Put(ct.Node{Parent: ct.SyncedID, Name: fmt.Sprint(i, ".txt")})
	}
	items := ct.List(
		t,
		ct.Open(t, sharepoint.Type(), startFake(t, tree), func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.String(), "/permissions") {
				reads++
			}
			if strings.HasSuffix(r.URL.Path, "/"+secret+"/permissions") {
				return ct.Respond(r, http.StatusForbidden, "")
			}
			return network(r)
		}),
	)
	if item := items["secret.txt"]; reads != 2 || fmt.Sprint(item.Access.Allow) != "[[]]" || item.Warning == "" {
		t.Errorf("%d reads, %+v", reads, item)
	}
}

func TestANextLinkToAnotherHostIsNotFollowed(t *testing.T) {
	network := ct.Loopback(t)
	c := ct.Open(t, sharepoint.Type(), startFake(t, ct.NewTree()), func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == "127.0.0.1:1" {
			t.Error("the link was followed")
		}
		if r.URL.Host == "127.0.0.1:1" || strings.HasSuffix(r.URL.Path, "/delta") {
			return ct.Respond(r, http.StatusOK, `{"value": [], "@odata.nextLink": "http://127.0.0.1:1/v1.0/delta"}`)
		}
		return network(r)
	})
	if _, err := c.List(t.Context(), nil); connector.KindOf(err) != connector.WrongAddress {
		t.Error(err)
	}
}

func TestClaimsForOwnersAndForAllInternalUsers(t *testing.T) {
	network := ct.Loopback(t)
	c := ct.Open(t, sharepoint.Type(), startFake(t, ct.NewTree()), func(r *http.Request) (*http.Response, error) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/permissions"):
			return ct.Respond(r, http.StatusOK, `{"value": [
				{"roles": ["owner"], "grantedToV2": {"group": {"id": "g"}, "siteUser": {"loginName": "c:0o.c|federateddirectoryclaimprovider|g_o"}}},
				{"roles": ["read"], "grantedToV2": {"siteUser": {"loginName": "c:0-.f|rolemanager|spo-grid-all-users/acme"}}}]}`)
		case r.URL.Path == "/v1.0/groups/g/owners":
			return ct.Respond(r, http.StatusOK, `{"value": [{"userPrincipalName": "owner@example.com"}]}`)
		case r.URL.Path == "/v1.0/users" && r.URL.Query().Get("$filter") == "userType eq 'Member'":
			return ct.Respond(r, http.StatusOK, `{"value": [{"userPrincipalName": "member@example.com"}]}`)
		}
		return network(r)
	})
	var got []string
	for _, group := range ct.List(t, c)["readme.txt"].Access.Allow[0] {
		members, _ := c.(connector.GroupReader).Members(t.Context(), strings.TrimPrefix(group, connector.GroupPrefix))
		got = append(got, members...)
	}
	if fmt.Sprint(got) != "[user:member@example.com user:owner@example.com]" {
		t.Error(got)
	}
}

func TestEveryReaderMustBeInARequiredGroup_K6(t *testing.T) {
	values, network := startFake(t, ct.NewTree()), ct.Loopback(t)
	c := ct.Open(t, sharepoint.Type(), ct.With(values, "required_groups", " ops"), network)
	if got := ct.List(t, c)["readme.txt"].Access.Allow; c.Check(t.Context()) != nil || len(got) != 2 ||
		fmt.Sprint(got[1]) != "[group:ops]" {
		t.Error(got)
	}
	err := ct.Open(t, sharepoint.Type(), ct.With(values, "required_groups", "ops,typo"), network).Check(t.Context())
	if connector.KindOf(err) != connector.WrongAddress || !strings.Contains(err.Error(), `"typo"`) {
		t.Error(err)
	}
}
