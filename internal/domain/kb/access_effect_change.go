package kb

import (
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
