package gdrive_test

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/connector"
	ct "granary.dev/granary/internal/connector/connectortest"
	"granary.dev/granary/internal/connector/gdrive"
)

func TestConformance_K6(t *testing.T) {
	for name, driveID := range map[string]string{"MyDrive": "", "SharedDrive": ct.RootID, "FolderInAForeignDrive": foreignDrive} {
		t.Run(name, ct.Suite{
			Type:        gdrive.Type(),
			Inheritance: ct.Add,
			Start: func(t *testing.T, tree *ct.Tree) ct.Server {
				values := startFake(t, tree, driveID)
				return ct.Server{Values: values, Mistakes: []ct.Mistake{
					{
						Setting:  "service_account_key",
						Value:    keyFile(ct.NewKey(t), values["api_url"]),
						Want:     connector.WrongCredentials,
						Mentions: "service_account_key",
					},
					{Setting: "folder", Value: "999", Want: connector.WrongAddress, Mentions: "share it"},
					{Setting: "folder", Value: "4", Want: connector.WrongAddress, Mentions: "names a file"},
					{
						Setting:  "username",
						Value:    "undelegated",
						Want:     connector.MissingScope,
						Mentions: "drive.readonly",
					},
					{Setting: "username", Value: "viewer", Want: connector.MissingScope, Mentions: "editor"},
					{Setting: "directory_admin", Value: "", Want: connector.MissingScope, Mentions: "directory_admin"},
				}}
			},
		}.Run)
	}
}

func TestGoogleDocumentsAreExported(t *testing.T) {
	tree := ct.NewTree()
	for _, name := range []string{"Q1/Q2 plan", "huge", "shortcut"} {
		tree.Put(ct.Node{Parent: ct.SyncedID, Name: name})
	}
	c := ct.Open(t, gdrive.Type(), startFake(t, tree, ""), ct.Loopback(t))
	items := ct.List(t, c)
	got, want := slices.Sorted(maps.Keys(items)), []string{"Q1∕Q2 plan.docx", "huge.docx", "readme.txt"}
	if !slices.Equal(got, want) {
		t.Fatalf("got %q, want %q", got, want)
	}
	if content, err := ct.Read(t.Context(), c, items["Q1∕Q2 plan.docx"]); content == "" {
		t.Error(err)
	}
	if _, err := ct.Read(t.Context(), c, items["huge.docx"]); connector.KindOf(err) != connector.TooLarge {
		t.Error(err)
	}
}

func TestListingsThatAreNotWhole(t *testing.T) {
	values, network := startFake(t, ct.NewTree(), ""), ct.Loopback(t)
	for want, answer := range map[connector.Kind]ct.Transport{
		connector.Unavailable: func(r *http.Request) (*http.Response, error) {
			return ct.Respond(r, http.StatusOK, `{"kind": "drive#fileList", "incompleteSearch": true, "files": []}`)
		},
		connector.Throttled: func(r *http.Request) (*http.Response, error) {
			return ct.Respond(r, http.StatusForbidden, `{"error": {"errors": [{"reason": "userRateLimitExceeded"}]}}`)
		},
	} {
		_, err := ct.Open(t, gdrive.Type(), values, func(r *http.Request) (*http.Response, error) {
			if strings.HasSuffix(r.URL.Path, "/files") {
				return answer(r)
			}
			return network(r)
		}).List(t.Context(), nil)
		if connector.KindOf(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestAFolderThatMovesBehindTheWalkIsListed(t *testing.T) {
	tree, network := ct.NewTree(), ct.Loopback(t)
	later := tree.Put(ct.Node{Parent: ct.SyncedID, Name: "later", IsFolder: true})
	moved, _ := tree.Get(tree.Put(ct.Node{Parent: later, Name: "moved", IsFolder: true}))
	tree.Put(ct.Node{Parent: moved.ID, Name: "a.txt"})
	items := ct.List(
		t,
		ct.Open(t, gdrive.Type(), startFake(t, tree, ""), func(r *http.Request) (*http.Response, error) {
			if strings.HasPrefix(r.URL.Query().Get("q"), "'"+later+"'") {
				moved.Parent = ct.SyncedID
				tree.Put(moved)
			}
			return network(r)
		}),
	)
	if _, ok := items["moved/a.txt"]; !ok {
		t.Error(items)
	}
}

func TestOnlyKeysOfServiceAccountsAreAccepted(t *testing.T) {
	key := strings.Replace(keyFile(ct.NewKey(t), "http://127.0.0.1"), "service_account", "external_account", 1)
	if _, err := gdrive.Type().Open(
		connector.Config{Values: connector.Values{"folder": "root", "service_account_key": key}},
	); connector.KindOf(
		err,
	) != connector.InvalidSetting {
		t.Error(err)
	}
}

func TestAFolderWithLimitedAccessIsNamedAndItsFilesLeave_K6(t *testing.T) {
	tree := ct.NewTree()
	folder, _ := tree.Get(tree.Put(ct.Node{Parent: ct.SyncedID, Name: "open", IsFolder: true}))
	tree.Put(ct.Node{Parent: folder.ID, Name: "pay.txt"})
	values, network, ignore := startFake(t, tree, ""), ct.Loopback(t), func(connector.Item) error { return nil }
	c, warnings := ct.OpenWithWarnings(t, gdrive.Type(), values, network)
	cursor, _ := c.List(t.Context(), ignore)
	folder.Name = "limited"
	tree.Put(folder)
	if _, err := c.(connector.ChangeLister).Changes(
		t.Context(),
		cursor,
		ignore,
	); connector.KindOf(
		err,
	) != connector.CursorExpired {
		t.Errorf("the changes keep the folder's files: %v", err)
	}
	warnings.Reset()
	if items := ct.List(t, c); len(items) != 1 || !strings.Contains(warnings.String(), `"limited"`) {
		t.Error(items, warnings)
	}
	if err := ct.Open(
		t,
		gdrive.Type(),
		ct.With(values, "folder", folder.ID),
		network,
	).Check(
		t.Context(),
	); connector.KindOf(
		err,
	) != connector.MissingScope {
		t.Errorf("checking the folder itself: %v", err)
	}
}
