package kb

import (
	"maps"
	"path"
	"slices"
	"strings"
)

// A tree can already be under two paths when one of them gets a restricted folder, as with a job that alternates between
// two checkouts. Then only that folder's files arrive under the other path, and the documents around them are the evidence.

// findTwins returns the moves between trees that have the same visible documents, where a folder arrives in one that is
// restricted in the other.
func (a arrivals) findTwins(fl *follower) (moves []FolderMove) {
	candidates := a.twinCandidates(fl)
	if len(candidates) == 0 {
		return nil
	}

	contents := make(map[string]map[string]string) // by tree: the hashes by relative path
	for _, c := range candidates {
		contents[c.From], contents[c.To] = make(map[string]string), make(map[string]string)
	}
	for d := range fl.docs.View().Scan {
		if !fl.isVisibleFile(d) || d.Source.Size == 0 {
			continue
		}
		for folder, relative := range fl.pathOf(d).Ancestors() {
			if tree := contents[folder]; tree != nil {
				tree[relative] = d.Source.SHA256
			}
		}
	}

	for _, c := range candidates {
		same := 0
		for relative, hash := range contents[c.From] {
			if contents[c.To][relative] == hash {
				same++
			}
		}
		if same > 1 && 2*same > max(len(contents[c.From]), len(contents[c.To])) {
			moves = append(moves, c)
		}
	}
	return moves
}

// twinCandidates returns the trees around each new folder and its restricted namesakes.
func (a arrivals) twinCandidates(fl *follower) []FolderMove {
	namesakes := make(map[string][]string)
	for _, r := range fl.before.folders {
		namesakes[path.Base(r.Folder)] = append(namesakes[path.Base(r.Folder)], r.Folder)
	}

	found := make(map[FolderMove]bool)
	for folder := range a.files {
		restricted := namesakes[path.Base(folder)]
		if len(restricted) == 0 || fl.before.FolderRule(folder) != nil || fl.census().visible[folder] > 0 {
			continue
		}

		for _, from := range restricted {
			for to := folder; path.Base(from) == path.Base(to); {
				from, to = ParentFolder(from), ParentFolder(to)
				if from == to || !IsSubfolder(from) || !IsSubfolder(to) {
					break
				}
				if fl.census().visible[from] > 1 && fl.census().visible[to] > 1 {
					found[FolderMove{From: from, To: to, IsCopy: true, IsChanged: true}] = true
				}
			}
		}
	}

	return slices.SortedFunc(maps.Keys(found), func(x, y FolderMove) int {
		return strings.Compare(x.From+"\x00"+x.To, y.From+"\x00"+y.To)
	})
}
