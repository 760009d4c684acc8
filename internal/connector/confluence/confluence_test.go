package confluence_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"granary.dev/granary/internal/connector"
	"granary.dev/granary/internal/connector/confluence"
	ct "granary.dev/granary/internal/connector/connectortest"
)

func TestConformance_K6(t *testing.T) {
	for edition, rounds := range map[string]int{cloud: 0, dataCenter: 0, legacy: 5} {
		t.Run(edition, ct.Suite{
			Type:        confluence.Type(),
			Inheritance: ct.Restrict,
			Wiki:        true,
			Rounds:      rounds,
			Start: func(t *testing.T, tree *ct.Tree) ct.Server {
				values := startFake(t, tree, edition)
				return ct.Server{Values: values, Mistakes: []ct.Mistake{
					{Setting: "token", Value: "mistyped", Want: connector.WrongCredentials, Mentions: "token"},
					{
						Setting:  "url",
						Value:    values["url"] + "/spaces/Docs",
						Want:     connector.WrongAddress,
						Mentions: "base address",
					},
					{Setting: "spaces", Value: "Docs, HR", Want: connector.WrongAddress, Mentions: `"HR"`},
					{
						Setting:  "username",
						Value:    "viewer",
						Want:     connector.MissingScope,
						Mentions: "admin of the space",
					},
					{Setting: "required_groups", Value: "ops, typo", Want: connector.WrongAddress, Mentions: `"typo"`},
				}}
			},
		}.Run)
	}
}

func TestAnAttachmentHasThePermissionsOfItsPage(t *testing.T) {
	for _, edition := range []string{cloud, dataCenter} {
		tree := ct.NewTree()
		parent := tree.Put(ct.Node{Parent: ct.SyncedID, Name: "HR", IsFolder: true, Readers: []string{"group:ops"}})
		page := tree.Put(ct.Node{Parent: parent, Name: "Pay", IsFolder: true, Readers: []string{"user:u3@example.com"}})
		c := ct.Open(t, confluence.Type(), ct.With(startFake(t, tree, edition), "user_id", "account"), ct.Loopback(t))
		cursor, _ := c.List(t.Context(), func(connector.Item) error { return nil })
		for range 5 {
			tree.Edit(ct.OtherID) // the pages are no longer recent
		}
		n, _ := tree.Get(tree.Put(ct.Node{Parent: page, Name: "bands.pdf"}))
		var got []string
		_, err := c.(connector.ChangeLister).Changes(t.Context(), cursor, func(item connector.Item) error {
			content, err := ct.Read(t.Context(), c, item)
			got = append(got, fmt.Sprint(item.Path, item.Access.Allow, content))
			return err
		})
		if want := "Docs/HR/Pay/bands.pdf[[group:ops group:staff user:u0] [user:u3] [group:ops]]" + n.Content(); err != nil ||
			len(got) != 1 ||
			got[0] != want {
			t.Errorf("%s: got %q, %v, want %q", edition, got, err, want)
		}
	}
}

func TestATokenThatExpiresDuringAListingFailsIt(t *testing.T) {
	network, expired := ct.Loopback(t), false
	c := ct.Open(
		t,
		confluence.Type(),
		startFake(t, ct.NewTree(), dataCenter),
		func(r *http.Request) (*http.Response, error) {
			if expired = expired || strings.HasSuffix(r.URL.Path, "/content"); expired {
				r.Header.Del("Authorization")
			}
			return network(r)
		},
	)
	if _, err := c.List(t.Context(), nil); connector.KindOf(err) != connector.WrongCredentials {
		t.Error(err)
	}
}

func TestADeletionThatShiftsPagesHidesNoOtherPage(t *testing.T) {
	tree, network := ct.NewTree(), ct.Loopback(t)
	first, _ := tree.Get(tree.Put(ct.Node{Parent: ct.SyncedID, Name: "parent", IsFolder: true}))
	tree.Put(ct.Node{Parent: first.ID, Name: "child"})
	for i := range 5 {
		tree.Put(ct.Node{Parent: ct.SyncedID, Name: fmt.Sprint(i)})
	}
	items := ct.List(
		t,
		ct.Open(t, confluence.Type(), startFake(t, tree, dataCenter), func(r *http.Request) (*http.Response, error) {
			if r.URL.Query().Has("start") && r.URL.Query().Has("spaceKey") {
				first.Deleted = true
				tree.Put(first)
			}
			return network(r)
		}),
	)
	if len(items) != 8 {
		t.Error(items)
	}
}

func TestThrottlingWithStatus403(t *testing.T) {
	c := ct.Open(
		t,
		confluence.Type(),
		connector.Values{"url": "http://127.0.0.1", "spaces": "HR", "token": token},
		func(r *http.Request) (*http.Response, error) {
			return ct.Respond(r, http.StatusForbidden, "", "Retry-After", "5")
		},
	)
	if err := c.Check(t.Context()); connector.KindOf(err) != connector.Throttled {
		t.Error(err)
	}
}

func TestItemsAreVerifiedWithoutTheSearchIndex_K6(t *testing.T) {
	for _, edition := range []string{cloud, dataCenter} {
		tree, network := ct.NewTree(), ct.Loopback(t)
		parent := tree.Put(ct.Node{Parent: ct.SyncedID, Name: "HR", IsFolder: true, Readers: []string{"group:ops"}})
		page := tree.Put(ct.Node{Parent: parent, Name: "Pay", IsFolder: true, Readers: []string{"user:u3@example.com"}})
		attachment := "att" + tree.Put(ct.Node{Parent: page, Name: "bands.pdf"})
		moved := tree.Put(ct.Node{Parent: ct.OtherID, Name: "moved"})
		deleted := tree.Put(ct.Node{
			Parent:  ct.SyncedID,
			Name:    "deleted",
			Deleted: true,
		})
		values := ct.With(startFake(t, tree, edition), "user_id", "account", "required_groups", "staff")
		verify := func(values connector.Values, network ct.Transport) (got string, err error) {
			err = ct.Open(t, confluence.Type(), values, network).(connector.Verifier).Verify(
				t.Context(),
				[]string{page, attachment, moved, deleted},
				func(item connector.Item) error { got += fmt.Sprint(item.ID, item.Access.Allow); return nil },
			)
			return got, err
		}
		const readers = "[[group:ops group:staff user:u0] [group:staff] [user:u3] [group:ops]]"
		if got, err := verify(values, network); got != page+readers+attachment+readers || err != nil {
			t.Errorf("%s: %s, %v", edition, got, err)
		}
		if got, err := verify(ct.With(values, "attachments", "ignore"), network); got != page+readers || err != nil {
			t.Errorf("%s without attachments: %s, %v", edition, got, err)
		}
		if _, err := verify(values, func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/"+attachment) {
				return ct.Respond(r, http.StatusBadGateway, "")
			}
			return network(r)
		}); err == nil {
			t.Errorf("%s: a failed request counts as a deletion", edition)
		}
	}
}

func TestMembersWithoutAnEmailAddressAreAccounts_K6(t *testing.T) {
	c := ct.Open(
		t,
		confluence.Type(),
		startFake(t, ct.NewTree(), cloud),
		func(r *http.Request) (*http.Response, error) {
			return ct.Respond(
				r,
				http.StatusOK,
				`{"results": [{"type": "known", "accountId": "a", "email": "a@example.com"},
			{"type": "known", "accountId": "b", "email": ""}, {"type": "known", "accountId": "c", "accountType": "app"}]}`,
			)
		},
	)
	members, err := c.(connector.GroupReader).Members(t.Context(), "staff")
	if len(members) != 2 || err != nil || !strings.HasPrefix(members[0], connector.AccountPrefix) {
		t.Error(members, err)
	}
}

func TestCloudNamesARefusedReader_K6(t *testing.T) {
	f := &fake{tree: ct.NewTree(), edition: cloud, unlicensed: "u2"}
	c := ct.Open(t, confluence.Type(), f.start(t), ct.Loopback(t))
	staff, _ := c.(connector.GroupReader).Members(t.Context(), "staff")

	refused, err := c.(connector.ReaderChecker).FindRefused(t.Context(), connector.Item{ID: "4"}, staff)
	if refused != "user:u2@example.com" || err != nil {
		t.Error(refused, err)
	}
}

func TestLinksOfAScopedTokenLeadToTheSite_K6(t *testing.T) {
	values := startFake(t, ct.NewTree(), cloud)
	c := ct.Open(t, confluence.Type(), ct.With(values, "url", values["url"]+"/ex/confluence/1"), ct.Loopback(t))
	if link := ct.List(t, c)["Docs/readme.txt"].Link; !strings.HasPrefix(link, "https://site.example.com/wiki/") {
		t.Error(link)
	}
}

func TestAMentionHasTheUsersName_K6(t *testing.T) {
	values := startFake(t, ct.NewTree(), cloud)
	c := ct.Open(t, confluence.Type(), values, func(r *http.Request) (*http.Response, error) {
		if r.URL.Query().Get("accountId") == "7" {
			return ct.Respond(r, http.StatusOK, `{"displayName": "Greta"}`)
		}
		return ct.Respond(r, http.StatusOK,
			`{"body": {"storage": {"value": "Ask <ac:link><ri:user ri:account-id='7' /></ac:link>."}}}`)
	})
	page, err := ct.Read(t.Context(), c, connector.Item{ID: "4", Ref: "page"})
	if !strings.Contains(page, "Ask Greta.") {
		t.Error(page, err)
	}
}
