package kb

import (
	"path"
	"strings"
)

// RenameFinder matches the files that have left their folders in a connector's source with those that have arrived in
// new ones. It compares only paths, because a listing has no content, and many sources have no stable ids.
type RenameFinder struct {
	hasRules map[string]bool // the folders with a rule and those above them, in lower case

	stayed  map[string]int    // files by folder
	left    map[clue][]string // folders
	matches folderMatches
}

// clue is a file's path relative to a folder. A mere subfolder of a restricted one must also keep its name, because
// such folders come and go, often with files of the same names.
type clue struct{ folderName, relative string }

// NewRenameFinder returns a finder for the folders of a connector, which have these rules.
func NewRenameFinder(rules []FolderRule) *RenameFinder {
	f := &RenameFinder{
		hasRules: make(map[string]bool),
		stayed:   make(map[string]int),
		left:     make(map[clue][]string),
		matches:  make(folderMatches),
	}
	for _, r := range rules {
		for folder := range (FilePath{Folder: r.Folder}).Ancestors() {
			f.hasRules[strings.ToLower(folder)] = true
		}
	}
	return f
}

// AddKnown takes the former path of a file and its present folder, which is empty if the file is gone.
func (f *RenameFinder) AddKnown(was FilePath, now string) {
	for folder, relative := range was.Ancestors() {
		if IsInFolder(now, folder) {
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

// AddArrived takes a file of a new folder. All calls of AddKnown come first.
func (f *RenameFinder) AddArrived(folder, relative string) {
	for _, key := range []clue{{"", relative}, {path.Base(folder), relative}} {
		if len(f.left[key]) > maxNamesakes {
			continue
		}
		for _, old := range f.left[key] {
			f.matches.add(old, folder)
		}
	}
}

// Moves returns the folders of which more files have arrived in a new one than have stayed.
func (f *RenameFinder) Moves() []FolderMove {
	return f.matches.moves(func(from, to string, files int) (FolderMove, bool) {
		return FolderMove{From: from, To: to, IsWhole: true}, files > f.stayed[from]
	})
}
