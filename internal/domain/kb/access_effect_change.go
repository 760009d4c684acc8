package kb

import (
	"cmp"
	"maps"
	"slices"
)

// The effect of a change of rules is worked out in three steps, of which only the first runs on the mailbox:
//
//  1. [NewAccessChange] captures the rules before and after some events, without applying them. So a preview and the
//     report of a real change are the same computation.
//  2. [AccessChange.Cover] finds the documents, and sorts them into classes that have the same rules.
//  3. [Coverage.Compare] and [Coverage.Exclusions] try readers on each class.

// RuleSubject names whose rule a request sets. At most one field is set. The zero value stands for the documents that
// the events give a rule, as those of an upload do.
type RuleSubject struct{ Document, Folder, Connector, NamedRule string }

// AccessChange is a decided change of rules. It is for one goroutine at a time, which need not be the mailbox's.
type AccessChange struct {
	Subject RuleSubject
	// Was and Now are the lists of the subject's own rule. Each is nil if there is none.
	Was, Now *AccessRule

	before, after  Policy
	changesFolders bool
	paths          []string    // of the subject, if that is a folder or a connector, and of the folders that share its rule
	connectorRule  *AccessRule // after the change, of the connector that the subject is or belongs to
	docs           View
	hides          func(*Document) bool

	changed map[string]*DocumentAccessChanged
	moved   map[string][]FolderRule
	added   []*DocumentAdded // new documents that come with a rule
	answers []string         // verified answers that quote a changed document
}

// NewAccessChange captures what events do to the rules, as the current reader sees it. They must not be applied yet.
func NewAccessChange(k *KB, subject RuleSubject, events []Event) *AccessChange {
	ac := &k.Access
	c := &AccessChange{
		Subject: subject,
		before:  ac.Policy(),
		after:   ac.Policy(),
		docs:    ac.docs.View(),
		hides:   ac.Detached(),
		changed: make(map[string]*DocumentAccessChanged),
		moved:   ac.foldersAfter(events),
	}

	connector, _ := ConnectorOfFolder(subject.Path())
	c.connectorRule = ac.connectors.ruleOf(connector)
	for _, e := range k.WithMembers(events) {
		switch e := e.(type) {
		case *AccessRuleSet:
			c.after = c.after.withNamedRule(e.Rule)
		case *FolderRuleSet:
			c.after, c.changesFolders = c.after.withFolderRule(e), true
		case *ConnectorSet:
			c.connectorRule = e.Access
		case *DocumentAccessChanged:
			c.changed[e.ID] = e
			c.answers = slices.AppendSeq(c.answers, maps.Keys(k.Verified.bySource[e.ID]))
		case *DocumentAdded:
			if e.Access != nil && ac.docs.get(e.ID) == nil {
				c.added = append(c.added, e)
			}
		}
	}

	if path := subject.Path(); path != "" {
		c.paths = append(c.after.SharedWith(c.after.Folder(path)), path)
	}

	var was, now *AccessRule
	switch {
	case subject.Folder != "":
		was, now = c.before.FolderRule(subject.Folder), c.after.FolderRule(subject.Folder)
	case subject.Connector != "":
		was, now = ac.connectors.ruleOf(subject.Connector), c.connectorRule
	case subject.NamedRule != "":
		was, now = c.before.named[subject.NamedRule], c.after.named[subject.NamedRule]
	case subject.Document != "":
		d := ac.docs.get(subject.Document)
		was, now = d.OwnRule(), c.storedRuleAfter(d).Own()
	}
	c.Was, c.Now = c.before.Resolve(was), c.after.Resolve(now)
	return c
}

// GivesRules reports whether the effect of some events is worth working out although their request names no subject.
func (ac *Access) GivesRules(events []Event) bool {
	return slices.ContainsFunc(events, func(e Event) bool {
		switch e := e.(type) {
		case *DocumentAccessChanged:
			return e.Access != nil
		case *DocumentAdded: // nobody loses a new document, so only the rules above it matter
			return e.Access != nil && ac.hasFolderRules()
		}
		return false
	})
}

func (p Policy) withNamedRule(rule *AccessRule) Policy {
	named := make(map[string]*AccessRule, len(p.named)+1)
	maps.Copy(named, p.named)
	named[rule.ID] = rule

	p.named = named
	return p
}

func (c *AccessChange) storedRuleAfter(d *Document) *AccessRule {
	if e := c.changed[d.ID]; e != nil {
		return e.Access
	}
	return d.access
}

// layerKind says where a rule that a document's readers must pass comes from.
type layerKind uint8

const (
	layerFolder layerKind = iota // also that of a connector
	layerOwn
	layerSource // of a verified answer
	layerHeld   // an earlier rule that still guards the searchable text
)

// layer is one of the rules that a document's readers must all pass.
type layer struct {
	kind   layerKind
	folder string
	rule   *AccessRule
	lists  *AccessRule // set when a class is stored; nil if the rule admits nobody because it is unknown
}

// appendLayers appends the layers of a stored rule, which may be nil, under the rules of some folders.
func appendLayers(layers []layer, stored *AccessRule, folders []FolderRule, connector string) []layer {
	for _, f := range folders {
		layers = append(layers, layer{kind: layerFolder, folder: f.Folder, rule: f.Access})
	}
	if stored.isBound() && stored.Bound.Connector.ID != "" {
		layers = append(layers, layer{kind: layerFolder, folder: connector, rule: stored.Bound.Connector.rule()})
	}
	if own := stored.Own(); own != nil {
		layers = append(layers, layer{kind: layerOwn, rule: own})
	}
	return layers
}

// appendHeld appends rules that may be bound or nil.
func appendHeld(layers []layer, rules ...*AccessRule) []layer {
	for _, rule := range rules {
		for _, l := range appendLayers(nil, rule, rule.folderRules(), "") {
			layers = append(layers, layer{kind: layerHeld, rule: l.rule})
		}
	}
	return layers
}

// layers returns what the readers of a document must pass before and after the change. It mirrors what applying the
// events does to [Document.Access]. folders has the rules of the document's folders after the change.
func (c *AccessChange) layers(d *Document, folders []FolderRule) (before, after []layer) {
	connector := ItemScheme + c.connectorOf(d)
	before = appendLayers(nil, d.access, d.FolderRules(), connector)
	after = appendLayers(nil, c.storedRuleAfter(d), folders, connector)

	held := guardRules(d.guards().all(), isCurrentGuard)
	before = appendHeld(before, held...)
	switch e := c.changed[d.ID]; {
	case e == nil:
		after = appendHeld(after, held...)
	case d.servesOlderText() && (e.Site != "" || d.State.Pending()):
		after = appendHeld(after, append(held, d.access)...)
	}
	if d.servesOlderText() && d.State.Pending() {
		for _, lost := range lostRules(d.FolderRules(), folders) {
			after = appendHeld(after, lost.Access)
		}
	}

	if d.inherited != nil {
		was, now := c.sourceLayers(d)
		before, after = append(before, was...), append(after, now...)
	}
	return before, after
}

// sourceLayers returns the layers that a verified answer has from its sources.
func (c *AccessChange) sourceLayers(answer *Document) (before, after []layer) {
	var fixed []layer
	if answer.inherited.editorsOnly {
		fixed = appendHeld(fixed, nobodyRule())
	}

	for _, s := range answer.Verification.Sources {
		source := c.docs.Get(s.ID)
		if s.Deleted || source == nil || source.inherited != nil {
			if !s.Deleted || s.WasRestricted {
				fixed = appendHeld(fixed, nobodyRule())
			}
			continue
		}
		if s.ChangedAfter > 0 {
			fixed = appendHeld(fixed, source.earlierRules(s.ChangedAfter)...)
		}

		was, now := c.layers(source, c.foldersAfter(source))
		before, after = append(before, was...), append(after, now...)
	}

	for _, layers := range [][]layer{before, after} {
		for i := range layers {
			if layers[i].kind == layerOwn {
				layers[i].kind = layerSource
			}
		}
	}
	return append(before, fixed...), append(after, fixed...)
}

func (c *AccessChange) foldersAfter(d *Document) []FolderRule {
	if folders, hasMoved := c.moved[d.ID]; hasMoved {
		return folders
	}
	if c.changesFolders {
		return c.after.Covering(folderOf(d.directory(), c.docs.Get))
	}
	return d.FolderRules()
}

// connectorOf returns the id of the connector or website that has synced a document or its archive, or "".
func (c *AccessChange) connectorOf(d *Document) string {
	if archive := d.Archive(); archive != "" && d.access.isBound() {
		d = cmp.Or(c.docs.Get(archive), d)
	}
	return cmp.Or(d.Site, d.directory().connector)
}
