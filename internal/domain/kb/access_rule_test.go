package kb

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/settings"
)

func mustRule(t *testing.T, id string, deny []string, allow ...[]string) *AccessRule {
	t.Helper()
	rule, err := NewAccessRule("rule", id, allow, deny)
	if err != nil {
		t.Fatal(err)
	}
	return rule
}

func TestEveryAllowListMustMatchAndDenyWins_M1(t *testing.T) {
	rule := mustRule(
		t,
		"",
		[]string{"user:u42", "group:interns"},
		[]string{"user:u17", "group:ops"},
		[]string{"group:staff"},
	)
	for principals, want := range map[string]bool{
		"user:u17 group:staff":               true,
		"user:u1 group:ops group:staff":      true,
		"user:u17":                           false,
		"group:staff":                        false,
		"":                                   false,
		"user:u42 group:ops group:staff":     false,
		"user:u17 group:staff group:interns": false,
	} {
		if r := NewReader(strings.Fields(principals)); r.Passes(rule) != want {
			t.Errorf("%q passes: %v", principals, !want)
		}
	}
}

func TestIncompleteGroupsFailClosed_M1(t *testing.T) {
	r := NewReader([]string{"user:u17"})
	complete := r.CacheKey()
	r.GroupsIncomplete = true
	if r.Passes(mustRule(t, "", []string{"group:interns"}, []string{"user:u17"})) ||
		r.Passes(mustRule(t, "", nil, []string{"group:ops"})) {
		t.Error("an unknown group was assumed in the reader's favor")
	}
	if !r.Passes(mustRule(t, "", []string{"user:u42"}, []string{"user:u17"})) || r.CacheKey() == complete {
		t.Error("a rule without groups must still apply, under another cache key")
	}
}

func TestInvalidRulesAreRefusedWhole_M1(t *testing.T) {
	many := func(n, width int) (list []string) {
		for i := range n {
			list = append(list, fmt.Sprintf("user:%0*d", width, i))
		}
		return list
	}
	if rule := mustRule(t, "", nil, many(MaxRulePrincipals, 40)); len(rule.Allow[0]) != MaxRulePrincipals {
		t.Errorf("the list was cut to %d", len(rule.Allow[0]))
	}
	for name, lists := range map[string][][]string{
		"too many":          {many(MaxRulePrincipals, 4), {"group:a"}},
		"too long":          {many(2000, 200)},
		"no list":           nil,
		"too many lists":    make([][]string, MaxAllowLists+1),
		"no prefix":         {{"u17"}},
		"no id":             {{"user:"}},
		"unknown prefix":    {{"role:a"}},
		"control character": {{"user:a\x00user:b"}},
	} {
		if _, err := NewAccessRule(
			"rule",
			"",
			lists,
			[]string{"user:0"},
		); !apierror.Is(
			err,
			apierror.ReasonRequestInvalid,
		) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// ruleFixture applies decisions to a knowledge base.
type ruleFixture struct {
	*testing.T
	*KB
}

func newRuleFixture(t *testing.T) ruleFixture {
	f := ruleFixture{t, New("plans")}
	f.apply(f.Create("uid", Patch{}))
	return f
}

func (f ruleFixture) apply(events []Event, err error) {
	f.Helper()
	for i := 0; err == nil && i < len(events); i++ {
		err = f.Apply(f.Revision()+1, time.Unix(1, 0).UTC(), events[i])
	}
	if err != nil {
		f.Fatal(err)
	}
}

func ruleRequest(id string, rule *AccessRule) AddRequest {
	return AddRequest{
		ID:     id,
		Access: rule,
		Source: Source{Blob: id, SHA256: id},
		Limits: settings.Limits{DocumentsPerKB: settings.Unlimited, StorageBytes: settings.Unlimited},
		Format: FormatNewest,
	}
}

func (f ruleFixture) add(id string, rule *AccessRule) {
	f.Helper()
	a, err := f.Add(ruleRequest(id, rule))
	f.apply(a.Events, err)
}

func (f ruleFixture) erase(id string) {
	f.apply([]Event{&DocumentDeleteRequested{ID: id}, &DocumentDeleted{ID: id}}, nil)
}

// seenBy lists the documents that a user sees, and those whose first event they see.
func seenBy(k *KB, user string, created map[string]int64) (out string) {
	r := NewReader([]string{user})
	k.Access.As(&r, func() {
		for d := range k.Documents.Where(func(d *Document) bool { return !k.Access.Hides(d) }) {
			out += d.ID
		}
		for _, id := range []string{"x", "y"} {
			if k.Access.HistoryFilter()(id, created[id]) {
				out += "+" + id
			}
		}
	})
	return out
}

func TestRulesSurviveBothKindsOfSnapshot_M1(t *testing.T) {
	f, created := newRuleFixture(t), make(map[string]int64)
	f.apply(f.Access.SetRule(mustRule(t, "named", nil, []string{"user:bob"})))
	f.add("a", nil)
	f.add("b", mustRule(t, "named", nil))
	f.add("c", mustRule(t, "", nil, []string{"user:ada"}))
	for id, rule := range map[string]*AccessRule{"x": mustRule(t, "", nil, []string{"user:eve", "user:ada"}), "y": nil} {
		f.add(id, rule)
		created[id] = f.Revision()
		f.erase(id)
	}
	for _, freeze := range []func() ([]byte, error){f.Freeze(), f.FreezePacked()} {
		data, err := freeze()
		if err != nil {
			t.Fatal(err)
		}
		k, err := Restore("plans", data)
		if err != nil {
			t.Fatal(err)
		}
		if ada, bob := seenBy(
			k,
			"user:ada",
			created,
		), seenBy(
			k,
			"user:bob",
			created,
		); ada != "ac+x+y" ||
			bob != "ab+y" {
			t.Errorf("ada sees %s, and bob %s", ada, bob)
		}
	}
}

func TestForgottenErasuresHideTheirEvents_M1(t *testing.T) {
	f, rule := newRuleFixture(t), mustRule(t, "", nil, []string{"user:ada"})
	f.add("x", rule)
	created := map[string]int64{"x": f.Revision()}
	f.erase("x")
	for range maxErasedRestricted {
		f.add("other", rule)
		f.erase("other")
	}
	if got := seenBy(f.KB, "user:bob", created); got != "" || len(f.Access.state.erased) != maxErasedRestricted {
		t.Errorf("bob sees %q, and %d erasures are kept", got, len(f.Access.state.erased))
	}
}

func TestARefusedBatchLeavesNoRule_M1(t *testing.T) {
	f, rule := newRuleFixture(t), mustRule(t, "", nil, []string{"user:ada"})
	f.add("a", nil)
	_, err := f.AddAll(
		[]AddRequest{ruleRequest("a", rule), ruleRequest("b", rule), ruleRequest("c", mustRule(t, "unknown", nil))},
	)
	if !apierror.Is(err, apierror.ReasonAccessRuleNotFound) || f.Access.InUse() || f.Access.Policy().Revision != 0 ||
		f.Document("a").Access() != nil {
		t.Errorf("error %v, state %+v", err, f.Access.state)
	}
}

func TestRulesAreRefusedWhereTheyCannotBeEnforced_M1(t *testing.T) {
	f, rule := newRuleFixture(t), mustRule(t, "", nil, []string{"user:ada"})
	fromFile := ruleRequest("file", rule)
	fromFile.Source.File = "file"
	if _, err := f.Add(fromFile); !apierror.Is(err, apierror.ReasonRequestInvalid) {
		t.Errorf("a rule on a file's document: %v", err)
	}
	a, err := f.Add(ruleRequest("a", rule))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range []Event{a.Events[0], &DocumentAccessChanged{ID: "a"}, &AccessRuleSet{Rule: rule}} {
		if err := Fit(FormatSecond, []Event{e}); !apierror.Is(err, apierror.ReasonUpgradeUnfinished) {
			t.Errorf("%s in the previous format: %v", e.Type(), err)
		}
	}
}

func TestANarrowedRuleAdmitsOnlyTheReadersOfBoth_M4(t *testing.T) {
	rules := []*AccessRule{
		nil,
		mustRule(t, "", nil, []string{"user:a"}),
		mustRule(t, "named", nil, []string{"user:a", "user:b"}),
		mustRule(t, "", []string{"user:a"}, []string{Everyone}),
		mustRule(t, "", nil, []string{"user:b", "user:c"}),
	}
	for i, rule := range rules {
		for j, other := range rules {
			both := cmp.Or(Policy{}.Narrow(rule, other), rule)
			for _, user := range []string{"user:a", "user:b", "user:c", "user:d"} {
				r := NewReader([]string{user})
				admits := func(rule *AccessRule) bool { return Policy{}.Allows(&r, rule) }
				if admits(both) != (admits(rule) && admits(other)) {
					t.Errorf("rule %d narrowed to rule %d admits %s: %t", i, j, user, admits(both))
				}
			}
		}
		if (Policy{}).Narrow(rule, rule) != nil {
			t.Errorf("rule %d narrows itself", i)
		}
	}
}
