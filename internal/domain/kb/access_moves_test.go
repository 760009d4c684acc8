package kb

import (
	"testing"
	"time"
)

// newSyncFixture has the connector c in its first run.
func newSyncFixture(t *testing.T) ruleFixture {
	f := newRuleFixture(t)
	f.apply(f.Connectors.Create(Connector{ID: "c", Connection: &Connection{Type: "webdav"}}))
	f.apply(f.Connectors.BeginRun("c", RunRequest{}, false, time.Time{}))
	return f
}

// sync stores an item, with its content if it was fetched.
func (f ruleFixture) sync(path, text string, fetched bool, rule *AccessRule) {
	f.Helper()
	r := ruleRequest("", rule)
	r.NewID, r.Origin, r.Site, r.SiteRun, r.Source = path, path, "c", 1, Source{}
	if fetched {
		r.Source = Source{Blob: path + text, SHA256: text}
	}
	a, err := f.SyncItem(r, SourceItem{Fingerprint: text, Link: "https://example.com/" + text})
	f.cascade(a.Events, err)
}

func TestReplacedContentKeepsItsRuleWhereverItReturns_M4_K6(t *testing.T) {
	for name, replace := range map[string]func(ruleFixture){
		"by hand":       func(f ruleFixture) { f.put("pay", "redacted", f.only(Everyone), nil) },
		"in the source": func(f ruleFixture) { f.sync("pay", "next year", true, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newSyncFixture(t)
			f.sync("pay", "salaries", true, nil)
			f.finish("pay", 1)
			f.setAccess("pay", f.only("user:ada"))
			replace(f)
			f.finish("pay", 1)
			f.sync("moved", "salaries", true, nil)
			f.wantReaders("moved", 1, "ada")
			f.erase("moved")
			f.sync("pay", "salaries", true, nil)
			f.wantReaders("pay", 3, "ada")
		})
	}
}

func TestMembersHaveThePermissionsAndTheLinkOfTheirItem_M4_K6(t *testing.T) {
	f := newSyncFixture(t)
	f.sync("export", "zip1", true, f.only(Everyone))
	f.expandFiles("plain", "1", "own", "2")
	f.setAccess("own", f.only("user:bob"))
	for _, step := range []struct {
		principal  string
		plain, own []string
	}{
		{"user:bob", []string{"bob"}, []string{"bob"}},
		{Everyone, []string{"ada", "bob"}, []string{"bob"}},
		{"user:ada", []string{"ada"}, nil},
	} {
		f.sync("export", "zip1", false, f.only(step.principal))
		f.wantReaders("plain", 1, step.plain...)
		f.wantReaders("own", 1, step.own...)
	}

	f.sync("export", "broken", true, f.only("user:ada"))
	f.fail("export")
	f.sync("export", "broken", false, f.only(Everyone))
	f.wantReaders("plain", 1, "ada")
	f.sync("export", "zip2", true, nil)
	f.expandFiles("plain", "3", "new", "4")
	f.wantReaders("plain", 1, "ada")
	f.wantReaders("plain", 2, "ada", "bob")
	for _, id := range []string{"plain", "new"} {
		if link := f.Document(id).Link(); link != "https://example.com/zip2" {
			t.Errorf("%s links to %q", id, link)
		}
	}
}

func TestMembersAreHiddenWithAWithheldArchive_M4_K6(t *testing.T) {
	f := newSyncFixture(t)
	f.sync("export", "zip", true, nil)
	f.expandFiles("plain", "1", "own", "2")
	f.setAccess("own", f.only("user:bob"))
	f.cascade(f.Connectors.hideWithheld("c", []string{"export"}), nil)
	f.wantReaders("plain", 1)
	f.sync("export", "zip", false, nil)
	f.wantReaders("plain", 1, "ada", "bob")
	f.wantReaders("own", 1, "bob")
}
