package kb

// Scans by folder run on the mailbox, so they read only the beginning of each packed record.

// locate returns the document of a row. If it is packed, only its state, rules and [Document.directory] are valid, and
// it is stored in into.
func (p *page) locate(r row, into *Document) *Document {
	if r.size == 0 {
		return p.open[r.at]
	}

	g, c := &p.groups[r.group], recordCoder{in: p.record(r)}
	into.ID = c.readText("")
	c.skipDigest()
	into.Origin = c.readText("")
	into.Name = c.readText(into.ID)

	into.State, into.MediaType = g.shape.State, g.shape.MediaType
	into.access, into.bound = g.rule, g.bound
	return into
}

// scanFolders is like [View.Scan], for a caller who needs only the folder, the state and [Document.Access].
func (v View) scanFolders(yield func(folder string, d *Document) bool) {
	folderOf, located := v.FolderFinder(), new(Document)
	v.rows(func(p *page, r row) bool {
		d := p.locate(r, located)
		return yield(folderOf(d), d)
	})
}

// withBoundRules returns a copy of the page with a bound rule for each row. Those rules are not stored, so the copy
// counts as unchanged.
func (p *page) withBoundRules(bound []*AccessRule, s *scratch) *page {
	out := p.clone()
	out.changed, out.saved = p.changed, p.saved
	out.epoch = -1 // a change must copy the page, which resets saved

	// A group takes the rule of its first row. Rows with another rule move to a new group.
	type split struct {
		from  uint16
		bound *AccessRule
	}
	splits, isBound := make(map[split]uint16), make([]bool, len(p.groups))
	for i, r := range p.rows {
		switch {
		case r.size == 0:
			if d := p.open[r.at]; d.bound != bound[i] {
				out.open[r.at] = d.clone()
				out.open[r.at].setBound(bound[i])
			}
		case !isBound[r.group]:
			isBound[r.group], out.groups[r.group].bound = true, bound[i]
		case out.groups[r.group].bound != bound[i]:
			to, exists := splits[split{r.group, bound[i]}]
			if !exists {
				from := p.groups[r.group]
				to = uint16(len(out.groups))
				out.groups = append(out.groups, group{shape: from.shape, rule: from.rule, bound: bound[i]})
				splits[split{r.group, bound[i]}] = to
			}

			d := p.document(r, s)
			out.groups[r.group].add(d, -1)
			out.groups[to].add(d, 1)
			out.rows[i].group = to
		}
	}
	return out
}
