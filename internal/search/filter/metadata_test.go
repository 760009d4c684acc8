package filter_test

import (
	"testing"

	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/search/filter"
)

func TestFrontMatterMatchesByItsTypeAndAsItsFormerText_K4(t *testing.T) {
	doc := filter.Document{Metadata: []filter.Entry{
		{Key: "front_matter.due", Value: "2025-03-14T00:00:00Z", Type: kb.ValueTime}, {
			Key:   "front_matter.final",
			Value: "true",
			Type:  kb.ValueBoolean,
		},
		{Key: "front_matter.owner", Value: "Doe, Jo"}, {Key: "front_matter.rank", Value: "10", Type: kb.ValueNumber},
		{Key: "front_matter.tags", Value: "red, green"}, {
			Key:   "front_matter.teams",
			Value: `["devops","hr"]`,
			Type:  kb.ValueList,
		}}}
	for text, want := range map[string]bool{
		`teams = hr`:                      true,
		`teams = ops`:                     false,
		`teams != hr`:                     false,
		`teams = "devops, hr"`:            true,
		`teams : ops`:                     true,
		`teams ALL [hr, devops]`:          true,
		`tags = green`:                    true,
		`tags = "red, green"`:             true,
		`owner = Jo`:                      false,
		`rank = 10.0`:                     true,
		`rank > 9`:                        true,
		`final = True`:                    true,
		`final = false`:                   false,
		`due = 2025-03-14`:                true,
		`due >= "2025-03"`:                true,
		`due : "*-14"`:                    true,
		`due > 2025-03-14`:                false,
		`due < 2025-03-14T03:00:00+02:00`: true,
	} {
		f, err := filter.Parse("metadata.front_matter." + text)
		if err != nil || f.Root().Match(&doc, 0) != want {
			t.Errorf("%s: want %v; error %v", text, want, err)
		}
	}
}
