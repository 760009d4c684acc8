package search_test

import (
	"slices"
	"strings"
	"testing"
)

func TestAPhraseInAQuestionIsFavouredAndHidesNothing_N7(t *testing.T) {
	const (
		answer    = "the new warehouse in Eastfield opened its loading bays in March"
		phrase    = "write day month year"
		scattered = "year day write month"
	)
	v := texts(t, "en", answer, phrase, scattered, "lunch is at noon", "the bus is late")

	for query, want := range map[string][]string{
		`When did the new warehouse in Eastfield open its loading bays? Say "day month year"`: {answer, phrase, scattered},
		`When did the new warehouse in Eastfield open its loading bays? Say "year day write"`: {answer, scattered, phrase},
		`When did the new warehouse in Eastfield open? Say "31st of July"`:                    {answer},
		`Eastfield warehouse "day month year"`:                                                {phrase},
		`/var/log/eastfield/warehouse/new/bays.log "day month year"`:                          {phrase},
	} {
		res := find(t, v, reading(words(query)))

		var got []string
		for _, h := range res.Hits {
			got = append(got, h.DocumentID)
		}
		if !slices.Equal(got, want) || res.Plan.NoPhrase {
			t.Errorf("%s: found %s, no phrase %v", query, strings.Join(got, " | "), res.Plan.NoPhrase)
		}
	}
}

func TestAShortQuestionPutsItsPhraseFirstAndHidesNothing_N7(t *testing.T) {
	const (
		exact = "config file not found" + filler + filler + filler
		near  = "fix startup crashes: fix a missing config file"
	)
	v := texts(t, "en", exact, near, "lunch is at noon", "the bus is late")

	for query, want := range map[string][]string{
		`How do I fix "config file not found"?`:        {exact, near},
		`fix startup crashes "config file not found"?`: {exact, near},
		`why "config file not found"`:                  {exact, near},
		`Warum "config file not found"`:                {exact, near},

		`fix "config file not found"`:  {exact},
		`"config file not found"?`:     {exact},
		`fix "config file not found?"`: {exact},
		`WHO "config file not found"`:  {exact},
	} {
		var got []string
		for _, h := range find(t, v, reading(words(query))).Hits {
			got = append(got, h.DocumentID)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: found %s", query, strings.Join(got, " | "))
		}
	}
}
