package filter_test

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

func TestARestrictionHidesEveryReadingOfAValue_M7(t *testing.T) {
	for _, c := range []struct {
		key, value  string
		typ         kb.ValueType
		restriction string
		isHidden    bool
	}{
		// As release 0.6.0 stored front matter.
		{"front_matter.draft", "true # for now", 0, `NOT metadata.front_matter.draft = true`, true},
		{"front_matter.draft", `true image = "a.png"`, 0, `metadata.front_matter.draft != true`, true},
		{"front_matter.draft", "true, false", 0, `NOT metadata.front_matter.draft IS true`, true},
		{"front_matter.draft", "false # no, true", 0, `NOT metadata.front_matter.draft = true`, false},
		{"front_matter.published", "No", 0, `NOT metadata.front_matter.published = false`, true},
		{"front_matter.status", "draft approved", 0, `NOT metadata.front_matter.status = draft`, false},
		{"front_matter.for", `"staff" # so far`, 0, `NOT metadata.front_matter.for = staff`, true},
		{"front_matter.teams", `[ops, "hr"] # two`, 0, `NOT metadata.front_matter.teams = hr`, true},
		{"front_matter.teams", `["hr # one"]`, kb.ValueList, `NOT metadata.front_matter.teams = hr`, true},
		{"front_matter.public", "true # soon", 0, `metadata.front_matter.public = true`, true},

		// Fields whose shape or type an import has changed.
		{"labels.name", `["Secret"]`, kb.ValueList, `NOT metadata.labels : secret`, true},
		{"labels.name", `["secret"]`, kb.ValueList, `metadata.labels != '{"name":"secret"}'`, true},
		{"labels.name", `["secret"]`, kb.ValueList, `NOT metadata : labels`, true},
		{"labels.name", `["news"]`, kb.ValueList, `NOT metadata.labels : secret`, false},
		{"labels.name", `["news"]`, kb.ValueList, `metadata.labels : news`, true},
		{"internal", "true", kb.ValueBoolean, `NOT metadata.internal = "TRUE"`, true},
		{"release", "2.0", 0, `NOT metadata.release = 2`, true},
		{"release", "1.1", 0, `NOT metadata.release = "1.10"`, false},

		// Units hide documents, and admit none.
		{"off", "15%", 0, `NOT metadata.off = 15`, true},
		{"off", "15%", 0, `metadata.off IS 15`, true},
		{"off", "15%", 0, `metadata.off = "15%"`, false},
		{"term", "5 years", 0, `metadata.term >= 3`, true},

		// Versions and decimal numbers.
		{"version", "1.10", 0, `metadata.version <= "1.2"`, true},
		{"version", "1.10.1", 0, `NOT metadata.version > 1.2`, true},
		{"version", "1.10", 0, `metadata.version RANGE [1, 1.2]`, true},
		{"version", "1.1", 0, `metadata.version <= "1.2"`, false},
		{"version", `["1.1","1.10"]`, kb.ValueList, `metadata.version <= "1.2"`, false},
		{"front_matter.version", "1.11", kb.ValueNumber, `metadata.front_matter.version <= 1.2`, true},
		{"price", "1.10", 0, `metadata.price <= 1.2`, false},
		{"gap", "1.15", kb.ValueNumber, `metadata.gap <= 1.2`, false},
	} {
		doc := filter.Document{Metadata: []filter.Entry{{Key: c.key, Value: c.value, Type: c.typ}}}
		f, err := filter.ParseRestriction(c.restriction)
		if err != nil || f.Root().Match(&doc, 0) == c.isHidden {
			t.Errorf("%+v: error %v", c, err)
		}
	}
}
