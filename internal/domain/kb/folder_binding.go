package kb

import (
	"cmp"
	"slices"
	"strings"
)

// The rules of its folders are bound to a document while events are applied, not while they are decided. So no route
// can forget them, and a document has them from its first event on. Snapshots store only the folders' rules.

// maxSharedBindings bounds the cache through which documents share their bound rules.
const maxSharedBindings = 1 << 16

// binding identifies a bound rule, until the rule of a folder changes.
type binding struct {
	stored  *AccessRule
	folders string // their paths
}

// FolderRules returns the rules of the folders that cover the document. The caller must not modify the result.
func (d *Document) FolderRules() []FolderRule { return d.bound.folderRules() }

func (r *AccessRule) folderRules() []FolderRule {
	if r.isBound() {
		return r.Bound.folders
	}
	return nil
}

// newestAccess returns what a reader of the newest version must pass.
func (d *Document) newestAccess() *AccessRule { return cmp.Or(d.bound, d.access) }

// setBound gives a document that is being changed the result of [bindFolders].
func (d *Document) setBound(bound *AccessRule) {
	d.bound = bound
	if d.Guards != nil {
		d.setGuards(d.Guards.Rules, d.Guards.Served)
	}
}

// Outside returns the document as if some folders had no rules, for a copy that gets those by other means.
func (d *Document) Outside(folders []FolderRule) *Document {
	if d.bound == nil {
		return d
	}

	d = d.clone()
	d.setBound(bindFolders(d.access, withoutFolders(d.FolderRules(), folders)))
	return d
}

func withoutFolders(rules, others []FolderRule) []FolderRule {
	return slices.DeleteFunc(slices.Clone(rules), func(r FolderRule) bool { return slices.Contains(others, r) })
}

// sharedBinding is [bindFolders] with one pointer for equal results, so that a reader decides each rule once.
func (a *accessState) sharedBinding(stored *AccessRule, folders []FolderRule) *AccessRule {
	if len(folders) == 0 {
		return nil
	}

	key := binding{stored, strings.Join(FolderPaths(folders), "\x00")}
	if a.bindings[key] == nil {
		if a.bindings == nil || len(a.bindings) == maxSharedBindings {
			a.bindings = make(map[binding]*AccessRule)
		}
		a.bindings[key] = bindFolders(stored, folders)
	}
	return a.bindings[key]
}

// FolderPaths returns the folders that some rules belong to.
func FolderPaths(rules []FolderRule) (paths []string) {
	for _, r := range rules {
		paths = append(paths, r.Folder)
	}
	return paths
}

func (ac *Access) hasFolderRules() bool { return len(ac.Policy().folders) > 0 }

// Rebindings rises whenever existing documents may have got other folder rules. It is not stored.
func (ac *Access) Rebindings() int64 {
	if ac.state == nil {
		return 0
	}
	return ac.state.rebindings
}

// place is [KB.put] for an event about a document, which may have moved it or changed its rule. old may be nil.
func (f *Folders) place(old, d *Document) {
	ac := f.access
	if !ac.hasFolderRules() {
		f.writer.put(old, d)
		return
	}

	hasMoved := old == nil || d.State != StateDeleting && d.directory() != old.directory()
	switch {
	case d.State == StateDeleting:
		ac.holdFolderRules(old, d)
	case hasMoved:
		ac.rebind(d, ac.Policy().Covering(f.docs.FolderOf(d)))
	case d.access != old.access:
		ac.rebind(d, d.FolderRules())
	}
	f.writer.put(old, d)

	if hasMoved && old != nil && !slices.Equal(old.FolderRules(), d.FolderRules()) {
		ac.state.rebindings++
	}
	if hasMoved {
		for _, member := range f.docs.membersOf(d.ID) {
			f.replaceBinding(member, ac.Policy().Covering(f.docs.FolderOf(member)))
		}
	}
}

// rebind gives a document that is being changed the rules of its folders. Its older text keeps those that it loses.
func (ac *Access) rebind(d *Document, folders []FolderRule) {
	for _, lost := range lostRules(d.FolderRules(), folders) {
		ac.guardOlderText(d, lost.Access)
	}
	d.setBound(ac.state.sharedBinding(d.access, folders))
}

// replaceBinding is [Access.rebind] for a stored document.
func (f *Folders) replaceBinding(old *Document, folders []FolderRule) {
	if !slices.Equal(old.FolderRules(), folders) {
		d := old.clone()
		f.access.rebind(d, folders)
		f.access.state.rebindings++
		f.writer.put(old, d)
	}
}

// lostRules returns the earlier rules for which no present one stands in.
func lostRules(earlier, present []FolderRule) (lost []FolderRule) {
	for _, was := range earlier {
		if !slices.ContainsFunc(present, func(r FolderRule) bool { return r.Access.alwaysImplies(was.Access) }) {
			lost = append(lost, was)
		}
	}
	return lost
}

// alwaysImplies is [AccessRule.implies], whatever becomes of named rules.
func (r *AccessRule) alwaysImplies(o *AccessRule) bool {
	return r.ID == o.ID || !r.isReference() && !o.isReference() && o.Within == nil && r.implies(o)
}

// applyRules changes the rules of some folders, and binds them in one pass over the documents.
func (f *Folders) applyRules(seq int64, rules ...FolderRule) {
	a := f.access.ensureState()
	before, all := a.policy, slices.Clone(a.policy.folders)
	for _, r := range rules {
		all = setFolderRule(all, r)
	}
	a.policy = a.policy.withFolders(all)
	a.policy.Revision = seq
	a.rebindings++

	changed := FolderPaths(rules)
	for _, r := range a.policy.folders { // the paths that share a rule
		if r != before.Folder(r.Folder) {
			changed = append(changed, r.Folder)
		}
	}
	f.bindAll(sortedSet(changed)...)
}

// bindAll updates the bound rules of the documents that some folders cover. It runs on the mailbox, so it decodes few
// of them: packed documents get their rule by group.
func (f *Folders) bindAll(changed ...string) {
	a, table := f.access.state, &f.docs.table
	a.bindings, f.siblings = nil, nil

	var paths []FolderRule
	for _, path := range changed {
		paths = append(paths, FolderRule{Folder: path})
	}
	affected := Policy{}.withFolders(paths)

	view := table.share()
	b := binder{access: f.access}
	b.coverageOf = byFolder(view, func(folder string) *coverage {
		if len(affected.Covering(folder)) == 0 {
			return nil
		}
		return &coverage{rules: a.policy.Covering(folder)}
	})

	table.own()
	for i, p := range view.pages {
		table.pages[i] = b.bindPage(p)
	}
	for _, d := range b.guarded {
		f.replaceBinding(d, b.coverageOf(d).rules)
	}
}

// binder is one pass of [Folders.bindAll].
type binder struct {
	access     *Access
	coverageOf func(*Document) *coverage // nil: the document is not affected
	guarded    []*Document               // those whose stored form changes, because they get guards

	located Document
	scratch scratch
	bound   []*AccessRule // by row of the page
}

// coverage has the rules that cover a folder, and what they meant for its last document. The next is usually alike.
type coverage struct {
	rules []FolderRule

	isKnown          bool
	stored, was, now *AccessRule
	losesRule        bool
}

// bindPage returns the page with new bound rules.
func (b *binder) bindPage(p *page) *page {
	b.bound = b.bound[:0]
	hasChanged := false
	for _, r := range p.rows {
		d := p.locate(r, &b.located)
		bound, losesRule := b.boundFor(d)
		if losesRule && p.document(r, &b.scratch).Version > 1 {
			b.guarded, bound = append(b.guarded, p.document(r, nil)), d.bound
		}
		b.bound, hasChanged = append(b.bound, bound), hasChanged || bound != d.bound
	}
	if !hasChanged {
		return p
	}

	now := p.withBoundRules(b.bound, &b.scratch)
	for i, d := range now.open {
		if d != p.open[i] {
			b.access.count(d, 1)
			b.access.count(p.open[i], -1)
		}
	}
	return now
}

func (b *binder) boundFor(d *Document) (bound *AccessRule, losesRule bool) {
	c := b.coverageOf(d)
	if c == nil || d.State == StateDeleting {
		return d.bound, false
	}

	if !c.isKnown || c.stored != d.access || c.was != d.bound {
		c.isKnown, c.stored, c.was = true, d.access, d.bound
		c.now = b.access.state.sharedBinding(d.access, c.rules)
		c.losesRule = len(lostRules(d.FolderRules(), c.rules)) > 0
	}
	return c.now, c.losesRule
}
