package doc

import (
	"fmt"
	"maps"
	"path"
	"slices"

	"granary.dev/granary/cmd/internal/cli/resource"
	"granary.dev/granary/internal/domain/kb"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// Only the client knows which files a sync removes. It warns where those may come back without their rule.

// markSuccessors marks the new files that may be restricted ones which were both edited and renamed: those with the
// directory or the name of a restricted file that is gone.
func (todo *plan) markSuccessors() {
	directories, names := make(map[string]bool), make(map[string]bool)
	for _, d := range todo.missing {
		if isRestricted(d) {
			directories[parentOrigin(d.GetOrigin())], names[path.Base(d.GetOrigin())] = true, true
		}
	}

	for i, s := range todo.steps {
		todo.steps[i].mayBeSuccessor = s.isNew && (directories[parentOrigin(s.from)] || names[path.Base(s.from)])
	}
}

// markStrays marks the new files in existing open folders that have the name of one which has left a restricted folder.
// Their remedy is a rule for the file, not for its whole folder.
func (p *planner) markStrays(todo *plan) {
	left, isOpen := make(map[string]string), make(map[string]bool)
	for _, d := range todo.missing {
		if len(d.GetRestrictedBy()) > 0 {
			left[path.Base(d.GetOrigin())] = d.GetFolder()
		}
	}
	for origin, d := range p.known {
		if !isRestricted(d) {
			isOpen[parentOrigin(origin)] = true
		}
	}

	for i, s := range todo.steps {
		if s.isNew && isOpen[parentOrigin(s.from)] {
			todo.steps[i].strayFrom = left[path.Base(s.from)]
		}
	}
}

// warnOfVanished names the restricted folders that a sync empties. Once their documents are deleted, nothing shows
// that a later directory is the same one.
func (p *planner) warnOfVanished(todo *plan) {
	vanished := make(map[string]bool)
	for _, d := range todo.missing {
		for _, folder := range d.GetRestrictedBy() {
			vanished[folder] = true
		}
	}
	for _, s := range todo.steps { // the server follows a file that moves, or warns of it
		if s.oldOrigin != "" {
			for _, folder := range s.doc.GetRestrictedBy() {
				delete(vanished, folder)
			}
		}
	}

	for _, folder := range slices.Sorted(maps.Keys(vanished)) {
		isInside := func(s step) bool { return kb.FolderCovers(folder, kb.FolderOfOrigin(s.from)) }
		if folder != kb.RootFolder && !slices.ContainsFunc(todo.steps, isInside) {
			p.session.Warn(fmt.Sprintf("The synced files of the restricted folder %q are gone. Its rule covers only "+
				"that path, so restrict any other path before they come back there.", folder))
		}
	}
}

// warnOfOpenCopies warns if files have left a restricted folder, and were already added elsewhere without a rule.
func (p *planner) warnOfOpenCopies(missing []*granaryv1.Document) {
	wasRestricted := make(map[string]bool) // by content hash
	for _, d := range missing {
		if len(d.GetRestrictedBy()) > 0 && d.GetSizeBytes() > 0 {
			wasRestricted[d.GetSha256()] = true
		}
	}

	for _, src := range p.set.list {
		if d := p.known[src.from]; wasRestricted[d.GetSha256()] && !isRestricted(d) && d.GetFolder() != "" {
			p.session.Warn(kb.UnprotectedFolderWarning(resource.KBID(p.kb), d.GetFolder()))
		}
	}
}

// warnIfUnprotected uses the words of the server, so that a folder gets only one warning.
func (ad *adder) warnIfUnprotected(s step, d *granaryv1.Document) {
	switch {
	case isRestricted(d) || d.GetFolder() == "":
	case s.strayFrom != "":
		ad.session.Warn(fmt.Sprintf("The file %q is unrestricted, but may have come from the restricted folder %q. "+
			"To restrict it, run: granary doc set-access %s %s --allow PRINCIPAL",
			d.GetDisplayName(), s.strayFrom, resource.KBID(ad.kb), path.Base(d.GetName())))
	case s.mayBeSuccessor:
		ad.session.Warn(kb.UnprotectedFolderWarning(resource.KBID(ad.kb), d.GetFolder()))
	}
}
