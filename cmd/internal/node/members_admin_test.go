package node_test

import (
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cmd/testkit/nodetest"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

func errorOf[T any](_ T, err error) error { return err }

func TestTheLastAdminCannotStepDownOnAnyRoute_M8(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	bind := func(c *nodetest.Clients, subject, role string) error {
		binding := &v1.RoleBinding{Subject: subject, Grant: &v1.AccessGrant{Role: role}}
		return errorOf(c.Access.SetRoleBinding(ctx, &v1.SetRoleBindingRequest{Binding: binding}))
	}
	ada := nodetest.Dial(t, s.URL, s.Join(t, adaAddress, "admin"))
	update := func(path string) error {
		mask := &fieldmaskpb.FieldMask{Paths: []string{path}}
		return errorOf(
			ada.Members.UpdateMember(ctx, &v1.UpdateMemberRequest{Name: adaAddress, Role: "editor", UpdateMask: mask}),
		)
	}
	unbind := func(subject string) error {
		return errorOf(ada.Access.RemoveRoleBinding(ctx, &v1.RemoveRoleBindingRequest{Subject: subject}))
	}
	refused := func(routes map[string]error) {
		t.Helper()
		for route, err := range routes {
			expectReason(t, route, err, "LAST_ADMIN")
		}
	}

	// Neither a stray binding nor an invitation that would end with her role stands in for her.
	expectReason(t, "a binding", bind(s.Clients, "gone@example.com", "admin"), "")
	invite := &v1.CreateMemberRequest{Email: "new@example.com", Grants: []*v1.AccessGrant{{Role: "admin"}}}
	ok(ada.Members.CreateMember(ctx, invite))(t)
	refused(map[string]error{
		"removal":       errorOf(ada.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: adaAddress})),
		"erasure":       errorOf(ada.Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: adaAddress})),
		"a lower role":  update("role"),
		"no grants":     update("grants"),
		"a new binding": bind(ada, "ADA@example.com", "viewer"),
		"the unbinding": unbind(adaAddress),
	})

	// Now her role comes from a nested group.
	const user = "user:" + adaAddress
	ok(ada.Groups.SetGroup(ctx, &v1.SetGroupRequest{Group: "it", Members: []string{user}}))(t)
	ok(ada.Groups.SetGroup(ctx, &v1.SetGroupRequest{Group: "admins", Members: []string{"group:it"}}))(t)
	expectReason(t, "binding the group", bind(ada, "group:admins", "admin"), "")
	awaitGroupRole(t, ada)
	expectReason(t, "the unbinding beside a group", unbind(adaAddress), "")
	leave := &v1.UpdateGroupMembersRequest{Group: "it", Remove: []string{user}}
	refused(map[string]error{
		"no groups":           update("groups"),
		"leaving":             errorOf(ada.Groups.UpdateGroupMembers(ctx, leave)),
		"emptying":            errorOf(ada.Groups.SetGroup(ctx, &v1.SetGroupRequest{Group: "admins"})),
		"deleting the group":  errorOf(ada.Groups.DeleteGroup(ctx, &v1.DeleteGroupRequest{Group: "it"})),
		"unbinding the group": unbind("group:admins"),
	})

	// With a successor she can go. A key can remove even him, because it can appoint the next admin.
	s.Join(t, bobAddress, "admin")
	ok(ada.Members.DeleteMember(ctx, &v1.DeleteMemberRequest{Name: adaAddress}))(t)
	key := ok(s.Access.CreateApiKey(ctx, &v1.CreateApiKeyRequest{Grants: invite.GetGrants()}))(t).GetSecret()
	ok(nodetest.Dial(t, s.URL, key).Erasures.EraseEndUser(ctx, &v1.EraseEndUserRequest{User: bobAddress}))(t)
}

// awaitGroupRole waits until a caller's cached access has the group admins.
func awaitGroupRole(t *testing.T, c *nodetest.Clients) {
	nodetest.Await(t, "the group's role applies", func() bool {
		me := ok(c.Access.WhoAmI(t.Context(), &v1.WhoAmIRequest{}))(t)
		return len(me.GetGrants()) == 2 && strings.Contains(me.String(), "group:admins")
	})
}

func TestColleaguesAreInvitedFromAListAndFoundBySearch_M6(t *testing.T) {
	t.Parallel()
	s, ctx := nodetest.Start(t), t.Context()
	s.Join(t, bobAddress, "viewer")

	res := ok(s.Members.BatchCreateMembers(ctx, &v1.BatchCreateMembersRequest{
		List:   "Lovelace, Ada <Ada@example.com>; bob@example.com\ncy@example.org, ada@example.com, dee@, eve.example.com",
		Grants: []*v1.AccessGrant{{Role: "viewer"}},
		Groups: []string{"Finance"},
	}))(t)
	var got []string
	for _, added := range res.GetAdded() {
		link := &v1.GetInvitationRequest{Token: added.GetInvitation().GetToken()}
		got = append(got, ok(s.Sessions.GetInvitation(ctx, link))(t).GetEmail())
	}
	for _, e := range res.GetSkipped() {
		got = append(got, e.GetText()+" "+e.GetReason())
	}
	const want = "[ada@example.com cy@example.org bob@example.com MEMBER_EXISTS dee@ REQUEST_INVALID eve.example.com REQUEST_INVALID]"
	if fmt.Sprint(got) != want {
		t.Errorf("the result: %v", got)
	}

	for query, want := range map[string]string{"BOB": "b", "finance": "ac", "finance .com": "a", "example": "abc", "x y z": ""} {
		initials, request := "", &v1.ListMembersRequest{Query: query, PageSize: 1}
		for more := true; more; more = request.GetPageToken() != "" {
			page := ok(s.Members.ListMembers(ctx, request))(t)
			request.PageToken = page.GetNextPageToken()
			for _, m := range page.GetMembers() {
				initials += m.GetEmail()[:1]
			}
		}
		if initials != want {
			t.Errorf("%q finds %q, want %q", query, initials, want)
		}
	}

	var long strings.Builder
	for i := range 201 {
		fmt.Fprintf(&long, "m%d@example.com ", i)
	}
	for _, list := range []string{"nobody", long.String()} {
		_, err := s.Members.BatchCreateMembers(ctx, &v1.BatchCreateMembersRequest{List: list})
		expectReason(t, "a list of the wrong length", err, "REQUEST_INVALID")
	}
}
