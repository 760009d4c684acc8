package kb

import (
	"iter"
	"maps"
	"slices"
)

// No source reports that a folder was renamed, moved or copied, so that is inferred from its files. A wrong guess
// restricts a new folder, and never opens one.

// maxNamesakes is the number of folders beyond which a file that they all have, such as index.md, identifies none.
const maxNamesakes = 32

// FolderMove says that the files of one folder arrive in another.
type FolderMove struct {
	From, To string
	// IsWhole means that To is the folder itself under another path, and has not just got some of its files.
	IsWhole bool
	// IsCopy means that the files may also stay where they are.
	IsCopy bool
	// IsLarge means that only a part of the files may have been announced so far.
	IsLarge bool
	// IsChanged means that To has too many edited or new files to be more than the place of From's subfolders.
	IsChanged bool
	// IsUnrelated means that the two folders have no file in common, and only the trees around them match.
	IsUnrelated bool
}

// FilePath is where a file is.
type FilePath struct{ Folder, Name string }

// Ancestors yields each folder above a file, with the file's path relative to it. It leaves out the top of the
// knowledge base and that of a connector, which do not move.
func (f FilePath) Ancestors() iter.Seq2[string, string] {
	return func(yield func(folder, relative string) bool) {
		for folder := f.Folder; IsSubfolder(folder); folder = ParentFolder(folder) {
			if !yield(folder, f.Folder[len(folder):]+"/"+f.Name) {
				return
			}
		}
	}
}

// IsSubfolder reports whether a folder is below the top of the knowledge base, or of its connector.
func IsSubfolder(folder string) bool {
	_, isTop := ConnectorOfFolder(folder)
	return folder != "" && folder != RootFolder && !isTop
}

// folderMatches counts the files that are in the same place of an old and a new folder.
type folderMatches map[string]map[string]int

func (m folderMatches) add(from, to string) {
	if m[from] == nil {
		m[from] = make(map[string]int)
	}
	m[from][to]++
}

// moves returns the moves that judge accepts, parents first. Only the new folders that have the most files of an old
// one are judged.
func (m folderMatches) moves(judge func(from, to string, files int) (FolderMove, bool)) (moves []FolderMove) {
	successors := make(map[string][]string)
	for _, from := range slices.Sorted(maps.Keys(m)) {
		most := slices.Max(slices.Collect(maps.Values(m[from])))

		var accepted []FolderMove
		for _, to := range slices.Sorted(maps.Keys(m[from])) {
			if m[from][to] < most {
				continue
			}
			if move, ok := judge(from, to, most); ok {
				accepted = append(accepted, move)
			}
		}

		// Two subfolders with the same file names match each other too. Their parent's move tells which is which.
		isExplained := func(move FolderMove) bool { return followsParent(successors, move) }
		if slices.ContainsFunc(accepted, isExplained) {
			accepted = slices.DeleteFunc(accepted, func(move FolderMove) bool { return !isExplained(move) })
		}
		for _, move := range accepted {
			successors[from] = append(successors[from], move.To)
		}
		moves = append(moves, accepted...)
	}
	return moves
}

// followsParent reports whether the move of a folder above explains a move.
func followsParent(successors map[string][]string, move FolderMove) bool {
	for parent := range (FilePath{Folder: move.From}).Ancestors() {
		for _, to := range successors[parent] {
			if move.To == to+move.From[len(parent):] {
				return true
			}
		}
	}
	return false
}
