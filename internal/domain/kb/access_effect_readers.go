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
	maxTrials          = 2_000_000
)

// Audience is readers whom the rules of a change treat alike: a user, a key, or those who are in some groups and whom
// nothing else names.
type Audience struct {
	Principals []string
	Reader     *Reader
	SeesAll    bool // so no rule matters
	HasMembers bool // of a group: the tenant knows some. Otherwise only tokens can say who is in it.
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
func (v *Coverage) Compare(audiences []Audience) (gains, losses []ReaderChange) {
	return compare(v.classes, audiences)
}

// CompareLists is [Coverage.Compare] for a caller who may neither read rules nor list the members of groups, and could
// otherwise find out both by previewing rules. It uses only the lists that change. It names only the stated
// principals, and has one entry without principals for all others.
func (v *Coverage) CompareLists(stated []string) (gains, losses []ReaderChange) {
	classes := make([]*class, len(v.classes))
	for i, c := range v.classes {
		classes[i] = &class{
			before:    withoutLayers(c.before, c.after),
			after:     withoutLayers(c.after, c.before),
			documents: c.documents,
		}
	}

	named, _ := v.Principals()
	audiences := make([]Audience, len(named))
	for i, p := range named {
		audiences[i] = Audience{Principals: []string{p}, Reader: new(NewReader([]string{p}))}
	}

	stated = sortedSet(principal.NormalizeAll(stated))
	isStated := func(p []string) bool { return contains(stated, principal.Unqualified(p[0])) }
	anonymize := func(changes []ReaderChange) (out []ReaderChange) {
		var others ReaderChange
		for _, c := range changes {
			if isStated(c.Principals) && c.Principals[0] != Everyone {
				out = append(out, ReaderChange{Principals: c.Principals, Documents: c.Documents})
			} else {
				others.Documents = max(others.Documents, c.Documents)
			}
		}
		if others.Documents > 0 {
			out = append(out, others)
		}
		return out
	}

	gains, losses = compare(classes, audiences)
	return anonymize(gains), anonymize(losses)
}

func withoutLayers(layers, others []layer) []layer {
	return slices.DeleteFunc(slices.Clone(layers), func(l layer) bool {
		return slices.ContainsFunc(others, func(o layer) bool { return isSameLayer(l, o) })
	})
}

func compare(classes []*class, named []Audience) (gains, losses []ReaderChange) {
	audiences := append([]Audience{{Principals: []string{Everyone}, Reader: &Reader{}}}, named...)

	gained, lost := make([]int, len(audiences)), make([]int, len(audiences))
	for i, a := range audiences {
		for _, c := range classes {
			switch could, can := passesAll(a.Reader, c.before), passesAll(a.Reader, c.after); {
			case could == can || a.SeesAll:
			case can:
				gained[i] += c.documents
			default:
				lost[i] += c.documents
			}
		}
	}

	broader := broaderAudiences(audiences)
	return summarize(audiences, broader, gained), summarize(audiences, broader, lost)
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
