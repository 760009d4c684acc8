package recording

import (
	"slices"
	"strings"
	"testing"
)

func printing(stdout string) Recording {
	return Recording{NewStep("sum", "granary sql", 0, stdout, "")}
}

func TestOnlyAdditionsPass_I5(t *testing.T) {
	for name, c := range map[string]struct {
		old, now string
		passes   bool
	}{
		"a further field":    {`{"hits": [{"a": 1}]}`, `{"hits": [{"a": 1, "b": 2}], "c": [3]}`, true},
		"a further warning":  {`{"warnings": ["b"]}`, `{"warnings": ["a", "b"]}`, true},
		"a further sentence": {`{"notes": ["It is 1."]}`, `{"notes": ["It is 1. Or 2."]}`, true},
		"another time":       {`{"createTime": "1"}`, `{"createTime": "2"}`, true},

		"a longer number":  {`{"notes": ["It is 1."]}`, `{"notes": ["It is 1.5."]}`, false},
		"a lost time":      {`{"createTime": "1"}`, `{}`, false},
		"a record's score": {`{"record": {"score": 1}}`, `{"record": {"score": 2}}`, false},
		"a lost warning":   {`{"warnings": ["a", "b"]}`, `{"warnings": ["b"]}`, false},
		"a further row":    {`{"rows": [1]}`, `{"rows": [1, 2]}`, false},
		"a first hit":      {`{}`, `{"hits": [1]}`, false},
		"another type":     {`{"a": 15}`, `{"a": "15"}`, false},
		"a last digit":     {`{"a": 9007199254740993}`, `{"a": 9007199254740992}`, false},
		"a further file":   {"a.backup\n", "a.backup\nb.ledger\n", false},
		"a first file":     {"", "b.ledger\n", false},
		"another order":    {"a\nb\n", "b\na\n", false},
	} {
		dir := t.TempDir()
		if err := printing(c.old).Save(dir, "1", "sums"); err != nil {
			t.Fatal(err)
		}
		releases, err := Load(dir, "sums")
		if err != nil {
			t.Fatal(err)
		}

		if failures := Check(printing(c.old), releases, nil); len(failures) > 0 {
			t.Errorf("%s: a result differs from itself: %q", name, failures)
		}
		if failures := Check(printing(c.now), releases, nil); (len(failures) == 0) != c.passes {
			t.Errorf("%s: the failures are %q", name, failures)
		}
	}
}

func TestStepsKeepTheirCommandExitCodeAndMessages_I5(t *testing.T) {
	releases := map[string]Recording{"1": {NewStep("a", "import", 0, "", "note")}}

	for _, c := range []struct {
		today Step
		want  []string
	}{
		{NewStep("a", "import", 0, "", "warning\nnote"), nil},
		{NewStep("a", "import", 0, "", ""), []string{"stderr lost"}},
		{NewStep("a", "import", 1, "", "note"), []string{"exit was 0"}},
		{NewStep("a", "import --force", 0, "", "note"), []string{"command was"}},
		{NewStep("b", "import", 0, "", "note"), []string{"no longer has it", "not recorded"}},
	} {
		if got := Check(Recording{c.today}, releases, nil); !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestACorrectionCoversOnlyItsDifference_I5(t *testing.T) {
	releases := map[string]Recording{"1": printing(`{"sum": 1, "n": 5}`), "2": printing(`{"sum": 2, "n": 5}`)}
	asIn := Correction{AsIn: "2"}
	warned := Correction{AsIn: "2", Warning: "total"}
	exact := Correction{Differences: []string{"stdout.sum was 1, and is 2"}}

	for name, c := range map[string]struct {
		correction Correction
		today      string
		want       []string // the failures against release 1
	}{
		"as in a release":  {asIn, `{"sum": 2, "n": 5}`, nil},
		"as written":       {exact, `{"sum": 2, "n": 5}`, nil},
		"with its warning": {warned, `{"sum": 2, "n": 5, "warnings": ["a total"]}`, nil},

		"without its warning": {warned, `{"sum": 2, "n": 5}`, []string{"sum was 1", "only with a warning"}},
		"another field":       {asIn, `{"sum": 2, "n": 6}`, []string{"n was 5"}},
		"a third value":       {asIn, `{"sum": 3, "n": 5}`, []string{"is 3", "stale"}},
		"not as written":      {exact, `{"sum": 3, "n": 5}`, []string{"is 3", "stale"}},
		"the fault is back":   {asIn, `{"sum": 1, "n": 5}`, []string{"stale"}},
		"no right result":     {Correction{}, `{"sum": 2, "n": 5}`, []string{"is 2", "stale"}},
	} {
		c.correction.Releases, c.correction.Steps = []string{"1"}, []string{"sum"}

		got := Check(printing(c.today), releases, []Correction{c.correction})
		got = slices.DeleteFunc(got, func(failure string) bool { return strings.HasPrefix(failure, "2,") })
		if !slices.EqualFunc(got, c.want, strings.Contains) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
