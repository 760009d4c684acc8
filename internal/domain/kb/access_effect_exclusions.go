package kb

import (
	"slices"
	"strings"
)

// Exclusion is a principal that a rule allows in vain, because a rule above it excludes all readers that it stands for.
type Exclusion struct {
	Principal string
	Folder    string // whose rule excludes it; "" for the source of a verified answer
	IsDenied  bool   // by a deny list, rather than for want of an entry in an allow list
	IsNew     bool   // the change adds the principal
	// IsUncertain means that a token could pass by stating a group whose members the tenant does not know.
	IsUncertain bool
}

// Exclusions returns the principals that the new rule allows in vain.
func (v *Coverage) Exclusions(audiences []Audience) (all []Exclusion) {
	dir := newAudienceIndex(audiences)
	switch c := v.change; {
	case c.Subject.Path() != "":
		return dir.exclusions(c.Was, c.Now, c.layersAbovePath())
	case c.Subject.NamedRule != "":
		return v.namedRuleExclusions(dir)
	}

	seen := make(map[Exclusion]bool)
	for _, c := range v.classes {
		if !c.setsOwnRule {
			continue
		}
		for _, e := range dir.exclusions(ownLists(c.before), ownLists(c.after), layersAbove(c.after, layer{kind: layerOwn})) {
			if !seen[e] {
				seen[e], all = true, append(all, e)
			}
		}
	}
	return all
}

// namedRuleExclusions returns those that hold wherever the rule is used. Elsewhere the rule does what it says.
func (v *Coverage) namedRuleExclusions(dir audienceIndex) (all []Exclusion) {
	for i, c := range v.classes {
		at := slices.IndexFunc(c.after, v.change.isSubject)
		if at < 0 {
			return nil
		}

		here := dir.exclusions(v.change.Was, v.change.Now, layersAbove(c.after, c.after[at]))
		if i == 0 {
			all = here
		}
		isCertain := make(map[string]bool, len(here))
		for _, e := range here {
			isCertain[e.Principal] = !e.IsUncertain
		}

		kept := all[:0]
		for _, e := range all {
			if certain, isExcluded := isCertain[e.Principal]; isExcluded {
				e.IsUncertain = e.IsUncertain || !certain
				kept = append(kept, e)
			}
		}
		if all = kept; len(all) == 0 {
			break
		}
	}
	return all
}

func ownLists(layers []layer) *AccessRule {
	if at := slices.IndexFunc(layers, func(l layer) bool { return l.kind == layerOwn }); at >= 0 {
		return layers[at].lists
	}
	return nil
}

// layersAbove returns the layers that limit what one of them can allow. A stricter rule further down does not count,
// because it is meant to.
func layersAbove(layers []layer, of layer) []layer {
	return slices.DeleteFunc(slices.Clone(layers), func(l layer) bool {
		if of.kind == layerOwn {
			return l.kind != layerFolder && l.kind != layerSource
		}
		return l.kind != layerFolder || l.folder == of.folder || !FolderCovers(l.folder, of.folder)
	})
}

// layersAbovePath returns the rules above the subject, if that is a folder or a connector. It may have no documents.
func (c *AccessChange) layersAbovePath() []layer {
	path := c.Subject.Path()
	if path == "" {
		return nil
	}

	layers := appendLayers(nil, nil, c.after.Covering(path), "")
	if id, _ := ConnectorOfFolder(path); c.connectorRule != nil {
		layers = append(layers, layer{kind: layerFolder, folder: ItemScheme + id, rule: c.connectorRule})
	}
	return c.after.resolved(layersAbove(layers, layer{kind: layerFolder, folder: path}))
}

// audienceIndex finds audiences by principal.
type audienceIndex struct {
	named  map[string]Audience
	within map[string][]Audience // all that match the principal
}

func newAudienceIndex(audiences []Audience) audienceIndex {
	dir := audienceIndex{named: make(map[string]Audience), within: make(map[string][]Audience)}
	for _, a := range audiences {
		if len(a.Principals) == 1 {
			dir.named[a.Principals[0]] = a
		}
		for _, p := range a.Reader.Principals {
			dir.within[p] = append(dir.within[p], a)
		}
	}
	return dir
}

// exclusions returns the principals that the lists of now allow, and that fail one of the layers above. was may be nil.
func (dir audienceIndex) exclusions(was, now *AccessRule, above []layer) (all []Exclusion) {
	if now == nil || len(above) == 0 {
		return nil
	}

	var earlier []string
	if was != nil {
		earlier = sortedSet(slices.Concat(was.Allow...))
	}

	passes := func(a Audience) bool { return a.SeesAll || passesAll(a.Reader, above) }
	for _, p := range sortedSet(slices.Concat(now.Allow...)) {
		a, isTried := dir.named[p]
		if !isTried || passes(a) || slices.ContainsFunc(dir.within[p], passes) {
			continue
		}

		e := dir.firstExclusion(a, above)
		e.Principal, e.IsNew = p, !contains(earlier, p)
		all = append(all, e)
	}
	return all
}

// firstExclusion returns the outermost layer that is certain to exclude an audience, or else one that may.
func (dir audienceIndex) firstExclusion(a Audience, layers []layer) (e Exclusion) {
	for _, l := range layers {
		if a.Reader.Passes(l.lists) || e.IsUncertain && l.kind == layerSource {
			continue
		}

		isDenied := l.lists != nil && len(a.Reader.DeniedBy(l.lists.Deny)) > 0
		if isDenied || l.lists == nil || dir.isCertainlyMissing(a, l.lists) {
			return Exclusion{Folder: l.folder, IsDenied: isDenied}
		}
		e = Exclusion{Folder: l.folder, IsUncertain: true}
	}
	return e
}

// isCertainlyMissing reports whether an allow list lacks the audience, whatever groups tokens state.
func (dir audienceIndex) isCertainlyMissing(a Audience, rule *AccessRule) bool {
	// An identity provider tells the groups of a user only when they sign in.
	lacksAccount := strings.HasPrefix(a.Principals[0], UserPrefix) && !a.FromAccounts
	isOpaque := func(p string) bool {
		group := dir.named[p]
		return strings.HasPrefix(p, GroupPrefix) && (!group.HasMembers || group.FromAccounts && lacksAccount)
	}
	if isOpaque(a.Principals[0]) {
		return false
	}

	isKey := strings.HasPrefix(a.Principals[0], KeyPrefix) // it states no groups
	return slices.ContainsFunc(rule.Allow, func(list []string) bool {
		return !a.Reader.matchesAny(list) && (isKey || !slices.ContainsFunc(list, isOpaque))
	})
}
