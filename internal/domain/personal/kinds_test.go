package personal

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table in the manual")

func TestEachKindIsErasedOrSaysWhyItStays_M12(t *testing.T) {
	for _, k := range Kinds() {
		isErased := k.ErasedAt != Never
		switch {
		case k.Name == "" || k.Readers == "" || k.Retention == "":
			t.Errorf("%q does not say who sees it and for how long", k.Name)
		case isErased != (k.erase != nil):
			t.Errorf("%q is not erased as it says", k.Name)
		case isErased && k.Exported == "":
			t.Errorf("%q belongs to a person, but is not exported", k.Name)
		case !isErased && k.Remains == "":
			t.Errorf("%q stays without a reason", k.Name)
		}
	}
}

func TestTheManualListsEveryKind_M12(t *testing.T) {
	const page, begin, end = "../../../docs/concepts/personal-data.md", "<!-- kinds -->\n", "<!-- end of kinds -->"

	table := "\n| Kind | Who sees it | How long it stays | An export has | Erased |\n|---|---|---|---|---|\n"
	for _, k := range Kinds() {
		erased := map[Occasion]string{Never: "No", Removal: "By a removal or an erasure", Erasure: "By an erasure"}[k.ErasedAt]
		if k.Remains != "" {
			erased += ". " + k.Remains
		}
		table += fmt.Sprintf("| %s | %s | %s | %s | %s |\n",
			k.Name, k.Readers, k.Retention, cmp.Or(k.Exported, "Nothing"), erased)
	}

	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), begin)
	_, after, _ := strings.Cut(rest, end)
	want := before + begin + table + "\n" + end + after

	if *update {
		err = os.WriteFile(page, []byte(want), 0o600)
	} else if string(text) != want {
		t.Errorf("the table is out of date; run: go test ./internal/domain/personal -update")
	}
	if err != nil {
		t.Fatal(err)
	}
}
