package kb

import (
	"cmp"
	"time"
)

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

// layers returns what the readers of a document must pass before and after the change. folders has the rules of its
// folders after the change.
func (c *AccessChange) layers(d *Document, folders []FolderRule) (before, after []layer) {
	connector := ItemScheme + c.connectorOf(d)
	before = appendLayers(nil, d.access, d.FolderRules(), connector)
	after = appendLayers(nil, c.storedRuleAfter(d), folders, connector)

	before = appendHeld(before, guardRules(d.guards().all(), isCurrentGuard)...)
	after = appendHeld(after, guardRules(c.withGuardsAfter(d, folders).guards().all(), isCurrentGuard)...)

	if d.inherited != nil {
		was, now := c.sourceLayers(d)
		before, after = append(before, was...), append(after, now...)
	}
	return before, after
}

// withGuardsAfter returns a document with the [Guards] that it has after the change. They come from the code that
// applies events, which works on a copy here.
func (c *AccessChange) withGuardsAfter(d *Document, folders []FolderRule) *Document {
	if d.Version <= 1 && d.Guards == nil { // it has no older text
		return d
	}

	detached, now := Access{owner: new(identity), docs: new(Documents)}, d.clone()
	detached.ensureState()
	if e := c.changed[d.ID]; e != nil {
		detached.applyChanged(d, now, e, 0, time.Time{})
	}
	detached.rebind(now, folders)
	return now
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

		folders := c.foldersAfter(source)
		was, now := c.layers(source, folders)
		if s.ChangedAfter > 0 { // the answer quotes a previous version
			was = appendHeld(was, source.earlierRules(s.ChangedAfter)...)
			now = appendHeld(now, c.withGuardsAfter(source, folders).earlierRules(s.ChangedAfter)...)
		}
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
