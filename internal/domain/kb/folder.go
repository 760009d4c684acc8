package kb

import (
	"cmp"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"

	"granary.dev/granary/internal/domain/apierror"
)

// A document's folder follows from its origin, so it is the same for every client, and documents of earlier releases
// have one. Stored rules depend on this definition: changing it could take documents out of restricted folders.
//
//	file:///home/ann/hr/pay.md           /home/ann/hr
//	upload:///hr/pay.md                  hr
//	https://example.com/hr/pay           https://example.com/hr
//	the item HR/pay.md of a connector    connector://drive/HR
//	the member 2027/pay.md of hr/a.zip   hr/2027
//	no origin, and the name hr/pay.md    hr

// RootFolder is the top level of a knowledge base. It contains all other folders.
const RootFolder = "/"

// UploadScheme starts the origin of a file that comes from a browser. Its path follows.
const UploadScheme = "upload:///"

// maxArchiveDepth ends the search for a member's outermost archive, because imported origins may form a cycle.
const maxArchiveDepth = 8

// ParseFolder normalizes the path of a folder in a request. It also accepts the origin of an uploaded or local folder.
func ParseFolder(field, path string) (string, error) {
	if strings.HasPrefix(path, "file:///") || strings.HasPrefix(path, UploadScheme) {
		return FolderOfOrigin(path + "/"), nil
	}

	// A slip must not address the whole knowledge base.
	folder := cleanFolder(path)
	if folder == RootFolder && path != "" && path != RootFolder || strings.HasSuffix(folder, "://") {
		return "", apierror.InvalidField(field, `must be the path of a folder, or "/" for the whole knowledge base`)
	}
	return folder, nil
}

// FolderOfOrigin returns the folder of a document that is neither an item of a connector nor a member of an archive.
func FolderOfOrigin(origin string) string { return directoryOfOrigin(origin).folder() }

// FolderOfItem returns the folder of a connector's item that has this path.
func FolderOfItem(connector, path string) string {
	return directory{connector: connector, path: dirName(path)}.folder()
}

// directory is the part of a document's description that decides its folder. Finding it allocates nothing.
type directory struct {
	connector, archive string // ids; path is relative to them
	path               string
	isEscaped          bool
}

func (d *Document) directory() directory {
	if archive := d.Archive(); archive != "" {
		return directory{archive: archive, path: dirName(d.Origin[len(MemberScheme)+len(archive):])}
	}

	// The origin of an item has its id in the source, and its name has the path.
	if rest, isItem := strings.CutPrefix(d.Origin, ItemScheme); isItem {
		connector, _, _ := strings.Cut(rest, "/")
		return directory{connector: connector, path: dirName(d.Name)}
	}

	switch {
	case d.Origin != "":
		return directoryOfOrigin(d.Origin)
	case d.MediaType == RecordType: // its name is a title
		return directory{}
	}
	return directory{path: dirName(d.Name)}
}

func directoryOfOrigin(origin string) directory {
	switch {
	case strings.HasPrefix(origin, UploadScheme):
		origin = origin[len(UploadScheme):]
	case strings.HasPrefix(origin, "file:///"):
		origin = origin[len("file://"):]
	case isWebAddress(origin):
		origin, _, _ = strings.Cut(origin, "#")
		origin, _, _ = strings.Cut(origin, "?")
	}
	return directory{path: dirName(origin), isEscaped: true}
}

func isWebAddress(path string) bool {
	scheme, _ := cutScheme(path)
	return strings.EqualFold(scheme, "https://") || strings.EqualFold(scheme, "http://")
}

// cutScheme splits a path after "://". The scheme is empty if the path has none.
func cutScheme(path string) (scheme, rest string) {
	if at := strings.IndexByte(path, '/'); at > 1 && strings.HasPrefix(path[at-1:], "://") {
		return path[:at+2], path[at+2:]
	}
	return "", path
}

// dirName returns a path without its last segment, unless that is the host of an address.
func dirName(path string) string {
	if scheme, rest := cutScheme(path); scheme != "" && !strings.Contains(rest, "/") {
		return path
	}
	return path[:max(0, strings.LastIndexAny(path, `/\`))]
}

// folder returns the folder of a directory that is not in an archive.
func (dir directory) folder() string {
	if dir.connector != "" {
		return cleanFolder(ItemScheme + dir.connector + "/" + dir.path)
	}
	if !dir.isEscaped {
		return cleanFolder(dir.path)
	}

	// By segment, so that a stray percent sign in a subfolder does not take it out of its parent.
	segments := strings.Split(dir.path, "/")
	for i, segment := range segments {
		if text, err := url.PathUnescape(segment); err == nil {
			segments[i] = text
		}
	}
	return cleanFolder(strings.Join(segments, "/"))
}

// cleanFolder returns the one spelling of a path. It keeps "..", so that no name leads out of a folder.
func cleanFolder(path string) string {
	printable := strings.Map(func(r rune) rune {
		if r == '\\' { // the separator of Windows
			return '/'
		}
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, path)

	start, rest := cutScheme(norm.NFC.String(printable)) // macOS decomposes accents
	if start == "" && strings.HasPrefix(rest, "/") {
		start = "/"
	}

	segments := slices.DeleteFunc(strings.Split(rest, "/"), func(s string) bool { return s == "" || s == "." })
	if start == "" && len(segments) > 0 && len(segments[0]) == 2 && segments[0][1] == ':' { // as in file:///C:/hr
		start = "/"
	}
	if isWebAddress(start) && len(segments) > 0 {
		segments[0] = strings.ToLower(segments[0])
	}

	// The copy frees the page of packed records that path may be a part of.
	return cmp.Or(strings.Clone(strings.ToLower(start)+strings.Join(segments, "/")), RootFolder)
}

// ParentFolder returns the folder that contains another one, or "" for [RootFolder].
func ParentFolder(folder string) string {
	switch parent := dirName(folder); {
	case folder == RootFolder:
		return ""
	case parent == "" || parent == folder:
		return RootFolder
	default:
		return parent
	}
}

// IsInFolder reports whether a folder is outer itself, or one of its subfolders at any depth.
func IsInFolder(folder, outer string) bool {
	rest, ok := strings.CutPrefix(folder, outer)
	return outer == RootFolder || ok && (rest == "" || rest[0] == '/' && !strings.HasPrefix(rest, "//"))
}

// isInFolderFold is [IsInFolder] in any letter case.
func isInFolderFold(folder, outer string) bool {
	start := folder[:min(len(folder), len(outer))]
	return outer == RootFolder || strings.EqualFold(start, outer) && IsInFolder(folder, start)
}

// FolderCovers reports whether the rule of one folder applies to another: to its subfolders, and to those that may be
// the same. Windows and macOS ignore letter case. And a browser does not tell where an uploaded folder is, so the rules
// of hr and /home/ann/hr cover each other.
func FolderCovers(restricted, folder string) bool {
	switch {
	case isInFolderFold(folder, restricted):
		return true
	case isRelativeFolder(folder):
		return hasTail(restricted, func(tail string) bool { return isInFolderFold(folder, tail) })
	case isRelativeFolder(restricted):
		return hasTail(folder, func(tail string) bool { return isInFolderFold(tail, restricted) })
	}
	return false
}

func isRelativeFolder(folder string) bool {
	scheme, _ := cutScheme(folder)
	return scheme == "" && !strings.HasPrefix(folder, "/")
}

// hasTail reports whether a folder is on a disk, and its path matches without some of its first segments.
func hasTail(folder string, match func(tail string) bool) bool {
	tail, hasMore := strings.CutPrefix(folder, "/")
	for hasMore {
		if match(tail) {
			return true
		}
		_, tail, hasMore = strings.Cut(tail, "/")
	}
	return false
}

// ConnectorOfFolder returns the id of the connector that a folder belongs to, or "". isTop means that the folder
// stands for the whole connector.
func ConnectorOfFolder(folder string) (id string, isTop bool) {
	rest, ok := strings.CutPrefix(folder, ItemScheme)
	if !ok {
		return "", false
	}

	id, _, hasPath := strings.Cut(rest, "/")
	return id, !hasPath
}

// FolderOf returns the folder of a document.
func (ds *Documents) FolderOf(d *Document) string { return folderOf(d.directory(), ds.get) }

// folderOf resolves a directory. A member is in the folder that it would be extracted to.
func folderOf(dir directory, lookUp func(id string) *Document) string {
	var inner string // empty, or starts with a slash
	for depth := 0; dir.archive != ""; depth++ {
		inner = dir.path + inner
		archive := lookUp(dir.archive)
		dir = directory{}
		if archive != nil && depth < maxArchiveDepth {
			dir = archive.directory()
		}
	}

	switch outer := dir.folder(); {
	case inner == "":
		return outer
	case outer == RootFolder:
		return cleanFolder("." + inner)
	default:
		return cleanFolder(outer + inner)
	}
}

// FolderFinder returns [Documents.FolderOf] for many documents of a view, and for one goroutine.
func (v View) FolderFinder() func(*Document) string {
	return byFolder(v, func(folder string) string { return folder })
}

// byFolder returns a function of documents that computes its value once for each directory.
func byFolder[T any](v View, compute func(folder string) T) func(*Document) T {
	known := make(map[directory]T)
	var last directory
	var value T
	return func(d *Document) T {
		dir := d.directory()
		if dir == last && len(known) > 0 { // the files of a folder are usually added together
			return value
		}
		last = dir

		var isKnown bool
		if value, isKnown = known[dir]; !isKnown {
			value = compute(folderOf(dir, v.Get))
			known[dir] = value
		}
		return value
	}
}
