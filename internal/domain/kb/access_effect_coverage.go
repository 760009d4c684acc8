package kb

import (
	"context"
	"maps"
	"slices"
	"strings"
)

// maxClasses bounds the memory and time of a change that covers many documents with rules of their own. Further
// documents are counted, but no reader is tried on them.
const maxClasses = 20_000

// Coverage is the documents that a change applies to, of those that the caller sees.
type Coverage struct {
	Documents int
	Folders   map[string]int // without the documents of subfolders
	// Partial means that some documents are in no class.
	Partial bool
	// Opened and Closed count the documents that lose their last rule, and that get their first.
	Opened, Closed int

	change  *AccessChange
	classes []*class
	byRules map[string]*class
}

// class is the documents that have the same rules before a change, and the same ones after it.
type class struct {
	before, after []layer
	documents     int
	setsOwnRule   bool // the request states the own rule of these documents
}

// coveredDocument is a document that a change applies to. Only its folder and rules are valid, unless it is decoded.
type coveredDocument struct {
	*Document
	folder        string
	before, after []layer
}

// Cover finds the documents that the change applies to. It may read all documents, so it belongs off the mailbox.
func (c *AccessChange) Cover(ctx context.Context) (*Coverage, error) {
	v := &Coverage{Folders: make(map[string]int), change: c, byRules: make(map[string]*class)}

	var last coveredDocument
	var lastClass *class
	c.visit(ctx, false, func(d coveredDocument) {
		v.Documents++
		v.Folders[d.folder]++
		switch {
		case d.opens():
			v.Opened++
		case d.closes():
			v.Closed++
		}

		// Neighbors with the same rules share their layers.
		if lastClass == nil || !isSameSlice(d.before, last.before) || !isSameSlice(d.after, last.after) {
			last, lastClass = d, v.classOf(d.before, d.after, c.setsOwnRule(d.Document))
		}
		if lastClass != nil {
			lastClass.documents++
		}
	})

	// Nobody gains or loses a new document, but its rule may allow somebody in vain.
	for _, e := range c.added {
		d := Document{Origin: e.Origin, Name: e.Name, MediaType: e.MediaType, Site: e.Site}
		folders := c.after.Covering(folderOf(d.directory(), c.docs.Get))
		v.classOf(nil, appendLayers(nil, e.Access, folders, ItemScheme+c.connectorOf(&d)), true)
	}
	return v, ctx.Err()
}

func (d coveredDocument) opens() bool  { return len(d.before) > 0 && len(d.after) == 0 }
func (d coveredDocument) closes() bool { return len(d.before) == 0 && len(d.after) > 0 }

func isSameSlice(a, b []layer) bool { return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0]) }

func (c *AccessChange) setsOwnRule(d *Document) bool {
	return d.ID == c.Subject.Document || c.Subject == RuleSubject{} && c.changed[d.ID] != nil
}

// classOf returns the class with these layers, or nil if there is no room for another.
func (v *Coverage) classOf(before, after []layer, setsOwnRule bool) *class {
	var key strings.Builder
	for _, layers := range [][]layer{before, after} {
		for _, l := range layers {
			key.WriteByte(byte(l.kind))
			key.WriteString(l.folder + "\x00" + l.rule.ID + "\x00")
		}
		key.WriteByte('\n')
	}

	found := v.byRules[key.String()]
	if found == nil && len(v.classes) == maxClasses {
		v.Partial = true
		return nil
	}
	if found == nil {
		found = &class{before: v.change.before.resolved(before), after: v.change.after.resolved(after)}
		v.byRules[key.String()], v.classes = found, append(v.classes, found)
	}

	found.setsOwnRule = found.setsOwnRule || setsOwnRule
	return found
}

func (p Policy) resolved(layers []layer) []layer {
	layers = slices.Clone(layers)
	for i, l := range layers {
		layers[i].lists = p.Resolve(l.rule)
	}
	return layers
}

// CountPublic counts the documents that each of some public keys gains and loses. A key's filter may be nil.
func (v *Coverage) CountPublic(ctx context.Context, filters []func(*Document) bool) (gained, lost []int) {
	gained, lost = make([]int, len(filters)), make([]int, len(filters))

	isFiltered := false
	for i, filter := range filters {
		if filter == nil {
			gained[i], lost[i] = v.Opened, v.Closed
		}
		isFiltered = isFiltered || filter != nil
	}
	if !isFiltered || v.Opened+v.Closed == 0 {
		return gained, lost
	}

	v.change.visit(ctx, true, func(d coveredDocument) {
		for i, filter := range filters {
			switch {
			case filter == nil:
			case d.opens() && filter(d.Document):
				gained[i]++
			case d.closes() && filter(d.Document):
				lost[i]++
			}
		}
	})
	return gained, lost
}

// visit calls f with each visible document that the change applies to, until ctx ends.
func (c *AccessChange) visit(ctx context.Context, decodes bool, f func(coveredDocument)) {
	if c.Subject.Folder+c.Subject.Connector+c.Subject.NamedRule != "" {
		c.scan(ctx, decodes, f)
		return
	}

	// A change of single documents must not cost more in a large knowledge base.
	ids := append(slices.AppendSeq(slices.Clone(c.answers), maps.Keys(c.changed)), c.Subject.Document)
	folderOf := c.docs.FolderFinder()
	for _, id := range sortedSet(ids) {
		if d := c.docs.Get(id); d != nil && c.isVisible(d) {
			before, after := c.layers(d, c.foldersAfter(d))
			f(coveredDocument{d, folderOf(d), before, after})
		}
	}
}

func (c *AccessChange) isVisible(d *Document) bool { return d.State != StateDeleting && !c.hides(d) }

// place is what all documents of a folder share.
type place struct {
	folder    string
	rules     []FolderRule // after the change; set only if that changes the rules of folders
	isCovered bool         // by the rule of the subject, if that is a folder
}

// likeness is equal for documents that a change treats alike, unless they have guards or older text.
type likeness struct {
	place               *place
	site                string
	stored, bound, next *AccessRule
}

// scan is [AccessChange.visit] for a rule that many documents may share. It decodes as few of them as it can.
func (c *AccessChange) scan(ctx context.Context, decodes bool, f func(coveredDocument)) {
	placeOf := byFolder(c.docs, c.placeOf)

	var last likeness
	var covered coveredDocument
	var isCovered bool
	located, decoded := new(Document), new(scratch)
	for _, p := range c.docs.pages {
		if ctx.Err() != nil || !c.mayCover(p) {
			continue
		}

		for _, r := range p.rows {
			d := p.locate(r, located)
			if r.size > 0 {
				d.Site = p.groups[r.group].shape.Site
			}
			if !c.isVisible(d) {
				continue
			}

			this := likeness{placeOf(d), d.Site, d.access, d.bound, c.storedRuleAfter(d)}
			isPlain := r.size > 0 && d.State == StateReady
			if this != last || !isPlain {
				if !isPlain {
					d = p.document(r, decoded)
				}
				covered, isCovered = c.examine(d, this.place)
			}
			if last = this; !isPlain {
				last = likeness{}
			}

			if isCovered {
				if covered.Document = d; decodes {
					covered.Document = p.document(r, decoded)
				}
				f(covered)
			}
		}
	}
}

func (c *AccessChange) placeOf(folder string) *place {
	at := &place{folder: folder, isCovered: c.Subject.Folder != "" && FolderCovers(c.Subject.Folder, folder)}
	if c.changesFolders {
		at.rules = c.after.Covering(folder)
	}
	return at
}

// mayCover is false for a page that a named rule has nothing to do with, as most pages are.
func (c *AccessChange) mayCover(p *page) bool {
	return c.Subject.NamedRule == "" || viewOfPages(p).Count(func(d *Document) bool {
		return d.Guards != nil || slices.ContainsFunc(appendLayers(nil, d.access, d.FolderRules(), ""), c.isSubject)
	}) > 0
}

// examine returns the layers of a document, and whether the change applies to it.
func (c *AccessChange) examine(d *Document, at *place) (_ coveredDocument, isCovered bool) {
	folders := d.FolderRules()
	if c.changesFolders {
		folders = at.rules
	}
	before, after := c.layers(d, folders)

	// Besides its own documents, a rule reaches the verified answers that quote them.
	isCovered = at.isCovered || c.changed[d.ID] != nil ||
		c.Subject.Connector != "" && c.connectorOf(d) == c.Subject.Connector ||
		slices.ContainsFunc(after, c.isSubject) || !slices.EqualFunc(before, after, isSameLayer)
	return coveredDocument{d, at.folder, before, after}, isCovered
}

// isSubject reports whether a layer has the rule of the folder, connector or named rule that the change is about.
func (c *AccessChange) isSubject(l layer) bool {
	if id := c.Subject.NamedRule; id != "" {
		return l.rule.ID == id || slices.Contains(l.rule.Within, id)
	}
	return l.kind == layerFolder && slices.Contains(c.paths, l.folder)
}

// Path returns the path of a folder or a connector, or "" for another subject.
func (s RuleSubject) Path() string {
	if s.Connector != "" {
		return ItemScheme + s.Connector
	}
	return s.Folder
}

func isSameLayer(a, b layer) bool {
	return a.kind == b.kind && a.folder == b.folder && a.rule.ID == b.rule.ID
}
