package kb

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"granary.dev/granary/internal/domain/apierror"
)

// expand runs the archive "export" so far that it has added members with these paths.
func (f ruleFixture) expand(edit func(*AddRequest), paths ...string) error {
	d := f.Document("export")
	if !d.Running {
		f.apply([]Event{&DocumentStarted{ID: d.ID, Version: d.Version, Attempt: "run", Stage: StateParsing}}, nil)
	}
	var members []Member
	for _, path := range paths {
		members = append(members, Member{Path: path, ID: path, Source: Source{Blob: path, SHA256: path}})
	}
	events, err := f.AddMembers(d.ID, d.Version, "run", members, func(r AddRequest) AddRequest {
		r.NewID, r.Limits, r.Format = "generated", ruleRequest("", nil).Limits, FormatNewest
		if edit != nil {
			edit(&r)
		}
		return r
	})
	f.apply(events, nil)
	return err
}

func (f ruleFixture) cascade(events []Event, err error) {
	f.apply(f.WithMembers(events), err)
}

func (f ruleFixture) wantDocuments(want string) {
	f.Helper()
	var got []string
	for d := range f.Documents.All {
		if d.State != StateDeleting {
			got = append(got, fmt.Sprint(d.ID, ":", d.Rule, ":", d.Metadata))
		}
	}
	if strings.Join(got, " ") != want {
		f.Errorf("documents are\n%s\nwant\n%s", strings.Join(got, " "), want)
	}
}

func TestMembersFollowTheirArchive_K4_INV17(t *testing.T) {
	f := newRuleFixture(t)
	for _, id := range []string{"staff", "board", "own"} {
		f.apply(f.Access.SetRule(mustRule(t, id, nil, []string{"group:" + id})))
	}
	r := ruleRequest("export", &AccessRule{ID: "staff"})
	r.Metadata = map[string]string{"team": "a", "old": "x"}
	a, err := f.Add(r)
	f.apply(a.Events, err)
	f.add("c", nil) // has the id that a member would get
	f.apply(nil, f.expand(nil, "a", "b", "c"))
	f.apply(f.Documents.DropMembers("export", map[string]bool{"a": true, "b": true}), nil)
	f.wantDocuments("export:staff:map[old:x team:a] c::map[] a:staff:map[old:x team:a] b:staff:map[old:x team:a]")

	f.cascade(f.EditMetadata("b", MetadataEdit{Set: map[string]string{"note": "n"}}))
	f.cascade(f.UpdateDocument(UpdateRequest{ID: "b", Paths: []string{"access"}, Access: &AccessRule{ID: "own"}}))
	f.cascade(f.UpdateDocument(UpdateRequest{
		ID:          "export",
		Paths:       []string{"access", "metadata"},
		Access:      &AccessRule{ID: "board"},
		Description: Description{Metadata: map[string]string{"team": "b"}},
	}))
	f.wantDocuments("export:board:map[team:b] c::map[] a:board:map[team:b] b:own:map[note:n team:b]")

	events, _, err := f.DeleteDocuments([]string{"a", "export"})
	f.cascade(events, err)
	if f.wantDocuments("c::map[]"); f.Documents.members != nil {
		t.Errorf("members are still counted: %v", f.Documents.members)
	}
}

func TestARefusedMemberIsNamed_K4(t *testing.T) {
	f := newRuleFixture(t)
	f.add("export", nil)
	err := f.expand(func(r *AddRequest) { r.Limits.DocumentsPerKB = 2 }, "a", "b")
	if e, ok := errors.AsType[*apierror.Error](
		err,
	); !ok || e.Reason != apierror.ReasonDocumentLimit ||
		!strings.Contains(e.Message, `"b"`) {
		t.Errorf("past the limit: %v", err)
	}
	if err := f.expand(
		func(r *AddRequest) { r.Format = FormatSecond },
		"a",
	); !apierror.Is(
		err,
		apierror.ReasonUpgradeUnfinished,
	) {
		t.Errorf("during an upgrade: %v", err)
	}
	f.wantDocuments("export::map[]")
}

func TestAnImportAcceptsAMemberThatItsArchiveHasAdded_K4(t *testing.T) {
	f := newRuleFixture(t)
	f.add("export", nil)
	f.apply(nil, f.expand(nil, "a"))
	r := ruleRequest("a", nil)
	r.Distinct, r.Origin, r.Metadata = true, MemberOrigin("export", "a"), map[string]string{"note": "n"}
	a, err := f.Add(r)
	f.apply(a.Events, err)
	f.wantDocuments("export::map[] a::map[note:n]")
}

func TestFrontMatterIsMetadataUnderItsOwnKeys_K4(t *testing.T) {
	f := newRuleFixture(t)
	f.add("a", nil)
	f.apply(f.Documents.SetFrontMatter("a", FrontMatter{Texts: map[string]string{"team": "x", "tags": "y"}}), nil)
	f.apply(f.UpdateDocument(UpdateRequest{
		ID:          "a",
		Paths:       []string{"metadata"},
		Description: Description{Metadata: map[string]string{"team": "a"}},
	}))
	f.wantDocuments("a::map[front_matter.tags:y front_matter.team:x team:a]")
	f.apply(f.Documents.SetFrontMatter("a", FrontMatter{Texts: map[string]string{"tags": "z"}}), nil)
	f.wantDocuments("a::map[front_matter.tags:z team:a]")
	f.apply(f.Documents.SetFrontMatter("a", FrontMatter{Texts: map[string]string{"tags": "x, y", "due": "2025-03-14"},
		Literals: map[string]string{"tags": `["x","y"]`, "due": "2025-03-14"}}), nil)
	f.apply(f.UpdateDocument(UpdateRequest{ID: "a", Paths: []string{"metadata"}}))
	f.wantDocuments(`a::map[front_matter.due:2025-03-14T00:00:00Z front_matter.tags:["x","y"]]`)
	if types := f.Document("a").Types; types["front_matter.tags"] != ValueList ||
		types["front_matter.due"] != ValueTime {
		t.Errorf("the types are %v", types)
	}
}
