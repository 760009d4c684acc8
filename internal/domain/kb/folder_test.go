package kb

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

func (f ruleFixture) restrictFolder(folder string, rule *AccessRule) {
	f.Helper()
	f.apply(f.Folders.SetRule(FolderRuleRequest{Folder: folder, Access: rule}))
}

func uploadRequest(id, folder string, rule *AccessRule) AddRequest {
	r := ruleRequest(id, rule)
	r.Name, r.Origin = id, UploadScheme+folder+"/"+id
	return r
}

func (f ruleFixture) upload(id, folder string, rule *AccessRule) {
	f.Helper()
	a, err := f.Add(uploadRequest(id, folder, rule))
	f.apply(a.Events, err)
}

// move returns the restricted folders that the move leaves.
func (f ruleFixture) move(id, folder string) []string {
	f.Helper()
	events, err := f.EditMetadata(id, MetadataEdit{Origin: UploadScheme + folder + "/" + id})
	left := f.Access.Widening(events).Folders
	f.cascade(events, err)
	return left
}

func TestADocumentsFolder_M10(t *testing.T) {
	for _, c := range []struct{ origin, name, want string }{
		{"file:///home/ann/hr/pay.md", "other/name.md", "/home/ann/hr"},
		{"file:///pay.md", "", "/"},
		{"file:///Geha\u0308lter%202027/100%/a%2Fb.md", "", "/Gehälter 2027/100%"},
		{"upload:///hr//./pay.md", "", "hr"},
		{"upload:///hr/../pay.md", "", "hr/.."},
		{"upload:////home/ann/hr/pay.md", "", "/home/ann/hr"},
		{"upload:///https://example.com/hr/pay.md", "", "https://example.com/hr"},
		{"HTTPS://Example.com/hr/pay?next=/a/b", "", "https://example.com/hr"},
		{"https://example.com", "", "https://example.com"},
		{"connector://drive/17/4", "HR/50%25/pay.md", "connector://drive/HR/50%25"},
		{"connector://drive/17", "pay.md", "connector://drive"},
		{MemberOrigin("gone", "hr/pay.md"), "", "hr"},
		{"", "hr/pay.md", "hr"},
		{"", `hr\pay.md`, "hr"},
		{`C:\hr\pay.md`, "", "/C:/hr"},
		{MemberOrigin("gone", `hr\2027\pay.md`), "", "hr/2027"},
		{"", "pay.md", "/"},
	} {
		got := New("k").Documents.FolderOf(&Document{Origin: c.origin, Name: c.name})
		if parsed, err := ParseFolder("folder", got); got != c.want || parsed != got {
			t.Errorf("%q: the folder is %q, which parses as %q (%v), want %q", c.origin, got, parsed, err, c.want)
		}
	}
}

func TestWhatTheRuleOfAFolderCovers_M10(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"/", "connector://drive"}:    true,
		{"hr", "hr/2027"}:             true,
		{"hr", "/srv/hr/2027"}:        true,
		{"/srv/firm/hr", "hr/2027"}:   true,
		{"/srv/firm/hr", "firm/hr"}:   true,
		{"Löhne", "/srv/LÖHNE"}:       true,
		{"hr", "hr-public"}:           false,
		{"hr", "/"}:                   false,
		{"hr", "sales/hr"}:            false,
		{"hr", "connector://disk/hr"}: false,
		{"/srv/firm/hr", "firm"}:      false,
		{"/srv/hr", "/old/srv/hr"}:    false,
	} {
		policy := Policy{}.withFolders([]FolderRule{{Folder: pair[0]}})
		if isCovered := len(policy.Covering(pair[1])) == 1; isCovered != want {
			t.Errorf("%s covers %s: %v", pair[0], pair[1], !want)
		}
	}
}

func TestFolderRulesHoldForPackedDocumentsAndSnapshots_M10_INV12(t *testing.T) {
	f, random := newRuleFixture(t), rand.New(rand.NewPCG(1, 0))
	f.SetTableThresholds(&TableThresholds{PageRows: 8, Large: 2, PackAfter: 1})
	folders := []string{"a", "a/b", "c"}
	rules := []*AccessRule{nil, nil, f.only("user:ada"), f.only("user:bob")}

	folderOf, ruleOf := make(map[string]string), make(map[string]*AccessRule)
	stored := make(map[string][]byte)
	for step := range 400 {
		id, folder, rule := fmt.Sprint(random.IntN(30)), folders[random.IntN(3)], rules[random.IntN(4)]
		switch action := random.IntN(5); {
		case folderOf[id] == "":
			f.upload(id, folder, rule)
			f.finish(id, 1)
			folderOf[id], ruleOf[id] = folder, rule
		case action == 0:
			f.move(id, folder)
			folderOf[id] = folder
		case action == 1:
			f.setAccess(id, rule)
			ruleOf[id] = rule
		case action == 2:
			f.erase(id)
			delete(folderOf, id)
		default:
			f.restrictFolder(folder, rule)
			ruleOf[folder] = rule
		}

		// As in a store, a part that has kept its name is not written again.
		head, parts := f.FreezePaged(false)
		for _, part := range parts {
			if stored[part.Name] == nil {
				stored[part.Name] = encoded(t, part.Encode)
			}
		}
		restored, err := RestorePaged("plans", encoded(t, head), func(name string) ([]byte, error) {
			return stored[name], nil
		})
		f.apply(nil, err)

		for _, k := range []*KB{f.KB, restored} {
			k.Access.As(new(NewReader([]string{"user:ada"})), func() {
				hidden := k.Documents.View().Count(k.Access.Hides)
				for id, folder := range folderOf {
					want := slices.Contains([]*AccessRule{ruleOf[id], ruleOf[folder], ruleOf[folder[:1]]}, rules[3])
					if k.Access.Hides(k.Document(id)) != want {
						t.Fatalf("step %d: %s in %s is hidden: %v", step, id, folder, !want)
					}
					if want {
						hidden--
					}
				}
				if hidden != 0 {
					t.Fatalf("step %d: the groups count %d hidden documents too many", step, hidden)
				}
			})
		}
	}
}

func TestOlderTextKeepsTheRuleOfItsFolder_M10_M4(t *testing.T) {
	for name, open := range map[string]func(ruleFixture){
		"moved":   func(f ruleFixture) { f.move("pay", "public") },
		"removed": func(f ruleFixture) { f.restrictFolder("hr", nil) },
		"widened": func(f ruleFixture) { f.restrictFolder("hr", f.only(Everyone)) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newRuleFixture(t)
			f.keepVersions()
			f.upload("pay", "hr", nil)
			f.finish("pay", 1)
			f.restrictFolder("hr", f.only("user:ada"))
			f.put("pay", "redacted", nil, nil)

			open(f)
			f.wantReaders("pay", 2, "ada") // the first version is still the searchable one
			f.finish("pay", 1)
			f.wantReaders("pay", 2, "ada", "bob")
			f.wantReaders("pay", 1, "ada")
		})
	}
}

func TestMembersAreInTheFolderOfTheirArchive_M10(t *testing.T) {
	f := newRuleFixture(t)
	f.restrictFolder("firm/hr", f.only("user:ada"))
	f.upload("export", "firm", nil)
	f.expandFiles("hr/pay", "secret", "menu", "soup")
	f.wantReaders("hr/pay", 1, "ada")
	f.wantReaders("menu", 1, "ada", "bob")

	f.move("export", "firm/hr")
	f.wantReaders("menu", 1, "ada")
	f.move("export", "firm")
	if left := f.move("export", "public"); !slices.Equal(left, []string{"firm/hr"}) {
		t.Errorf("the move of a restricted member leaves %v", left)
	}
	f.wantReaders("hr/pay", 1, "ada", "bob")
}

func TestARunTakesNothingOutOfARestrictedFolder_M10(t *testing.T) {
	f := newConnectorFixture(t)
	sync := func(id, path, text string) {
		r := ruleRequest("", nil)
		r.NewID, r.Name, r.Origin, r.Site, r.SiteRun = id, path, "connector://c/"+id, "c", 1
		r.Source = Source{Blob: text, SHA256: text}
		a, err := f.SyncItem(r, SourceItem{Fingerprint: id})
		f.apply(a.Events, err)
	}
	f.restrictFolder("connector://c/HR", f.only("user:ada"))
	for _, id := range []string{"a", "b", "c"} {
		sync(id, "HR/"+id, id)
	}

	sync("a", "People/a", "")
	sync("b", "People/b", "edited")
	sync("d", "People/c", "c")
	sync("e", "Menu/e", "e")
	f.wantSeen("abcde", "e")

	f.setConnectorRule(f.only("user:bob"), Narrowing{})
	f.wantSeen("", "e")
}

func TestTheEventsOfAnErasedDocumentKeepTheRuleOfItsFolder_M10_INV17(t *testing.T) {
	f := newRuleFixture(t)
	f.restrictFolder("hr", f.only("user:ada"))
	f.upload("x", "hr", nil)
	created := map[string]int64{"x": f.Revision(), "y": f.Revision() + 1}

	redacted, err := f.Add(uploadRequest("y", "hr", nil))
	Redact(redacted.Events[0])
	f.apply(redacted.Events, err)
	f.erase("x")
	f.erase("y")
	if ada, bob := seenBy(f.KB, "user:ada", created), seenBy(f.KB, "user:bob", created); ada != "+x" || bob != "" {
		t.Errorf("ada sees %q, and bob %q", ada, bob)
	}
}

func TestWhatAFolderRuleCannotProtectIsRefused_M10_M7_H3(t *testing.T) {
	f := newRuleFixture(t)
	wantRefusal := func(reason string, err error) {
		t.Helper()
		if !apierror.Is(err, reason) {
			t.Errorf("got %v, want %s", err, reason)
		}
	}

	f.apply(f.Access.SetRule(mustRule(t, "staff", nil, []string{"user:ada"})))
	events, err := f.Folders.SetRule(FolderRuleRequest{Folder: "hr", Access: &AccessRule{ID: "staff"}})
	wantRefusal(apierror.ReasonUpgradeUnfinished, Fit(FormatSeventh, events))
	f.apply(events, err)
	_, err = f.Access.DeleteRule("staff")
	wantRefusal(apierror.ReasonAccessRuleInUse, err)

	f.Access.As(new(NewReader([]string{"user:bob"})), func() { _, err = f.Add(uploadRequest("a", "hr", nil)) })
	wantRefusal(apierror.ReasonAllDocumentsRequired, err)

	shared := uploadRequest("a", "hr", nil)
	shared.Source.File = "a"
	_, err = f.Add(shared)
	wantRefusal(apierror.ReasonRequestInvalid, err)

	shared.Origin = ""
	a, err := f.Add(shared)
	f.apply(a.Events, err)
	_, err = f.Folders.SetRule(FolderRuleRequest{Folder: RootFolder, Access: f.only("user:ada")})
	wantRefusal(apierror.ReasonRequestInvalid, err)
}

func TestOnlyVisibleSiblingsCauseAWarning_M10_INV17(t *testing.T) {
	f := newRuleFixture(t)
	wantWarning := func(user, folder string, want ...string) {
		t.Helper()
		f.Access.As(new(NewReader([]string{user})), func() {
			a, err := f.Add(uploadRequest("new", folder, nil))
			if got := f.Folders.Unprotected(a.Events); err != nil || !slices.Equal(got, want) {
				t.Errorf("%s adds to %s, and is warned of %v: %v", user, folder, got, err)
			}
		})
	}

	f.upload("pay", "firm/hr", f.only("user:ada"))
	wantWarning("user:ada", "firm/hr", "firm/hr")
	wantWarning("user:ada", "firm/hr/2027", "firm/hr")
	wantWarning("user:ada", "firm/canteen")
	wantWarning("user:bob", "firm/hr")

	f.setAccess("pay", nil)
	f.upload("plan", "firm/board", f.only("user:ada"))
	wantWarning("user:ada", "firm/hr")
	wantWarning("user:ada", "firm/board", "firm/board")

	f.restrictFolder("legal", f.only("user:ada"))
	f.upload("case", "legal/2026", nil)
	wantWarning("user:ada", "group/legal", "group/legal")
	wantWarning("user:ada", "2026", "2026")
	wantWarning("user:ada", "menus/2026")
	wantWarning("user:bob", "group/legal")
	wantWarning("user:bob", "2026")
}

// BenchmarkRestrictFolder measures how long a folder's rule occupies the mailbox.
func BenchmarkRestrictFolder(b *testing.B) {
	f := newRuleFixture(new(testing.T))
	for i := range 100_000 {
		id := fmt.Sprint(i)
		f.upload(id, fmt.Sprint("hr/", i/100), nil)
		f.finish(id, 1)
	}

	rule := f.only("user:ada")
	for b.Loop() {
		f.restrictFolder("hr", rule)

		b.StopTimer()
		f.restrictFolder("hr", nil)
		b.StartTimer()
	}
}

// BenchmarkBindManyFolders measures what the most rules add to the load of a knowledge base with 10,000 folders.
func BenchmarkBindManyFolders(b *testing.B) {
	f := newRuleFixture(new(testing.T))
	for i := range MaxFolderRules {
		f.restrictFolder(fmt.Sprint("/srv/staff/Person", i), f.only(fmt.Sprint("user:", i)))
	}
	for i := range 100_000 {
		id := fmt.Sprint(i)
		f.upload(id, fmt.Sprint("/srv/staff/Person", i/100, "/", i/10), nil)
		f.finish(id, 1)
	}

	for b.Loop() {
		f.Folders.bindAll(RootFolder)
	}
}
