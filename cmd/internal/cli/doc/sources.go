package doc

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/client/sources"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/slackexport"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// source is one file, URL or standard input to add as a document.
type source struct {
	name string // display name: a path with slashes, or a URL
	id   string // document id, or "" to let the server assign one
	from string // origin of the document, or "" to let the server set it
	file string // path of a file
	url  string
	data []byte // buffered standard input
	err  error  // why it cannot be added

	typedFile  string            // file, before symbolic links to directories were resolved
	slackUsers slackexport.Users // for a file of messages in an extracted Slack export

	named bool   // the name was set with --name, not derived from a path
	hash  string // SHA-256 of the content, set only if it may match a document
}

// sourceSet is the result of expanding the SOURCE arguments.
type sourceSet struct {
	list           []source
	roots          []sourceRoot // folders that files are read from
	hidden         int          // number of skipped hidden and system files
	unsupported    skippedTypes // links, devices and unsupported file types
	withImages     bool         // add the images in folders
	images         skippedTypes
	withRecordings bool // add the audio and video files in folders
	recordings     skippedTypes
	seen           map[string]bool
	slack          slackExports
	origin         string // --origin, which replaces the path as the origin
	missingIsEmpty bool   // treat a missing folder as an empty one
}

// expand turns arguments into sources: files, folders, globs, URLs and "-".
// An argument that cannot be read becomes a source with an error, so that it
// does not stop the others.
func (set *sourceSet) expand(args []string, stdin func() ([]byte, error), recursive bool) {
	set.seen, set.slack = map[string]bool{}, slackExports{}
	for _, arg := range args {
		switch {
		case arg == "-":
			data, err := stdin()
			set.list = append(set.list, source{name: "stdin", from: set.origin, data: data, err: err})
		case strings.HasPrefix(arg, "http://"), strings.HasPrefix(arg, "https://"):
			set.addURL(arg)
		default:
			set.addPath(arg, recursive)
		}
	}
}

// add appends a source, unless it is already in the set.
func (set *sourceSet) add(s source) {
	if key := cmp.Or(s.from, s.url); !set.seen[key] {
		set.seen[key] = true
		set.list = append(set.list, s)
	}
}

// setIDAndName applies --id and --name. An explicit id identifies the document on its own, so the origin is cleared.
func (src *source) setIDAndName(id, name string) {
	if id != "" {
		src.id, src.from = id, ""
	}
	if name != "" {
		src.name, src.named = name, true
	}
}

func (set *sourceSet) addURL(raw string) {
	u, err := url.Parse(raw)
	if err != nil || u.Host == "" {
		set.list = append(set.list, source{name: raw, err: fmt.Errorf("not a valid URL")})
		return
	}
	name := u.Redacted() // a password stays out of names and ids
	set.add(source{name: name, id: sources.ID(name), url: raw})
}

// addPath adds a file, a folder or, if there is no such file, what a glob matches.
func (set *sourceSet) addPath(arg string, recursive bool) {
	info, err := os.Stat(arg)
	if err != nil && strings.ContainsAny(arg, "*?[") {
		set.addGlob(arg, recursive)
		return
	}

	switch {
	case errors.Is(err, fs.ErrNotExist) && set.missingIsEmpty:
		set.addRoot(arg, true)
	case err != nil:
		set.list = append(set.list, source{name: filepath.ToSlash(arg), err: err})
	case info.IsDir():
		set.addFolder(arg, recursive)
	default:
		// A file that is named explicitly is added even if it is hidden or of an unsupported type.
		p := set.addRoot(filepath.Dir(arg), false)
		set.addFile(p, filepath.Base(arg), sources.DisplayPath(arg))
	}
}

// addRoot registers dir as a root. whole is false if only single files in it are added.
func (set *sourceSet) addRoot(dir string, whole bool) sourceRoot {
	p := newSourceRoot(dir, set.origin)
	p.whole, p.typed = whole, dir
	for i, existing := range set.roots {
		if existing.base == p.base {
			set.roots[i].whole = existing.whole || whole
			return p
		}
	}
	set.roots = append(set.roots, p)
	return p
}

func (set *sourceSet) addGlob(pattern string, recursive bool) {
	matches, err := filepath.Glob(pattern)
	if err == nil && len(matches) == 0 {
		err = fmt.Errorf("no files match the pattern")
	}
	if err != nil {
		set.list = append(set.list, source{name: filepath.ToSlash(pattern), err: err})
		return
	}

	for _, match := range matches {
		// As in a shell, * does not match a leading dot.
		if isHidden(filepath.Base(match)) && !isHidden(filepath.Base(pattern)) ||
			sources.IsSystem(filepath.Base(match)) {
			set.hidden++
			continue
		}
		set.addPath(match, recursive)
	}
}

// addFolder adds the files in a folder. It skips symbolic links, which in an untrusted folder could point to any
// file.
func (set *sourceSet) addFolder(root string, recursive bool) {
	p := set.addRoot(root, true)
	root = p.dir
	// The callback never fails: an unreadable entry becomes a source with an error.
	_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		rel, relErr := filepath.Rel(root, path)
		if relErr != nil {
			rel = path
		}
		name := filepath.ToSlash(rel)
		if err != nil {
			set.list = append(set.list, source{name: name, err: err})
			return nil
		}
		if path == root {
			return nil
		}
		if entry.IsDir() {
			if !recursive || isHidden(entry.Name()) || entry.Name() == "node_modules" ||
				sources.IsSystem(entry.Name()) {
				return fs.SkipDir
			}
			return nil
		}
		switch isImage, isRecording := sources.IsImage(name), sources.IsRecording(name); {
		case isHidden(entry.Name()), sources.IsSystem(entry.Name()):
			set.hidden++
		case !entry.Type().IsRegular():
			set.unsupported.add("link or device")
		case sources.Unsupported(name) && !isImage && !isRecording:
			set.unsupported.add(filepath.Ext(name))
		case isImage && !set.withImages:
			set.images.add(filepath.Ext(name))
		case isRecording && !set.withRecordings:
			set.recordings.add(filepath.Ext(name))
		default:
			set.addFile(p, rel, name)
		}
		return nil
	})
}

func (set *sourceSet) addFile(p sourceRoot, rel, name string) {
	file := filepath.Join(p.dir, rel)
	set.add(source{
		name:       sources.Normalize(name),
		id:         sources.ID(name),
		from:       p.origin(rel),
		file:       file,
		typedFile:  filepath.Join(p.typed, rel),
		slackUsers: set.slack.usersFor(file),
	})
}

func isHidden(name string) bool { return strings.HasPrefix(name, ".") }

// spec returns the source's own copy of template, with a new request id.
func (src source) spec(template *granaryv1.DocumentSpec) *granaryv1.DocumentSpec {
	spec := proto.CloneOf(template)
	spec.DocumentId = src.id
	spec.DisplayName = tail(src.name, maxDisplayName)
	spec.Origin = src.from
	spec.RequestId = cmdutil.RequestID()
	return spec
}

// sum returns the SHA-256 of the source's content, in hex.
func (src source) sum() (string, error) {
	// No document can match a file above the limit, and reading it would delay its refusal by seconds.
	if size, err := src.size(); err == nil && size > maxUpload {
		return "", tooLarge(size)
	}

	body, err := src.open()
	if err != nil {
		return "", err
	}
	defer func() { _ = body.Close() }()
	h := sha256.New()
	if _, err := io.Copy(h, body); err != nil {
		return "", err
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

// read returns the content of a source that is small enough to send inline.
func (src source) read() ([]byte, error) {
	body, err := src.open()
	if err != nil {
		return nil, err
	}
	defer func() { _ = body.Close() }() // read-only
	data, err := io.ReadAll(io.LimitReader(body, maxInlineBytes+1))
	if err == nil && len(data) > maxInlineBytes {
		err = errors.New("the file grew while it was being read; run the command again")
	}
	return data, err
}

// check reports why the source cannot be uploaded, as far as that is known without a server.
func (src source) check() error {
	if src.err != nil {
		return src.err
	}
	size, err := src.size()
	if err != nil {
		return err
	}
	if size > maxUpload {
		return tooLarge(size)
	}
	body, err := src.open()
	if err != nil {
		return err
	}
	return body.Close()
}

func (src source) open() (io.ReadCloser, error) {
	if src.file == "" {
		return io.NopCloser(bytes.NewReader(src.data)), nil
	}
	if src.slackUsers != nil {
		return src.openSlackDay()
	}
	return os.Open(src.file)
}

func (src source) size() (int64, error) {
	if src.file == "" {
		return int64(len(src.data)), nil
	}
	if src.slackUsers != nil {
		body, err := src.openSlackDay()
		if err != nil {
			return 0, err
		}
		defer func() { _ = body.Close() }()
		return io.Copy(io.Discard, body)
	}
	info, err := os.Stat(src.file)
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}
