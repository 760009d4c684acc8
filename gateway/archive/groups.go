package archive

import (
	"archive/tar"
	"fmt"
	"slices"
)

// Group is one line of a page of groups. A large group takes several lines.
type Group struct {
	ID      string   `json:"id"`
	Members []string `json:"members"`
}

const (
	// MaxGroupLine is the most members of one line.
	MaxGroupLine = 1000
	// groupPageLines keeps a page of the longest lines below maxAccess.
	groupPageLines = 50
	// fixedTenantEntries is how many entries precede the groups.
	fixedTenantEntries = 4
)

func groupPage(n int) string { return fmt.Sprintf("%s%06d.jsonl", groupsDir, n) }

func writeGroups(w *Writer, groups []Group) error {
	for n, page := range slices.Collect(slices.Chunk(groups, groupPageLines)) {
		if err := writeLines(w, groupPage(n+1), page); err != nil {
			return err
		}
	}
	return nil
}

// groupsOrPart reads a page of groups, which must precede all parts, or else the part that begins with h.
func (r *tenantReader) groupsOrPart(h *tar.Header) error {
	if h.Name != groupPage(r.groupPages+1) || len(r.sum.Entries) != fixedTenantEntries+r.groupPages {
		return r.part(h)
	}
	data, e, err := whole(r.tar, h, maxAccess)
	if err != nil {
		return err
	}
	r.groupPages, r.sum.Entries = r.groupPages+1, append(r.sum.Entries, e)
	return lines(h.Name, data, groupPageLines, func(g Group) error {
		if len(g.Members) > MaxGroupLine {
			return invalidf("%s has a line of more than %d members", h.Name, MaxGroupLine)
		}
		return r.sink.Group(g)
	})
}
