package kb

import (
	"cmp"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/principal"
)

// Bounds of the readers that are tried on a change. A trial of one reader on one class takes well under a microsecond.
const (
	maxTriedPrincipals = 1000
	maxTrials          = 1_000_000
)

// Audience is readers whom the rules of a change treat alike: a user, a key, or those who are in some groups and whom
// nothing else names.
type Audience struct {
	Principals []string
	Reader     *Reader
	SeesAll    bool // so no rule matters
	HasMembers bool // of a group: the tenant knows some. Otherwise only tokens can say who is in it.
	// FromAccounts marks a group that members' accounts state, and a user whose account has stated their groups.
	FromAccounts bool
}

// ReaderChange is the number of documents that an audience gains, or loses.
type ReaderChange struct {
	Principals []string
	Documents  int
	Exceptions [][]string // the audiences within this one for which the number is 0
}

// Principals returns those that the rules of the covered documents name, except for [Everyone]. If there are too
// many, it prefers those of the rules that change.
func (v *Coverage) Principals() (named []string, isComplete bool) {
	limit := min(maxTriedPrincipals, maxTrials/max(1, len(v.classes)))
	seen, isComplete := map[string]bool{Everyone: true}, true
	add := func(principals []string) {
		for _, p := range principals {
			if !seen[p] && len(named) < limit {
				seen[p], named = true, append(named, p)
			}
			isComplete = isComplete && seen[p]
		}
	}

	was, now := v.change.Was.Principals(), v.change.Now.Principals()
	add(slices.Concat(difference(now, was), difference(was, now), now))

	rules := make(map[*AccessRule]bool)
	addLayers := func(layers []layer) {
		for _, l := range layers {
			if !rules[l.lists] && isComplete {
				rules[l.lists] = true
				add(l.lists.Principals())
			}
		}
	}
	addLayers(v.change.layersAbovePath())
	for _, c := range v.classes {
		addLayers(c.after)
		addLayers(c.before)
	}
	return named, isComplete
}

// Principals returns the entries of all lists, sorted. It accepts nil.
func (r *AccessRule) Principals() []string {
	if r == nil {
		return nil
	}
	return sortedSet(slices.Concat(slices.Concat(r.Allow...), principal.NormalizeAll(r.Deny)))
}

func passesAll(r *Reader, layers []layer) bool {
	return !slices.ContainsFunc(layers, func(l layer) bool { return !r.Passes(l.lists) })
}

// Compare returns who gains documents and who loses some, with the highest numbers first. It leaves out an audience
// that fares like all broader ones.
func (v *Coverage) Compare(named []Audience) (gains, losses []ReaderChange) {
	audiences := append([]Audience{{Principals: []string{Everyone}, Reader: &Reader{}}}, named...)

	gained, lost := make([]int, len(audiences)), make([]int, len(audiences))
	for i, a := range audiences {
		if !a.SeesAll {
			gained[i], lost[i] = countChanges(a.Reader, v.classes)
		}
	}

	broader := broaderAudiences(audiences)
	return summarize(audiences, broader, gained), summarize(audiences, broader, lost)
}

func countChanges(r *Reader, classes []*class) (gained, lost int) {
	for _, c := range classes {
		switch could, can := passesAll(r, c.before), passesAll(r, c.after); {
		case can && !could:
			gained += c.documents
		case could && !can:
			lost += c.documents
		}
	}
	return gained, lost
}

// broaderAudiences returns for each audience the positions of those that contain it. The first is everyone.
func broaderAudiences(audiences []Audience) [][]int {
	var groups []int
	for i, a := range audiences {
		if strings.HasPrefix(a.Principals[0], GroupPrefix) {
			groups = append(groups, i)
		}
	}

	broader := make([][]int, len(audiences))
	for i := 1; i < len(audiences); i++ {
		broader[i] = []int{0}
		for _, g := range groups {
			// Of groups that contain each other, the first stands for all.
			if audiences[i].isWithin(audiences[g]) && (g < i || !audiences[g].isWithin(audiences[i])) {
				broader[i] = append(broader[i], g)
			}
		}
	}
	return broader
}

func (a Audience) isWithin(other Audience) bool {
	return !slices.ContainsFunc(other.Principals, func(p string) bool { return !contains(a.Reader.Principals, p) })
}

// summarize lists the audiences whose number is not 0, unless all broader ones have the same.
func summarize(audiences []Audience, broader [][]int, counts []int) (changes []ReaderChange) {
	exceptions := make([][][]string, len(audiences))
	for i, a := range audiences {
		if counts[i] > 0 {
			continue
		}
		for _, outer := range broader[i] {
			isImplied := slices.ContainsFunc(broader[i], func(between int) bool {
				return counts[between] == 0 && slices.Contains(broader[between], outer)
			})
			if counts[outer] > 0 && !isImplied {
				exceptions[outer] = append(exceptions[outer], a.Principals)
			}
		}
	}

	for i, a := range audiences {
		differs := i == 0 || slices.ContainsFunc(broader[i], func(outer int) bool { return counts[outer] != counts[i] })
		if counts[i] > 0 && differs {
			changes = append(changes, ReaderChange{a.Principals, counts[i], exceptions[i]})
		}
	}
	slices.SortStableFunc(changes, func(a, b ReaderChange) int { return cmp.Compare(b.Documents, a.Documents) })
	return changes
}
