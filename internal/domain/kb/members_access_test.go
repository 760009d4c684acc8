package kb

import (
	"slices"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

// expandFiles expands the newest version of the archive "export". files alternates paths and contents.
func (f ruleFixture) expandFiles(files ...string) {
	f.Helper()
	d := f.Document("export")
	f.apply([]Event{&DocumentStarted{ID: d.ID, Version: d.Version, Attempt: d.Source.Blob, Stage: StateParsing}}, nil)
	var members []Member
	paths := make(map[string]bool)
	for file := range slices.Chunk(files, 2) {
		members = append(
			members,
			Member{Path: file[0], ID: file[0], Source: Source{Blob: file[0] + file[1], SHA256: file[1]}},
		)
		paths[file[0]] = true
	}
	f.cascade(f.AddMembers(d.ID, d.Version, d.Source.Blob, members, func(r AddRequest) AddRequest {
		r.Limits, r.Format = ruleRequest("", nil).Limits, FormatNewest
		return r
	}))
	f.cascade(
		append(
			f.Documents.DropMembers(d.ID, paths),
			&DocumentIndexed{ID: d.ID, Version: d.Version, Attempt: d.Source.Blob},
		),
		nil,
	)
	for path := range paths {
		if f.Document(path).State.Pending() {
			f.finish(path, 1)
		}
	}
}

func TestAnArchiveWidensOnlyConfirmedMembersWithoutARuleOfTheirOwn_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.put("export", "zip1", f.only("user:ada"), map[string]string{"team": "hr"})
	f.expandFiles("same", "1", "changed", "2", "own", "3", "mover", "4")
	f.setAccess("own", f.only("user:bob"))
	f.setAccess("mover", f.only("user:bob"))
	f.put("export", "zip2", f.only(Everyone), map[string]string{"team": "all"})
	f.wantReaders("changed", 1, "ada")
	if team := f.Document("changed").Metadata["team"]; team != "hr" {
		t.Errorf("before the expansion, the old text has the metadata %q", team)
	}
	f.expandFiles("same", "1", "changed", "5", "own", "6", "moved", "4")
	f.Access.As(new(NewReader([]string{"user:bob"})), func() {
		if f.Access.UnexportableArchives()["export"] {
			t.Error("the new content is closed to a reader of all its members")
		}
	})
	f.wantReaders("same", 1, "ada", "bob")
	f.wantReaders("changed", 1, "ada")
	f.wantReaders("changed", 2, "ada", "bob")
	f.wantReaders("own", 2, "bob")
	f.wantReaders("moved", 1, "bob")
	if team := f.Document("same").Metadata["team"]; team != "all" {
		t.Errorf("after the expansion, the metadata is %q", team)
	}
}

func TestNewTextOfAnOpenedMemberGetsTheRuleOfItsArchive_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.put("export", "zip1", f.only("user:ada"), nil)
	f.expandFiles("opened", "1")
	f.setAccess("opened", f.only(Everyone))
	f.put("export", "zip2", f.only("user:bob"), nil)
	f.expandFiles("opened", "2")
	f.wantReaders("opened", 2, "bob")
}

func TestAnArchiveDoesNotReachAHiddenMember_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.put("export", "zip", nil, nil)
	f.expandFiles("open", "1", "pay", "2")
	f.setAccess("pay", f.only("user:ada"))
	bob := NewReader([]string{"user:bob"})
	f.Access.As(&bob, func() {
		for _, e := range []Event{&DocumentDeleteRequested{ID: "export"}, &DocumentAdded{ID: "export"}, &DocumentUpdated{ID: "export"}, &DocumentAccessChanged{ID: "export"}} {
			if err := f.CheckMembers([]Event{e}); !apierror.Is(err, apierror.ReasonAllDocumentsRequired) {
				t.Errorf("%s: %v", e.Type(), err)
			}
		}
	})
	for _, e := range []Event{&DocumentUpdated{ID: "pay"}, &DocumentAdded{ID: "forged", Origin: MemberOrigin("export", "x")}} {
		if err := f.CheckMembers([]Event{e}); !apierror.Is(err, apierror.ReasonRequestInvalid) {
			t.Errorf("%s across the archive's boundary: %v", e.Type(), err)
		}
	}

	f.put("pay", "redacted", f.only(Everyone), nil)
	f.finish("pay", 1)
	f.cascade(f.Reprocess("export", nil))
	f.expandFiles("open", "1", "pay", "2")
	f.Access.As(&bob, func() {
		if !f.Access.ClosedArchives()["export"] || f.Document("pay").Source.SHA256 != "redacted" {
			t.Error("the archive gives away the original of a redacted member")
		}
	})
	if !f.Access.UnexportableArchives()["export"] {
		t.Error("an export has the original without the rule that protects it")
	}
}

func TestADeletedMemberIsErasedFromEveryVersionOfItsArchive_M4_I3(t *testing.T) {
	f := newRuleFixture(t)
	f.keepVersions()
	wantErased := func(member string, blobs ...string) {
		t.Helper()
		if got := f.Document(member).Deletion().Garbage.Blobs; !slices.Equal(slices.Sorted(slices.Values(got)), blobs) {
			t.Errorf("%s is erased with %v, want %v", member, got, blobs)
		}
	}
	f.put("export", "zip1", nil, nil)
	f.expandFiles("a", "1", "b", "2", "c", "3")
	revision := f.Revision()
	f.put("export", "zip2", nil, nil)
	f.expandFiles("a", "4", "b", "2", "c", "3")
	f.put("export", "zip3", nil, nil)
	if err := f.CheckMembers(
		[]Event{&DocumentDeleteRequested{ID: "b"}},
	); !apierror.Is(
		err,
		apierror.ReasonDocumentState,
	) {
		t.Errorf("deleting a member during an expansion: %v", err)
	}
	f.expandFiles("a", "4", "b", "2")
	wantErased("c", "c3", "zip1", "zip2")
	if _, restored, _ := f.RestoreTo(revision, []string{"export"}, false); restored[0].Outcome != RestoreNotKept {
		t.Errorf("restoring the archive: %+v", restored)
	}
	f.cascade(f.DeleteDocument("b"))
	wantErased("b", "b2", "zip3")
	if _, err := f.Reprocess("export", nil); !apierror.Is(err, apierror.ReasonDocumentState) ||
		f.Document("export").Stored() != 0 {
		t.Errorf("reprocessing the archive: %v", err)
	}
	if f.put("export", "zip3", nil, nil); f.Document("export").Version != 3 {
		t.Error("the same file brings the member back")
	}
}

func TestARestoreErasesLaterMembersOnlyIfAsked_M4(t *testing.T) {
	f := newRuleFixture(t)
	f.keepVersions()
	f.put("export", "zip1", nil, nil)
	f.expandFiles("a", "1")
	revision := f.Revision()
	f.put("export", "zip2", nil, nil)
	f.expandFiles("a", "2", "later", "3")
	for deleteNewer, want := range map[bool]RestoreOutcome{false: RestoreNewer, true: RestoreDone} {
		_, restored, err := f.RestoreTo(revision, []string{"a", "export"}, deleteNewer)
		if err != nil || len(restored) != 2 || restored[0].Outcome != RestoreDone || restored[1].Outcome != want {
			t.Errorf("deleteNewer %t: %+v, %v", deleteNewer, restored, err)
		}
	}
}
