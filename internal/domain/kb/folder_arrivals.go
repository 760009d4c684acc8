package kb

import (
	"path"
	"slices"
	"strings"
)

// A client announces the files of a tree before it sends them, so that their folders have rules from the start. They
// are compared only with the documents that the caller may see. Otherwise a guessed text would show itself to be right.

// largeTree is the number of announced files from which a tree may have further ones in other announcements. A client
// that splits a tree has at least as many in one of them.
const largeTree = 500

// Announcement lists files that are about to be added or moved.
type Announcement struct {
	Files []AnnouncedFile
	// Vacated has the folders that are gone from the caller's disk, or have none of their earlier files.
	Vacated map[string]bool
}

// AnnouncedFile is a file that may have a new path.
type AnnouncedFile struct {
	Origin, SHA256 string
	PreviousOrigin string // of the document that is about to be moved, or ""
}

// arrivals is what an announcement shows about the trees that its files come from.
type arrivals struct {
	vacated map[string]bool
	files   map[string]int // that are new in a folder, at any depth
	matches folderMatches
	moved   map[[2]string]bool // the matches in which a document moves, by old and new folder

	origins []string                // of the new files
	roots   map[[2]string][2]string // the origins of each match's old and new folder
}

// FollowFiles decides which rules follow the files of an announcement, as the current reader sees them.
func (f *Folders) FollowFiles(a Announcement, canShare bool) (Following, error) {
	if err := f.access.owner.Exists(); err != nil || !f.access.hasFolderRules() {
		return Following{}, err
	}
	found := f.matchArrivals(a)
	if len(found.files) == 0 {
		return Following{}, nil
	}

	fl := f.newFollower(canShare)
	fl.arriving, fl.matches = found.files, found.matches
	moves := found.matches.moves(func(from, to string, files int) (FolderMove, bool) {
		if move, ok := found.judge(fl, from, to, files); ok {
			return move, true
		}
		return found.judgeChanged(fl, from, to, files)
	})
	return fl.follow(append(moves, found.findTwins(fl)...))
}

func (f *Folders) matchArrivals(a Announcement) arrivals {
	found := arrivals{
		vacated: a.Vacated,
		files:   make(map[string]int),
		matches: make(folderMatches),
		moved:   make(map[[2]string]bool),
		roots:   make(map[[2]string][2]string),
	}

	isSeen, copiesOf := make(map[string]bool), make(map[string][]original)
	for _, file := range a.Files {
		isReserved := strings.HasPrefix(file.Origin, ItemScheme) || ArchiveOf(file.Origin) != ""
		if isReserved || isSeen[file.Origin] || f.isVisibleFile(f.docs.fromOrigin(file.Origin)) {
			continue
		}
		isSeen[file.Origin] = true
		found.origins = append(found.origins, file.Origin)

		now := f.pathOf(&Document{Origin: file.Origin})
		for folder := range now.Ancestors() {
			found.files[folder]++
		}

		// All empty files are alike, so they say nothing about where they come from.
		if d := f.docs.fromOrigin(file.PreviousOrigin); f.isVisibleFile(d) {
			if d.Source.Size > 0 {
				found.match(f.pathOf(d).Folder, now.Folder, [2]string{d.Origin, file.Origin}, true)
			}
			continue
		}

		if _, isKnown := copiesOf[file.SHA256]; !isKnown {
			copiesOf[file.SHA256] = f.findCopies(file.SHA256)
		}
		for _, was := range copiesOf[file.SHA256] {
			if was.Name == now.Name {
				found.match(was.Folder, now.Folder, [2]string{was.origin, file.Origin}, false)
			}
		}
	}
	return found
}

// isVisibleFile accepts nil.
func (f *Folders) isVisibleFile(d *Document) bool { return d.isSibling() && !f.access.Hides(d) }

// original is a file of which a copy arrives.
type original struct {
	FilePath
	origin string
}

// findCopies returns the paths of the oldest visible files with some content.
func (f *Folders) findCopies(hash string) (paths []original) {
	f.docs.withBytes(hash, func(d *Document) bool {
		if d.Source.Size > 0 && f.isVisibleFile(d) {
			paths = append(paths, original{f.pathOf(d), d.Origin})
		}
		return len(paths) < maxNamesakes
	})
	return paths
}

// pathOf returns where a file is. Its name is spelled as a folder's, so that it is the same for every client.
func (f *Folders) pathOf(d *Document) FilePath {
	name := d.Name
	if d.Origin != "" && !strings.HasPrefix(d.Origin, ItemScheme) {
		name = FolderOfOrigin(d.Origin + "/")
	}
	return FilePath{Folder: f.docs.FolderOf(d), Name: path.Base(name)}
}

// match counts a file for its old and new folder, and for those above them as long as the paths stay the same.
func (a arrivals) match(from, to string, origins [2]string, isMoved bool) {
	for ; IsSubfolder(from) && IsSubfolder(to) && from != to; from, to = ParentFolder(from), ParentFolder(to) {
		for i, origin := range origins {
			origins[i] = origin[:max(0, strings.LastIndexByte(origin, '/'))]
		}
		a.roots[[2]string{from, to}] = origins

		a.matches.add(from, to)
		if isMoved {
			a.moved[[2]string{from, to}] = true
		}
		if path.Base(from) != path.Base(to) {
			return
		}
	}
}

// judge decides whether a number of matching files make one folder the successor of another.
func (a arrivals) judge(fl *follower, from, to string, files int) (FolderMove, bool) {
	move := FolderMove{From: from, To: to, IsCopy: !a.moved[[2]string{from, to}]}
	if !move.IsCopy && a.vacated[from] {
		move.IsWhole = true
		return move, true
	}

	// One file, such as a licence, is not enough, unless it is all that two folders of the same name have.
	hasSameName := path.Base(from) == path.Base(to)
	if files == 1 && (!hasSameName || a.files[to] > 1) {
		return move, false
	}

	// Files for a restricted subfolder in which the caller sees nothing have nothing to be compared with.
	visible := fl.census().visible
	unmatched := a.files[to] - files
	var excused []string
	for _, r := range fl.rulesInside(from) {
		isCounted := slices.ContainsFunc(excused, func(outer string) bool { return IsInFolder(r.place, outer) })
		if visible[r.place] == 0 && !isCounted {
			excused = append(excused, r.place)
			unmatched -= a.files[to+r.place[len(from):]]
		}
	}

	// The files that seem to have stayed behind a large tree may be in its other announcements.
	stayed := visible[from] - files
	move.IsLarge = a.files[to] >= largeTree
	hasEnough := files >= stayed && (files > 1 || stayed == 0) || move.IsLarge
	if files <= unmatched || !hasEnough {
		return move, false
	}

	// People publish drafts by moving or copying some of them, so another name needs four in five files.
	move.IsWhole = move.IsCopy && (hasSameName || files >= 4*stayed || files >= largeTree)
	return move, true
}

// judgeChanged recognizes a tree with restricted subfolders that was edited, or has grown, since it was last seen. Edited
// files count by their names, so it takes the tree's own name too, or several files that are the same.
func (a arrivals) judgeChanged(fl *follower, from, to string, files int) (FolderMove, bool) {
	move := FolderMove{From: from, To: to, IsCopy: true, IsChanged: true}
	if len(fl.rulesInside(from)) == 0 {
		return move, false
	}

	roots, named := a.roots[[2]string{from, to}], 0
	for _, origin := range a.origins {
		relative, isInside := strings.CutPrefix(origin, roots[1]+"/")
		if isInside && fl.isVisibleFile(fl.docs.fromOrigin(roots[0]+"/"+relative)) {
			named++
		}
	}

	same := max(files, named)
	stayed := fl.census().visible[from] - same
	if path.Base(from) == path.Base(to) {
		return move, same > stayed
	}
	return move, files > 1 && same >= 4 && same >= 4*stayed
}
