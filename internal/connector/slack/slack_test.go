package slack_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/connector/slack"
)

func typeAt(now time.Time) connector.Type {
	return slack.TypeWithClock(func() time.Time { return now })
}

// later is long after all messages.
var later = epoch.AddDate(5, 0, 0)

func place(tree *ct.Tree, n ct.Node) (p ct.Placement) {
	if n.IsFolder {
		return p
	}

	c, _ := tree.Get(n.Parent)
	p.Path = c.Name + "/" + postedAt(n).Format(time.DateOnly)
	if isThread(n) {
		p.Path += " 09.00.00 thread"
	}

	p.Readers = [][]string{c.Readers}
	if c.Readers == nil {
		p.Readers = [][]string{publicReaders(c)}
	}
	return p
}

func TestConformance_K7(t *testing.T) {
	ct.Suite{
		Type:  typeAt(later),
		Place: place,
		Start: func(t *testing.T, tree *ct.Tree) ct.Server {
			values := (&fake{tree: tree}).start(t)
			return ct.Server{Values: values, Mistakes: []ct.Mistake{
				{Setting: "token", Value: "mistyped", Want: connector.WrongCredentials, Mentions: "invalid_auth"},
				{
					Setting:  "token",
					Value:    noEmailToken,
					Want:     connector.MissingScope,
					Mentions: "lacks groups:history, users:read.email;",
				},
				{Setting: "channels", Value: "#docs, hr", Want: connector.WrongAddress, Mentions: `"hr"`},
				{Setting: "permissions", Value: "ignore", Want: connector.MissingScope, Mentions: "/invite"},
				{Setting: "api_url", Value: values["api_url"] + "2", Want: connector.WrongAddress, Mentions: "api_url"},
			}}
		},
	}.Run(t)
}

// thread returns a message with replies.
func thread(at time.Time, replies ...string) []ct.Object {
	messages := []ct.Object{message(at, "Question")}
	for i, text := range replies {
		messages = append(messages, message(at.Add(time.Duration(i+1)*time.Minute), text, "thread_ts", ts(at)))
	}
	return messages
}

const threadPath = "Docs/2020-01-01 09.00.00 thread"

func listAt(
	t *testing.T,
	now time.Time,
	messages []ct.Object,
	settings ...string,
) (connector.Connector, map[string]connector.Item) {
	t.Helper()
	values := ct.With((&fake{tree: ct.NewTree(), messages: messages}).start(t), settings...)
	c := ct.Open(t, typeAt(now), values, ct.Loopback(t))
	return c, ct.List(t, c)
}

func texts(t *testing.T, c connector.Connector, item connector.Item) string {
	t.Helper()
	content, err := ct.Read(t.Context(), c, item)
	var messages []struct{ Text string }
	if err != nil || json.Unmarshal([]byte(content), &messages) != nil {
		t.Fatalf("%s: %q, %v", item.Path, content, err)
	}
	return fmt.Sprint(messages)
}

func TestMessagesAreGroupedByThreadAndDay_K7(t *testing.T) {
	messages := thread(epoch, "1", "2", "3", "4")
	messages[0]["subtype"] = "tombstone"
	messages[2]["subtype"] = "thread_broadcast"
	messages = append(messages,
		message(epoch.Add(time.Hour), "Morning"),
		message(epoch.Add(2*time.Hour), "Hello <@UU2>"),
		message(epoch.Add(24*time.Hour), "joined", "subtype", "channel_join"))

	c, items := listAt(t, later, messages)
	if len(items) != 2 {
		t.Fatal(items)
	}
	if got := texts(t, c, items[threadPath]); got != "[{1} {2} {3} {4}]" {
		t.Errorf("the thread has %s", got)
	}
	if got := texts(t, c, items["Docs/2020-01-01"]); got != "[{Morning} {Hello <@UU2|Name of u2>}]" {
		t.Errorf("the day has %s", got)
	}

	item := items[threadPath]
	if item.Link != "https://acme.slack.com/archives/C00002/p1577869200000100" || item.Metadata["reply_count"] != 4 {
		t.Errorf("%+v", item)
	}
}

func TestABotMessageWithOnlyAnAttachmentIsKept_K7(t *testing.T) {
	posted := message(epoch, "", "subtype", "bot_message")
	posted["attachments"] = []ct.Object{{"text": "Release 12 is live"}}
	c, items := listAt(t, later, []ct.Object{posted})

	content, err := ct.Read(t.Context(), c, items["Docs/2020-01-01"])
	if err != nil || !strings.Contains(content, "Release 12 is live") {
		t.Errorf("got %s, %v", content, err)
	}
}

func TestTheAnswersOfGranarysBotAreLeftOut_L11(t *testing.T) {
	messages := thread(epoch, "Ours", "Theirs")
	messages[1]["blocks"] = []ct.Object{{"type": "section", "block_id": "granary_reply:1577869200.000100"}}
	messages[2]["blocks"] = []ct.Object{{"type": "section", "block_id": "deploy"}}

	c, items := listAt(t, later, messages)
	if got := texts(t, c, items[threadPath]); strings.Contains(got, "Ours") || !strings.Contains(got, "Theirs") {
		t.Errorf("the thread has %s", got)
	}
}

func TestChangesOfAnOldThreadChangeItsFingerprint_K7(t *testing.T) {
	fingerprint := func(messages []ct.Object) string {
		_, items := listAt(t, later, messages)
		return items[threadPath].Fingerprint
	}
	withRoot := func(key string, value any) []ct.Object {
		messages := thread(epoch, "1", "2")
		messages[0][key] = value
		return messages
	}

	before := fingerprint(thread(epoch, "1", "2"))
	for change, messages := range map[string][]ct.Object{
		"a new reply":        thread(epoch, "1", "2", "3"),
		"a deleted reply":    slices.Delete(thread(epoch, "1", "2"), 1, 2),
		"a replaced reply":   slices.Delete(thread(epoch, "1", "2", "3"), 2, 3),
		"an edited question": withRoot("text", "Edited"),
		"a deleted question": withRoot("subtype", "tombstone"),
	} {
		if after := fingerprint(messages); after == before || after == "" {
			t.Errorf("%s gives the fingerprint %q", change, after)
		}
	}

	if fingerprint(withRoot("reactions", []ct.Object{{"name": "+1", "count": 1}})) != before {
		t.Error("a reaction causes a fetch")
	}
}

// An edited reply changes nothing in the history.
func TestThreadsAreReadAgainForEditedReplies_K7(t *testing.T) {
	messages := thread(epoch, "1")
	if _, items := listAt(t, epoch.Add(time.Hour), messages); items[threadPath].Fingerprint != "" {
		t.Error("an active thread is not read in every run")
	}
	if _, items := listAt(t, later, messages, "recheck_days", "0"); items[threadPath].Fingerprint != "" {
		t.Error("recheck_days 0 does not read an old thread in every run")
	}

	var fingerprints []string
	for day := range 15 {
		_, items := listAt(t, later.AddDate(0, 0, day), messages)
		fingerprints = append(fingerprints, items[threadPath].Fingerprint)
	}
	if rechecks := len(slices.Compact(fingerprints)) - 1; rechecks != 2 {
		t.Errorf("an old thread is read %d times in two weeks", rechecks)
	}
}

func TestOnlyPeopleOfTheWorkspaceAreAdmitted_K7(t *testing.T) {
	tree := ct.NewTree()
	tree.Put(ct.Node{Parent: ct.SyncedID, Name: "private", IsFolder: true, Readers: []string{"user:u1@example.com"}})
	tree.Put(ct.Node{Parent: ct.SyncedID, Name: "public", IsFolder: true})
	c, warnings := ct.OpenWithWarnings(t, slack.Type(), (&fake{tree: tree}).start(t), ct.Loopback(t))

	for group, want := range map[string]string{
		"workspace":      "[user:u0@example.com user:u1@example.com user:u2@example.com]",
		"channel/C00005": "[user:u1@example.com]",
		"channel/C00006": "[group:workspace user:u3@example.com]",
		"channel/C00003": "[]", // the app is not in it
	} {
		if members, err := c.(connector.GroupReader).Members(
			t.Context(),
			group,
		); fmt.Sprint(members) != want ||
			err != nil {
			t.Errorf("%s has %v, %v", group, members, err)
		}
	}

	if !strings.Contains(
		warnings.String(),
		`"private" who find nothing, because they are outside the workspace or have no email address: 2`,
	) {
		t.Error(warnings)
	}
}

func TestPrivateChannelsAreNotSyncedWithoutPermissions_K7(t *testing.T) {
	tree := ct.NewTree() // its channel Docs is private
	public := tree.Put(ct.Node{Parent: ct.SyncedID, Name: "public", IsFolder: true})
	tree.Put(ct.Node{Parent: public, Name: "message"})

	values := ct.With((&fake{tree: tree}).start(t), "permissions", "ignore", "channels", "docs,public")
	c, warnings := ct.OpenWithWarnings(t, slack.Type(), values, ct.Loopback(t))
	items := ct.List(t, c)
	if item, ok := items["public/2020-01-07"]; !ok || len(items) != 1 || item.Access != nil {
		t.Error(items)
	}
	if !strings.Contains(warnings.String(), `no public channel "docs"`) {
		t.Error(warnings)
	}
}

func TestErrorsWithStatus200AreClassified_K7(t *testing.T) {
	for body, want := range map[string]struct {
		kind     connector.Kind
		mentions string
	}{
		`{"ok": false, "error": "missing_scope", "needed": "groups:history"}`: {connector.MissingScope, "groups:history"},
		`{"ok": false, "error": "not_allowed_token_type"}`:                    {connector.MissingScope, "user token"},
		`{"ok": false, "error": "token_revoked"}`:                             {connector.WrongCredentials, "token_revoked"},
		`{"ok": false, "error": "ratelimited"}`:                               {connector.Throttled, "limiting"},
		`{"ok": false, "error": "internal_error", "messages": []}`:            {connector.Unavailable, "internal_error"},
		`{"ok": true, "messages": [], "has_more": true}`:                      {connector.Unavailable, "incomplete"},
	} {
		network := ct.Loopback(t)
		c := ct.Open(
			t,
			slack.Type(),
			(&fake{tree: ct.NewTree()}).start(t),
			func(r *http.Request) (*http.Response, error) {
				if strings.HasSuffix(r.URL.Path, "history") {
					return ct.Respond(r, http.StatusOK, body)
				}
				return network(r)
			},
		)

		_, listErr := c.List(t.Context(), func(connector.Item) error { return nil })
		for _, err := range []error{listErr, c.Check(t.Context())} {
			if connector.KindOf(err) != want.kind || !strings.Contains(err.Error(), want.mentions) {
				t.Errorf("%s: %v", body, err)
			}
		}
	}
}

func TestAnArchivedPublicChannelKeepsItsDocuments_K7(t *testing.T) {
	for _, c := range []struct {
		readers        []string
		channels, want string
	}{
		{want: "[group:workspace]"},
		{channels: "launch", want: "[group:workspace]"},
		{channels: "docs"},
		{readers: []string{"user:u1@example.com"}},
	} {
		f := &fake{tree: ct.NewTree()}
		f.archived = f.tree.Put(ct.Node{Parent: ct.SyncedID, Name: "launch", IsFolder: true, Readers: c.readers})
		source := ct.Open(t, typeAt(later), ct.With(f.start(t), "channels", c.channels), ct.Loopback(t))
		if err := source.Check(t.Context()); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
		ct.List(t, source)

		var got string
		unlisted := []string{"C00002/2019-01-01", "C00005/2019-01-01"}
		err := source.(connector.Verifier).Verify(t.Context(), unlisted, func(item connector.Item) error {
			group := strings.TrimPrefix(item.Access.Allow[0][0], connector.GroupPrefix)
			members, err := source.(connector.GroupReader).Members(t.Context(), group)
			got += fmt.Sprint(members)
			return err
		})
		if got != c.want || err != nil {
			t.Errorf("%+v: kept for %q: %v", c, got, err)
		}
	}
}
