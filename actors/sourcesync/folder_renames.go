package sourcesync

import (
	"iter"
	"maps"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/internal/domain/kb"
)

// Sources do not report that a folder was renamed or moved, so a run infers it. It compares only paths, because many
// sources have no stable ids, and the files may also have been edited. A wrong guess restricts a new folder.

// maxNamesakes is the number of folders beyond which a path that they all had, such as index.md, identifies none.
const maxNamesakes = 32

// filePath is where an item is.
type filePath struct{ folder, name string }

// ancestors yields each folder above a file, except the connector's top, with the file's path relative to it.
func (f filePath) ancestors() iter.Seq2[string, string] {
	return func(yield func(folder, relative string) bool) {
		for folder := f.folder; isSubfolder(folder); folder = kb.ParentFolder(folder) {
			if !yield(folder, f.folder[len(folder):]+"/"+f.name) {
				return
			}
		}
	}
}

// isSubfolder reports whether a folder is below the top of a connector.
func isSubfolder(folder string) bool {
	id, isTop := kb.ConnectorOfFolder(folder)
	return id != "" && !isTop
}

// renameFinder matches the files that have left their folders with those that have arrived in new ones.
type renameFinder struct {
	rules    []kb.FolderRule
	hasRules map[string]bool // the folders with a rule and those above them, in lower case

	stayed  map[string]int            // files by folder
	left    map[clue][]string         // folders
	matches map[string]map[string]int // files by old and new folder
}

// clue is a file's path relative to a folder. A mere subfolder of a restricted one must also keep its name, because
// such folders come and go, often with files of the same names.
type clue struct{ folderName, relative string }

func newRenameFinder(rules []kb.FolderRule) *renameFinder {
	f := &renameFinder{
		rules:    rules,
		hasRules: make(map[string]bool),
		stayed:   make(map[string]int),
		left:     make(map[clue][]string),
		matches:  make(map[string]map[string]int),
	}
	for _, r := range rules {
		for folder := range (filePath{folder: r.Folder}).ancestors() {
			f.hasRules[strings.ToLower(folder)] = true
		}
	}
	return f
}

// addKnown takes the former path of a file and its present folder, which is empty if the file is gone.
func (f *renameFinder) addKnown(was filePath, now string) {
	for folder, relative := range was.ancestors() {
		if kb.IsInFolder(now, folder) {
			f.stayed[folder]++
			continue
		}

		key := clue{relative: relative}
		if !f.hasRules[strings.ToLower(folder)] {
			key.folderName = path.Base(folder)
		}
		f.left[key] = append(f.left[key], folder)
	}
}

// addArrived takes a file of a new folder. All calls of addKnown come first.
func (f *renameFinder) addArrived(folder, relative string) {
	for _, key := range []clue{{"", relative}, {path.Base(folder), relative}} {
		if len(f.left[key]) > maxNamesakes {
			continue
		}
		for _, old := range f.left[key] {
			if f.matches[old] == nil {
				f.matches[old] = make(map[string]int)
			}
			f.matches[old][folder]++
		}
	}
}

// successors returns the new folders that have most of an old one's files, if those are more than have stayed.
func (f *renameFinder) successors(old string) (folders []string) {
	most := slices.Max(slices.Collect(maps.Values(f.matches[old])))
	for folder, n := range f.matches[old] {
		if n == most && n > f.stayed[old] {
			folders = append(folders, folder)
		}
	}
	slices.Sort(folders)
	return folders
}

// carriedRule is the rule of a folder, and a new folder that needs it.
type carriedRule struct {
	kb.FolderRule
	to string
}

// carriedRules returns the rules above and inside each renamed folder, with their new places.
func (f *renameFinder) carriedRules() (carried []carriedRule) {
	renamed := make(map[string][]string)
	for _, old := range slices.Sorted(maps.Keys(f.matches)) { // parents first
		successors := f.successors(old)
		if followsParent(renamed, old, successors) {
			continue
		}

		renamed[old] = successors
		for _, successor := range successors {
			for _, r := range f.rules {
				if to := movedPlace(r.Folder, old, successor); to != "" && !kb.FolderCovers(r.Folder, to) {
					carried = append(carried, carriedRule{r, to})
				}
			}
		}
	}
	return carried
}

// followsParent reports whether the renaming of a folder above explains where a folder's files are now.
func followsParent(renamed map[string][]string, old string, successors []string) bool {
	for parent := range (filePath{folder: old}).ancestors() {
		for _, to := range renamed[parent] {
			if slices.Contains(successors, to+old[len(parent):]) {
				return true
			}
		}
	}
	return false
}

// movedPlace returns the folder that needs the rule of a restricted one after a renaming, or "".
func movedPlace(restricted, old, successor string) string {
	switch {
	case kb.FolderCovers(restricted, old):
		return successor
	case kb.FolderCovers(old, restricted):
		return successor + restricted[len(old):]
	}
	return ""
}
