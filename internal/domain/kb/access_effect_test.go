package kb

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

func audienceOf(principal string, groups ...string) Audience {
	return Audience{
		Principals: []string{principal},
		Reader:     new(NewReader(append(groups, principal))),
		HasMembers: true,
	}
}

func (f ruleFixture) cover(subject RuleSubject, events []Event) *Coverage {
	f.Helper()
	coverage, err := NewAccessChange(f.KB, subject, events).Cover(f.Context())
	if err != nil {
		f.Fatal(err)
	}
	return coverage
}

// readable returns the documents that a reader sees.
func (f ruleFixture) readable(r *Reader) (ids []string) {
	for d := range f.Documents.View().All {
		if f.Access.Policy().Allows(r, d.Access()) {
			ids = append(ids, d.ID)
		}
	}
	return sortedSet(ids)
}

// The effect is worked out without applying the events, so it must follow what applying them does: also to pending and
// failed versions, to the items of a connector, to verified answers, and to packed documents.
func TestTheEffectOfAChangeIsWhatApplyingItDoes_M11(t *testing.T) {
	changes := 0
	for seed := range uint64(150) {
		random := rand.New(rand.NewPCG(seed, 0))
		f := newRuleFixture(t)
		f.apply([]Event{&ConnectorSet{ID: "c"}}, nil)
		f.apply(f.Access.SetRule(mustRule(t, "named", nil, []string{"user:ada"})))
		lists := []*AccessRule{f.only("user:ada"), f.only("user:bob"), f.only(Everyone)}
		rules := append([]*AccessRule{nil, {ID: "named"}}, lists...)
		folders := []string{"hr", "hr/pay", "open", RootFolder}

		for step := range 40 {
			id, rule := fmt.Sprint("d", random.IntN(4)), rules[random.IntN(len(rules))]
			folder := folders[random.IntN(len(folders))]

			var subject RuleSubject
			var events []Event
			var err error
			switch kind := random.IntN(8); {
			case kind < 2 || f.Document(id) == nil:
				f.addEdition(random, id, folder, rule, step)
				continue
			case kind == 2:
				f.addAnswer(fmt.Sprint("answer", step), id)
				continue
			case kind == 3:
				subject.Folder = folder
				events, err = f.Folders.SetRule(FolderRuleRequest{Folder: folder, Access: rule})
			case kind == 4:
				subject.NamedRule = "named"
				events, err = f.Access.SetRule(&AccessRule{ID: "named", Allow: lists[random.IntN(len(lists))].Allow})
			case kind == 5:
				subject.Connector = "c"
				events = append(f.RestrictConnector("c", rule, Narrowing{}), &ConnectorSet{ID: "c", Access: rule})
			default:
				subject.Document = id
				events, err = f.UpdateDocument(UpdateRequest{ID: id, Paths: []string{"access"}, Access: rule})
			}
			if err != nil {
				t.Fatal(err)
			}

			changes += f.checkEffect(fmt.Sprintf("seed %d, step %d, %+v", seed, step, subject), subject, events)
			if random.IntN(5) == 0 {
				if f.KB, err = Restore("plans", encoded(t, f.FreezePacked())); err != nil {
					t.Fatal(err)
				}
			}
		}
	}

	if changes < 500 {
		t.Errorf("only %d readers gained or lost anything", changes)
	}
}

// addEdition adds a version that becomes ready, fails or stays pending. The document d0 is a connector's.
func (f ruleFixture) addEdition(random *rand.Rand, id, folder string, rule *AccessRule, edition int) {
	f.Helper()
	r := uploadRequest(id, folder, rule)
	if d := f.Document(id); d != nil {
		r.Origin = d.Origin
	}
	if r.Source = (Source{Blob: fmt.Sprint(edition), SHA256: fmt.Sprint(edition), Size: 1}); id == "d0" {
		r.Origin = ItemScheme + "c/" + id
	}
	a, err := f.Add(r)
	f.apply(append(a.Events, &Registered{}, &Registered{}), err)

	switch random.IntN(4) {
	case 0:
		f.fail(a.ID)
	case 1, 2:
		f.finish(a.ID, 1)
	}
}

func (f ruleFixture) addAnswer(id, source string) {
	f.Helper()
	f.add(id, nil)
	f.finish(id, 1)
	f.apply(
		[]Event{&DocumentVerified{ID: id, Verification: Verification{Sources: []VerifiedSource{{ID: source}}}}},
		nil,
	)
}

// checkEffect applies events, and returns for how many readers they changed anything.
func (f ruleFixture) checkEffect(name string, subject RuleSubject, events []Event) (changes int) {
	f.Helper()
	coverage := f.cover(subject, events)
	readers := []*Reader{audienceOf("user:ada").Reader, audienceOf("user:bob").Reader, {}, {Public: true}}

	var before [][]string
	for _, r := range readers {
		before = append(before, f.readable(r))
	}
	f.apply(append(events, &Registered{}, &Registered{}), nil)

	for i, r := range readers {
		gained, lost := coverage.Opened, coverage.Closed
		if !r.Public {
			gained, lost = countChanges(r, coverage.classes)
		}

		after := f.readable(r)
		if gained != len(difference(after, before[i])) || lost != len(difference(before[i], after)) {
			f.Fatalf("%s: %+v read %v and reads %v, but gains %d and loses %d", name, r, before[i], after, gained, lost)
		}
		changes += min(1, gained+lost)
	}
	return changes
}

func TestAnEffectCountsOnlyVisibleDocuments_M11_INV17(t *testing.T) {
	f := newRuleFixture(t)
	f.upload("open", "hr", nil)
	f.upload("secret", "hr/secret", f.only("user:bob"))
	events, _ := f.Folders.SetRule(FolderRuleRequest{Folder: "hr", Access: f.only("user:ada")})

	f.Access.As(audienceOf("user:ada").Reader, func() {
		coverage := f.cover(RuleSubject{Folder: "hr"}, events)
		principals, _ := coverage.Principals()
		if coverage.Documents != 1 || len(coverage.Folders) != 1 || slices.Contains(principals, "user:bob") {
			t.Errorf("ada learns of %+v and %v", coverage, principals)
		}
	})
}

func TestOnlyThoseWhomARuleAboveExcludesAreAllowedInVain_M11(t *testing.T) {
	admin, tokensOnly := audienceOf("user:root"), audienceOf("group:field")
	admin.SeesAll, tokensOnly.HasMembers = true, false
	audiences := []Audience{
		audienceOf("group:hr", "group:staff"),
		audienceOf("group:staff"),
		audienceOf("group:sales"),
		audienceOf("user:ada", "group:hr"),
		audienceOf("user:bob"),
		audienceOf("user:intern", "group:hr"),
		admin,
		tokensOnly,
	}

	for allowed, want := range map[string][]Exclusion{
		"user:ada":    nil,
		"user:root":   nil,
		"group:staff": nil, // it contains hr
		Everyone:      nil,
		"user:bob":    {{Principal: "user:bob", Folder: "hr", IsNew: true}},
		"group:sales": {{Principal: "group:sales", Folder: "hr", IsNew: true}},
		"user:intern": {{Principal: "user:intern", Folder: "hr", IsNew: true, IsDenied: true}},
		"group:field": {{Principal: "group:field", Folder: "hr", IsNew: true, IsUncertain: true}},
	} {
		f := newRuleFixture(t)
		f.restrictFolder("hr", mustRule(t, "", []string{"user:intern"}, []string{"group:hr"}))
		f.restrictFolder("hr/pay/board", f.only("user:chair")) // a stricter rule below is meant to exclude
		f.upload("offer", "hr", nil)
		f.upload("bonus", "hr/pay/board", nil)

		ofDocument, _ := f.UpdateDocument(
			UpdateRequest{ID: "offer", Paths: []string{"access"}, Access: f.only(allowed)},
		)
		ofFolder, _ := f.Folders.SetRule(FolderRuleRequest{Folder: "hr/pay", Access: f.only(allowed)})
		upload, _ := f.Add(uploadRequest("new", "hr", f.only(allowed)))
		for subject, events := range map[RuleSubject][]Event{
			{Document: "offer"}: ofDocument,
			{Folder: "hr/pay"}:  ofFolder,
			{}:                  upload.Events,
		} {
			if got := f.cover(subject, events).Exclusions(audiences); !slices.Equal(got, want) {
				t.Errorf("allowing %s on %+v gives %+v, want %+v", allowed, subject, got, want)
			}
		}
	}
}

func TestAUserWhoHasNotSignedInMayBeInAGroupOfTheProvider_M11(t *testing.T) {
	f := newRuleFixture(t)
	f.restrictFolder("hr", f.only("group:hr"))
	upload, _ := f.Add(uploadRequest("offer", "hr", f.only("user:bob")))

	for _, hasSignedIn := range []bool{false, true} {
		hr, bob := audienceOf("group:hr"), audienceOf("user:bob")
		hr.FromAccounts, bob.FromAccounts = true, hasSignedIn

		got := f.cover(RuleSubject{}, upload.Events).Exclusions([]Audience{hr, bob})
		if len(got) != 1 || got[0].IsUncertain == hasSignedIn {
			t.Errorf("signed in: %t, but the exclusions are %+v", hasSignedIn, got)
		}
	}
}

// BenchmarkEffectOfFolderRule measures the work off the mailbox, for documents that share a rule or have one each.
func BenchmarkEffectOfFolderRule(b *testing.B) {
	for _, rules := range []int{1, 100_000} {
		b.Run(fmt.Sprint(rules, " rules"), func(b *testing.B) {
			f := newRuleFixture(new(testing.T))
			for i := range 100_000 {
				id := fmt.Sprint(i)
				f.upload(id, fmt.Sprint("hr/", i/100), f.only(fmt.Sprint("user:", i%rules)))
				f.finish(id, 1)
			}
			packed, _ := Restore("plans", encoded(f.T, f.FreezePacked()))
			events, _ := packed.Folders.SetRule(FolderRuleRequest{Folder: "hr", Access: f.only("group:hr")})

			for b.Loop() {
				coverage, _ := NewAccessChange(packed, RuleSubject{Folder: "hr"}, events).Cover(b.Context())
				principals, _ := coverage.Principals()

				var audiences []Audience
				for _, p := range principals {
					audiences = append(audiences, audienceOf(p))
				}
				coverage.Compare(audiences)
			}
		})
	}
}
