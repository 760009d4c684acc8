package kb

import (
	"slices"
	"testing"
	"time"
)

// put adds a version whose bytes are text.
func (f ruleFixture) put(id, text string, rule *AccessRule, metadata map[string]string) {
	f.Helper()
	r := ruleRequest(id, rule)
	r.Source, r.Metadata = Source{Blob: text, SHA256: text, Size: 1}, metadata
	a, err := f.Add(r)
	f.cascade(a.Events, err)
}

// finish makes the newest version of a document ready.
func (f ruleFixture) finish(id string, chunks int) {
	f.Helper()
	d := f.Document(id)
	attempt := id + d.Source.Blob
	f.apply([]Event{&DocumentStarted{ID: id, Version: d.Version, Attempt: attempt, Stage: StateParsing},
		&DocumentIndexed{ID: id, Version: d.Version, Attempt: attempt, Chunks: chunks}}, nil)
}

func (f ruleFixture) fail(id string) {
	f.apply([]Event{&DocumentFailed{ID: id, Version: f.Document(id).Version}}, nil)
}

func (f ruleFixture) setAccess(id string, rule *AccessRule) {
	f.Helper()
	f.cascade(f.UpdateDocument(UpdateRequest{ID: id, Paths: []string{"access"}, Access: rule}))
	f.apply([]Event{&Registered{}, &Registered{}}, nil) // ends the commit, since the fixture's clock stands still
}

func (f ruleFixture) keepVersions() {
	f.apply(f.Update("", Patch{KeepVersions: time.Hour}, []string{"keep_versions"}))
}

func (f ruleFixture) only(principal string) *AccessRule {
	return mustRule(f.T, "", nil, []string{principal})
}

// wantReaders checks who of ada and bob may read a version of a document, also after a snapshot.
func (f ruleFixture) wantReaders(id string, version int64, want ...string) {
	f.Helper()
	restored, err := Restore("plans", encoded(f.T, f.FreezePacked()))
	if err != nil {
		f.Fatal(err)
	}
	for _, k := range []*KB{f.KB, restored} {
		var got []string
		for _, user := range []string{"ada", "bob"} {
			k.Access.As(new(NewReader([]string{UserPrefix + user})), func() {
				if !k.Access.HidesVersion(k.Document(id), version) {
					got = append(got, user)
				}
			})
		}
		if !slices.Equal(got, want) {
			f.Errorf("version %d of %s is visible to %v, want %v", version, id, got, want)
		}
	}
}

func TestAWiderRuleWaitsForItsText_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.put("plan", "secret", f.only("user:ada"), nil)
	f.finish("plan", 1)
	f.put("plan", "broken", f.only(Everyone), nil)
	f.wantReaders("plan", 1, "ada")
	f.fail("plan")
	f.put("plan", "public", nil, nil)
	f.setAccess("plan", nil)
	f.wantReaders("plan", 3, "ada")
	f.finish("plan", 1)
	f.wantReaders("plan", 3, "ada", "bob")
	f.wantReaders("plan", 1, "ada")

	bob, created := NewReader([]string{"user:bob"}), f.Document("plan").CreatedSeq
	for _, erased := range []bool{false, true} {
		if erased {
			f.erase("plan")
		}
		f.Access.As(&bob, func() {
			if visible := f.Access.HistoryFilter(); visible("plan", created) || !visible("plan", f.Revision()) {
				t.Errorf("erased %t: the events do not follow the rule of their version", erased)
			}
		})
	}
}

func TestSettingARuleOpensOnlyTheSearchableText_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.put("plan", "secret", f.only("user:ada"), nil)
	f.finish("plan", 1)
	f.put("plan", "redacted", nil, nil)
	f.finish("plan", 1)
	f.put("plan", "broken", f.only(Everyone), nil)
	f.fail("plan")
	f.wantReaders("plan", 2, "ada")
	f.setAccess("plan", f.only(Everyone))
	f.wantReaders("plan", 2, "ada", "bob")
	f.wantReaders("plan", 1, "ada")
	f.setAccess("plan", f.only("user:bob"))
	f.wantReaders("plan", 1)
}

func TestRestoredTextGetsItsRuleBack_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.keepVersions()
	f.put("plan", "secret", f.only("user:ada"), nil)
	f.finish("plan", 1)
	revision := f.Revision()
	f.put("plan", "public", f.only(Everyone), nil)
	f.finish("plan", 1)
	events, _, err := f.RestoreTo(revision, nil, false)
	f.apply(events, err)
	f.finish("plan", 1)
	f.wantReaders("plan", 3, "ada")
}

func TestATokensFilterReadsTheMetadataOfTheSearchableText_M4(t *testing.T) {
	f := newRuleFixture(t)
	token := &Reader{Filter: func(d *Document) bool { return d.Metadata["team"] == "all" }}
	allows := func() bool { return f.Access.Policy().Allows(token, f.Document("plan").Access()) }
	f.put("plan", "secret", nil, map[string]string{"team": "hr"})
	f.finish("plan", 1)
	f.put("plan", "broken", nil, map[string]string{"team": "all"})
	if f.fail("plan"); allows() || !f.Access.HoldsMetadata() || f.Access.InUse() {
		t.Error("the metadata of a failed version opens the old text")
	}
	f.wantReaders("plan", 1, "ada", "bob")
	f.put("plan", "public", nil, nil)
	if f.finish("plan", 1); !allows() || f.Document("plan").Guards != nil {
		t.Error("the new version is still hidden")
	}
}

func TestAConnectorOpensOnlyTheTextThatItsPermissionsDescribe_M4_K6(t *testing.T) {
	f := newSyncFixture(t)
	for id, wider := range map[string]*AccessRule{"opened": f.only(Everyone), "unshared": nil} {
		f.sync(id, "secret", true, f.only("user:ada"))
		f.finish(id, 1)
		f.sync(id, "public", false, wider)
		f.wantReaders(id, 1, "ada")
		f.sync(id, "public", true, wider)
		f.wantReaders(id, 2, "ada")
		f.finish(id, 1)
		f.wantReaders(id, 2, "ada", "bob")
	}
	f.sync("pay", "salaries", true, nil)
	f.setAccess("pay", f.only("user:ada"))
	f.sync("moved", "salaries", true, nil)
	f.sync("moved", "salaries", false, nil)
	f.wantReaders("moved", 1, "ada")
}

func TestIntersectedRulesAdmitOnlyWhoPassesBoth_M4(t *testing.T) {
	rules := []*AccessRule{
		nil,
		nobodyRule(),
		{ID: "missing"},
		mustRule(t, "", nil, []string{Everyone}),
		mustRule(t, "", []string{"user:a"}, []string{Everyone}),
		mustRule(
			t,
			"",
			nil,
			[]string{"user:a"},
		),
		mustRule(t, "", nil, []string{"user:a", "user:b"}),
		mustRule(t, "", nil, []string{"user:b", "user:c"}),
	}
	var p Policy
	for _, a := range rules {
		for _, b := range rules {
			for _, user := range []string{"user:a", "user:b", "user:c", "user:d"} {
				r := NewReader([]string{user})
				if p.Allows(&r, p.intersect(a, b)) != (p.Allows(&r, a) && p.Allows(&r, b)) {
					t.Errorf("%s under %+v and %+v", user, a, b)
				}
			}
		}
	}
}

func TestRestoredTextDoesNotGetTheMetadataOfAFailedVersion_M4(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		f := newRuleFixture(t)
		f.keepVersions()
		f.put("plan", "secret", nil, map[string]string{"team": "hr"})
		f.finish("plan", 1)
		f.put("plan", "broken", nil, map[string]string{"team": "all"})
		f.fail("plan")
		revision := f.Revision()
		if replaced {
			f.put("plan", "public", nil, map[string]string{"team": "all"})
			f.finish("plan", 1)
		}
		events, _, err := f.RestoreTo(revision, nil, false)
		f.apply(events, err)
		if d := f.Document("plan"); d.Source.SHA256 != "secret" || d.Metadata["team"] != "hr" {
			t.Errorf("replaced %t: the text %s has the metadata %v", replaced, d.Source.SHA256, d.Metadata)
		}
	}
}

// The extension of the name selects the parser.
func TestRestoredTextDoesNotGetTheNameOfAFailedVersion_N3(t *testing.T) {
	f := newRuleFixture(t)
	f.keepVersions()
	put := func(name string) {
		r := ruleRequest("plan", nil)
		r.Name, r.Source = name, Source{Blob: name, SHA256: name, Size: 1}
		a, err := f.Add(r)
		f.cascade(a.Events, err)
	}
	put("plan.md")
	f.finish("plan", 1)
	put("plan.docx")
	f.fail("plan")
	revision := f.Revision()
	put("plan.txt")
	f.finish("plan", 1)

	events, _, err := f.RestoreTo(revision, nil, false)
	f.apply(events, err)
	if d := f.Document("plan"); d.Source.SHA256 != "plan.md" || d.Name != "plan.md" {
		t.Errorf("the text of %s has the name %s", d.Source.SHA256, d.Name)
	}
}

func TestANewVersionDoesNotLiftALaterRuleFromOlderVersions_M4(t *testing.T) {
	f := newRuleFixture(t)
	for _, text := range []string{"secret", "secret, corrected"} {
		f.put("plan", text, nil, nil)
		f.finish("plan", 1)
	}
	f.setAccess("plan", f.only("user:ada"))
	f.put("plan", "public", f.only(Everyone), nil)
	f.finish("plan", 1)
	f.wantReaders("plan", 1, "ada")
	f.wantReaders("plan", 3, "ada", "bob")
}

func TestRestoredTextFollowsItsNamedRule_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.keepVersions()
	f.apply(f.Access.SetRule(mustRule(t, "board", nil, []string{"user:ada", "user:bob", "user:eve"})))
	f.put("plan", "secret", &AccessRule{ID: "board"}, nil)
	f.finish("plan", 1)
	revision := f.Revision()
	f.put("plan", "other", mustRule(t, "", nil, []string{"user:ada", "user:bob"}), nil)
	f.finish("plan", 1)
	events, _, err := f.RestoreTo(revision, nil, false)
	f.apply(events, err)
	f.finish("plan", 1)
	f.wantReaders("plan", 3, "ada", "bob")
	f.apply(f.Access.SetRule(mustRule(t, "board", nil, []string{"user:ada"})))
	f.wantReaders("plan", 3, "ada")
	if err := Fit(FormatThird, events); err != nil {
		t.Errorf("during an upgrade: %v", err)
	}
}
