package recording

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
)

// Correction says why some results of a release were wrong, and what is right instead.
type Correction struct {
	Why      string   `yaml:"why"`
	Releases []string `yaml:"releases"`
	Scenario string   `yaml:"scenario"`
	Steps    []string `yaml:"steps"`

	// AsIn names a release whose recording has the right results.
	AsIn string `yaml:"as_in"`
	// Differences are lines of the test's report, for results that no release has.
	Differences []string `yaml:"differences"`
	// Warning, if set, is a text that one of each step's warnings must have.
	Warning string `yaml:"warning"`
}

// LoadCorrections reads the list of corrections.
func LoadCorrections(path string) (list []Correction, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if err := yaml.UnmarshalWithOptions(data, &list, yaml.Strict()); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	for i, c := range list {
		if c.Why == "" || c.Scenario == "" || len(c.Releases) == 0 || len(c.Steps) == 0 {
			return nil, fmt.Errorf("%s: entry %d needs why, releases, scenario and steps", path, i+1)
		}
	}
	return list, nil
}

// Check compares today's run of a scenario with each release's, under the corrections for that scenario. It returns
// the differences that none of them covers, and the corrections that are stale.
func Check(today Recording, releases map[string]Recording, corrections []Correction) (failures []string) {
	c := &check{today: today, releases: releases, open: make(map[place][]string)}
	c.findDifferences()

	for _, correction := range corrections {
		for _, release := range correction.Releases {
			for _, step := range correction.Steps {
				c.apply(correction, place{release, step})
			}
		}
	}

	for at, open := range c.open {
		if len(open) > 0 {
			c.fail(at, "differs:\n\t%s", strings.Join(open, "\n\t"))
		}
	}
	slices.Sort(c.failures)
	return c.failures
}

// place is a step in the recording of a release.
type place struct{ release, step string }

type check struct {
	today    Recording
	releases map[string]Recording
	open     map[place][]string // the differences that no correction has covered yet
	failures []string
}

func (c *check) fail(at place, format string, args ...any) {
	c.failures = append(c.failures, fmt.Sprintf("%s, step %s: ", at.release, at.step)+fmt.Sprintf(format, args...))
}

func (c *check) findDifferences() {
	for release, recording := range c.releases {
		for _, old := range recording {
			at := place{release, old.Name}
			if now, ok := c.today.Find(old.Name); ok {
				c.open[at] = differences(old, now)
			} else {
				c.fail(at, "the scenario no longer has it")
			}
		}
	}

	// An early release may lack a step, because it lacked the feature.
	recorded := slices.Concat(slices.Collect(maps.Values(c.releases))...)
	for _, now := range c.today {
		if _, ok := recorded.Find(now.Name); !ok {
			c.fail(place{"all releases", now.Name}, "it is not recorded; run make record")
		}
	}
}

// apply closes the differences that a correction covers at one place.
func (c *check) apply(correction Correction, at place) {
	now, _ := c.today.Find(at.step)
	if correction.Warning != "" && !now.hasWarning(correction.Warning) {
		c.fail(at, "its correction holds only with a warning that has %q", correction.Warning)
		return
	}

	for _, difference := range correction.Differences {
		if !c.close(at, difference) {
			c.fail(at, "its correction is stale, because this is no difference: %s", difference)
		}
	}
	if correction.AsIn == "" && len(correction.Differences) > 0 {
		return
	}

	old, _ := c.releases[at.release].Find(at.step)
	right, ok := c.releases[correction.AsIn].Find(at.step)
	if !ok || !c.close(at, corrected(old, right, now)...) {
		c.fail(at, "its correction is stale, because nothing has changed to the result of %q", correction.AsIn)
	}
}

// corrected returns the differences that lead from an old result to the right one. An item that comes back may have
// gained fields since, as any other may.
func corrected(old, right, now Step) []string {
	covered := differences(old, right)
	if len(differences(right, now)) > 0 {
		return covered
	}

	for _, difference := range differences(old, now) {
		path, _, _ := strings.Cut(difference, " gained ")
		if slices.ContainsFunc(covered, func(d string) bool { return strings.HasPrefix(d, path+" gained ") }) {
			covered = append(covered, difference)
		}
	}
	return covered
}

// close reports whether any of the differences was open.
func (c *check) close(at place, covered ...string) bool {
	before := len(c.open[at])
	c.open[at] = slices.DeleteFunc(c.open[at], func(d string) bool { return slices.Contains(covered, d) })
	return len(c.open[at]) < before
}

func (s Step) hasWarning(text string) bool {
	response, _ := s.Stdout.(map[string]any)
	warnings, _ := response["warnings"].([]any)
	return slices.ContainsFunc(warnings, func(w any) bool { return strings.Contains(fmt.Sprint(w), text) })
}
