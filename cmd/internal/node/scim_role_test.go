package node_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/oidctest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestASCIMKeyOnlyProvisionsAndOutlastsItsCreator_M9(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	ada := nodetest.Dial(t, s.URL, s.Join(t, adaAddress, "admin"))
	create := &v1.CreateApiKeyRequest{Grants: []*v1.AccessGrant{{Role: "scim"}}}
	key := ok(ada.Access.CreateApiKey(ctx, create))(t).GetSecret()
	ok(s.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: adaAddress, RevokeApiKeys: true}))(t)

	user := strings.NewReader(`{"userName": "bob@example.com"}`)
	req := ok(http.NewRequestWithContext(ctx, http.MethodPost, s.URL+"/scim/v2/Users", user))(t)
	req.Header.Set("Authorization", "Bearer "+key)
	res := ok(http.DefaultClient.Do(req))(t)
	defer res.Body.Close()
	if res.StatusCode != http.StatusCreated {
		t.Errorf("a new user: %s", res.Status)
	}

	provider := nodetest.Dial(t, s.URL, key)
	_, err := provider.Access.CreateApiKey(ctx, create)
	expectReason(t, "another key", err, apierror.ReasonPermission)
	_, err = provider.Search.Search(ctx, &v1.SearchRequest{KnowledgeBase: "wiki", Query: "wages"})
	expectReason(t, "a search", err, apierror.ReasonPermission)
}

func TestARefusedAdditionKeepsNoLeaverAmongTheAdmins_M9(t *testing.T) {
	t.Parallel()
	c := newCompany(t, oidctest.Entra)
	provider := c.scim("scim")
	ada := provider.send(201, "POST /Users", `{"userName": "ada@example.com"}`).ID
	bob := provider.send(201, "POST /Users", `{"userName": "bob@example.com"}`).ID

	const group = `{"displayName": "IT", "members": [{"value": %q}]}`
	path := "/Groups/" + provider.send(201, "POST /Groups", fmt.Sprintf(group, ada)).ID
	binding := &v1.RoleBinding{Subject: "group:IT", Grant: &v1.AccessGrant{Role: "admin"}}
	ok(c.Access.SetRoleBinding(t.Context(), &v1.SetRoleBindingRequest{Binding: binding}))(t)

	provider.send(403, "PUT "+path, fmt.Sprintf(group, bob))
	if got := provider.send(200, "GET "+path, "").text; strings.Contains(got, ada) || strings.Contains(got, bob) {
		t.Errorf("the group is %s", got)
	}
}
