package kb

import (
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

// In these tests, a file is written as its path. Its content is its name, or what follows an equals sign.

func announcedFile(file string) AnnouncedFile {
	file, content, hasContent := strings.Cut(file, "=")
	if !hasContent {
		content = path.Base(file)
	}
	return AnnouncedFile{Origin: "file://" + file, SHA256: "hash of " + content}
}

func (f ruleFixture) addFiles(files string) {
	f.Helper()
	for file := range strings.FieldsSeq(files) {
		id, a := fmt.Sprint("d", f.Revision()), announcedFile(file)
		r := ruleRequest(id, nil)
		r.Origin = a.Origin
		r.Source.SHA256, r.Source.Size = a.SHA256, int64(len(a.SHA256)-len("hash of "))
		added, err := f.Add(r)
		f.apply(added.Events, err)
	}
}

// announce takes files, and moves as "old>new". An empty user is an admin.
func (f ruleFixture) announce(user, files string, vacated ...string) (following Following, err error) {
	a := Announcement{Vacated: make(map[string]bool)}
	for _, folder := range vacated {
		a.Vacated[folder] = true
	}
	for file := range strings.FieldsSeq(files) {
		if was, now, isMove := strings.Cut(file, ">"); isMove {
			a.Files = append(a.Files, AnnouncedFile{Origin: "file://" + now, PreviousOrigin: "file://" + was})
		} else {
			a.Files = append(a.Files, announcedFile(file))
		}
	}

	var reader *Reader
	if user != "" {
		reader = new(NewReader([]string{user}))
	}
	f.Access.As(reader, func() { following, err = f.Folders.FollowFiles(a, true) })
	f.apply(following.Events, nil)
	return following, err
}

func (f ruleFixture) followedPaths() string {
	rules := slices.DeleteFunc(
		slices.Clone(f.Access.Policy().folders),
		func(r FolderRule) bool { return r.Followed == 0 },
	)
	return strings.Join(FolderPaths(rules), " ")
}

func TestWhenARuleFollowsFiles_M10(t *testing.T) {
	const tree, editor = "/a/x /a/y /a/hr/p /a/hr/q", "user:bob"
	for _, c := range []struct{ name, has, user, arrive, vacated, want string }{
		{"copied tree", tree, "", "/b/x /b/y /b/hr/p /b/hr/q", "", "/b/hr"},
		{"copied by an editor", tree, editor, "/b/x /b/y /b/hr/p /b/hr/q /b/hr/r", "", "/b/hr"},
		{"moved by an editor", tree, editor, "/a/x>/b/x /b/hr/p", "/a", "/b/hr"},
		{"moved, and the folder comes later", tree, editor, "/a/x>/b/x /a/y>/b/y", "/a", "/b/hr"},
		{"renamed folder", tree, "", "/a/hr/p>/a/people/p /a/people/new", "/a/hr", "/a/people"},
		{"copy under another name", tree, "", "/b/people/p /b/people/q", "", "/b/people"},
		{"copy of its only file", "/a/hr/p", "", "/b/hr/p", "", "/b/hr"},
		{"edited tree", tree, editor, "/n/a/x /n/a/y=edited /n/a/hr/p", "", "/n/a/hr"},
		{"grown tree", tree, editor, "/n/a/x /n/a/y /n/a/1 /n/a/2 /n/a/3 /n/a/hr/p", "", "/n/a/hr"},
		{"tree with one open file", "/a/x /a/hr/p", editor, "/n/a/x /n/a/hr/p", "", "/n/a/hr"},
		{"edited tree of another name", tree + " /a/v /a/w", editor, "/b/x /b/y /b/v=1 /b/w=2 /b/hr/p", "", "/b/hr"},
		{"tree that has both paths already", tree + " /b/x /b/y", editor, "/b/hr/p", "", "/b/hr"},

		{"namesake in another tree", tree + " /b/x /b/m /b/n", editor, "/b/hr/p", "", ""},
		{"same name, and a shared licence", tree + " /a/licence", editor, "/n/a/licence /n/a/m /n/a/hr/r", "", ""},
		{"shared licence", "/a/licence /a/hr/p", editor, "/b/licence /b/hr/r", "", ""},
		{"shared empty files", "/a/x= /a/y= /a/hr/p", editor, "/b/x= /b/y= /b/hr/r", "", ""},
		{"shared boilerplate", tree, editor, "/b/x /b/y /b/m /b/n /b/hr/r", "", ""},
		{"boilerplate, and other secrets", tree, "", "/b/x /b/y /b/hr/r /b/hr/s", "", ""},
		{"same names, other content", tree, "", "/b/x=1 /b/y=2 /b/hr/p=3 /b/hr/q=4", "", ""},
		{"drafts are moved out", "/a/hr/p /a/hr/q /a/hr/r", "", "/a/hr/p>/a/out/p /a/hr/q>/a/out/q", "", ""},
		{"drafts are copied out", "/a/hr/p /a/hr/q /a/hr/r", "", "/a/out/p /a/out/q", "", ""},
		{"subfolder is moved out", "/a/hr/y/p /a/hr/q", "", "/a/hr/y/p>/a/y/p", "/a/hr/y", ""},
		{"open files are archived", tree, editor, "/a/x>/a/old/x /a/y>/a/old/y", "/a", ""},
		{"folder of others", tree + " /b/hr/own", editor, "/a/x>/b/x /a/y>/b/y /b/hr/p", "/a", ""},
	} {
		f := newRuleFixture(t)
		f.restrictFolder("/a/hr", f.only("user:ada"))
		f.addFiles(c.has)

		_, err := f.announce(c.user, c.arrive, strings.Fields(c.vacated)...)
		if got := f.followedPaths(); got != c.want || err != nil {
			t.Errorf("%s: the rule has followed to %q, want %q: %v", c.name, got, c.want, err)
		}
	}
}

func TestProjectsFromOneTemplateShareNoRule_M10_M7(t *testing.T) {
	for _, hasOwnRule := range []bool{false, true} {
		f := newRuleFixture(t)
		f.restrictFolder("/a/hr", f.only("user:ada"))
		f.addFiles("/a/t/x /a/t/y /a/t/z /a/hr/p")
		if hasOwnRule {
			f.restrictFolder("/b/hr", f.only("user:ada"))
		}

		_, err := f.announce("", "/b/t/x /b/t/y /b/t/z /b/hr/p=other")
		if p := f.Access.Policy(); err != nil || p.Folder("/b/hr").Access == nil || p.Folder("/b/hr").Share != 0 {
			t.Errorf("the new folder has %+v: %v", p.Folder("/b/hr"), err)
		}
	}
}

func TestGuessesConfirmNoHiddenText_M10_INV17(t *testing.T) {
	for _, guess := range []string{"/b/hr/p /b/hr/q", "/a/hr/p>/b/hr/p", "/b/x /b/y /b/hr/p /b/hr/q"} {
		var results []string
		for _, hidden := range []string{"/a/hr/p /a/hr/q", "/a/hr/p=1 /a/hr/q=2", ""} {
			f := newRuleFixture(t)
			f.restrictFolder("/a/hr", f.only("user:ada"))
			f.addFiles("/a/x /a/y " + hidden)

			following, err := f.announce("user:bob", guess, "/a/hr")
			if len(following.Followed)+len(following.Conflicts) > 0 {
				t.Errorf("%s: the editor is told of %v", guess, following)
			}
			results = append(results, fmt.Sprint(f.followedPaths(), err))
		}
		if len(slices.Compact(results)) > 1 {
			t.Errorf("%s: the result depends on hidden documents: %q", guess, results)
		}
	}
}

func TestAnEditorsTreeRestrictsAndWidensNothingElse_M10_M7(t *testing.T) {
	f := newRuleFixture(t)
	f.restrictFolder("/a/hr", f.only("user:ada"))
	f.restrictFolder("/c/hr", f.only("user:ada"))
	f.addFiles("/a/hr/p /a/hr/q")
	f.upload("menu", "people", nil)

	// A rule on /a/people would also cover the uploaded folder.
	_, err := f.announce("user:ada", "/a/hr/p>/a/people/p", "/a/hr")
	if !apierror.Is(err, apierror.ReasonAllDocumentsRequired) || f.followedPaths() != "" {
		t.Errorf("the rule has followed to %q: %v", f.followedPaths(), err)
	}

	// If two equal rules became one, a later grant on one path would open the other.
	for user, want := range map[string][]string{"user:ada": nil, "": {"/c/hr"}} {
		f.apply(f.Folders.SetRule(FolderRuleRequest{Folder: "/a/hr", Access: f.only("user:ada"), Unshare: true}))
		_, err = f.announce(user, "/c/hr/p /c/hr/q")
		if got := f.Access.Policy().SharedWith(
			f.Access.Policy().Folder("/a/hr"),
		); err != nil ||
			!slices.Equal(got, want) {
			t.Errorf("after %q, the rule is shared with %v: %v", user, got, err)
		}
	}
}

func TestPathsShareOneRuleUntilItIsRemovedOrUnshared_M10_INV12(t *testing.T) {
	f := newRuleFixture(t)
	ada, eve := f.only("user:ada"), f.only("user:eve")
	f.restrictFolder("/a/hr", ada)
	f.addFiles("/a/hr/p /a/hr/q")
	for _, files := range []string{"/b/hr/p /b/hr/q", "/c/hr/p /c/hr/q"} {
		if _, err := f.announce("", files); err != nil {
			t.Fatal(err)
		}
		f.addFiles(files)
	}

	wantVisible := func(want int) {
		t.Helper()
		data, err := f.Freeze()()
		restored, restoreErr := Restore("plans", data)
		if err != nil || restoreErr != nil ||
			!reflect.DeepEqual(restored.Access.Policy().folders, f.Access.Policy().folders) {
			t.Fatalf("the snapshot has other rules: %v, %v", err, restoreErr)
		}
		f.Access.As(new(NewReader([]string{"user:eve"})), func() {
			if got := f.Documents.View().Count(func(d *Document) bool { return !f.Access.Hides(d) }); got != want {
				t.Errorf("eve sees %d documents, want %d", got, want)
			}
		})
	}

	f.restrictFolder("/b/hr", eve)
	wantVisible(6)
	f.apply(f.Folders.SetRule(FolderRuleRequest{Folder: "/c/hr", Access: ada, Unshare: true}))
	wantVisible(4)
	f.restrictFolder("/a/hr", ada)
	wantVisible(0)
	f.restrictFolder("/b/hr", nil)
	wantVisible(2)
}

func TestARuleFollowsALargeTreeThatIsAnnouncedInParts_M10(t *testing.T) {
	f := newRuleFixture(t)
	f.restrictFolder("/a/board", f.only("user:ada"))
	f.restrictFolder("/a/hr", f.only("user:ada"))
	f.addFiles("/a/1 /a/2 /a/x/3 /a/y/4 /a/z/5")

	part := "/b/1 /b/2"
	for i := range 998 {
		part += fmt.Sprint(" /b/board/", i, ".md")
	}
	if _, err := f.announce("user:bob", part); err != nil || f.followedPaths() != "/b/board /b/hr" {
		t.Errorf("the rules have followed to %q: %v", f.followedPaths(), err)
	}
}

func TestARuleThatAnEarlierCLICopiesIsSharedIfItsSourceIsCertain_M10(t *testing.T) {
	f := newRuleFixture(t)
	ada := f.only("user:ada")
	copyTo := func(folder string) FolderRule {
		f.apply(f.Folders.SetRule(FolderRuleRequest{Folder: folder, Access: ada, IsCopy: true}))
		return f.Access.Policy().Folder(folder)
	}

	f.apply(f.Folders.SetRule(FolderRuleRequest{Folder: "/a/hr", Access: ada, KeepWhenMoved: new(true)}))
	copyTo("/b/hr")
	if r := copyTo("/c/hr"); !r.KeepWhenMoved || len(f.Access.Policy().SharedWith(r)) != 2 {
		t.Errorf("the copy is %+v", r)
	}

	f.restrictFolder("/board", ada)
	if r := copyTo("/d/hr"); r.Share != 0 {
		t.Errorf("the copy of one of two equal rules is %+v", r)
	}
}

func TestAPathForEachBuildDoesNotUseUpTheRules_M10(t *testing.T) {
	f := newRuleFixture(t)
	f.addFiles("/0/x /0/hr/p")
	f.restrictFolder("/0/hr", f.only("user:ada"))
	id := f.Documents.fromOrigin("file:///0/x").ID

	for build := 1; build <= 2*MaxFolderRules; build++ {
		was, now := fmt.Sprint("/", build-1), fmt.Sprint("/", build)
		if _, err := f.announce("user:bob", was+"/x>"+now+"/x", was); err != nil {
			t.Fatal(err)
		}
		f.apply(f.EditMetadata(id, MetadataEdit{Origin: "file://" + now + "/x"}))
	}

	policy := f.Access.Policy()
	if policy.FolderRule("/0/hr") == nil || policy.FolderRule("/2000/hr") == nil ||
		len(policy.folders) > maxEmptyPaths+2 {
		t.Errorf("the rules are on %v", FolderPaths(policy.folders))
	}
}

func TestARuleFollowsAsACopyUntilTheUpgradeIsFinished_M10(t *testing.T) {
	f := newRuleFixture(t)
	f.restrictFolder("/a/hr", f.only("user:ada"))
	f.addFiles("/a/hr/p")

	following, err := f.Folders.FollowFiles(Announcement{Files: []AnnouncedFile{announcedFile("/b/hr/p")}}, false)
	f.apply(following.Events, err)
	if err := Fit(FormatEighth, following.Events); err != nil || f.Access.Policy().FolderRule("/b/hr") == nil {
		t.Errorf("the events %v: %v", following.Events, err)
	}
}

func TestAMovedArchiveAndItsMembersKeepTheRule_M10_M7(t *testing.T) {
	f := newRuleFixture(t)
	f.apply(f.Folders.SetRule(FolderRuleRequest{Folder: "hr", Access: f.only("user:ada"), KeepWhenMoved: new(true)}))
	f.upload("zip", "hr", nil)
	for id, rule := range map[string]*AccessRule{"follower": nil, "own": f.only(Everyone)} {
		r := ruleRequest(id, rule)
		r.Origin = MemberOrigin("zip", id)
		a, err := f.Add(r)
		f.apply(a.Events, err)
	}

	events, err := f.EditMetadata("zip", MetadataEdit{Origin: UploadScheme + "open/zip"})
	events = append(f.Folders.KeepRules(events), events...)
	if w := f.Access.Widening(events); len(w.Folders)+len(w.Principals) > 0 {
		t.Errorf("the move widens access: %v", w)
	}
	f.cascade(events, err)

	if bob, ada := seenBy(f.KB, "user:bob", nil), seenBy(f.KB, "user:ada", nil); strings.Count(ada, "o") != 3 ||
		strings.ContainsAny(bob, "zo") {
		t.Errorf("bob sees %q, and ada %q", bob, ada)
	}
	if f.Document("follower").guards().OwnRule {
		t.Error("a member no longer follows its archive")
	}
}

// BenchmarkAnnounceTree measures how long one announcement occupies the mailbox, among 100,000 documents.
func BenchmarkAnnounceTree(b *testing.B) {
	f := newRuleFixture(new(testing.T))
	for i := range 500 {
		f.restrictFolder(fmt.Sprint("/a/", i*20), f.only("user:ada"))
	}

	var a Announcement
	for i := range 100_000 {
		f.addFiles(fmt.Sprint("/a/", i/10, "/", i))
		if i < 1000 {
			a.Files = append(a.Files, announcedFile(fmt.Sprint("/b/", i/10, "/", i)))
		}
	}

	for b.Loop() {
		if following, err := f.Folders.FollowFiles(a, true); err != nil || len(following.Followed) != 500 {
			b.Fatal(len(following.Followed), err)
		}
	}
}
