package unpack

import (
	"archive/zip"
	"bytes"
	"io"
	"net/url"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/internal/picturelink"
)

const (
	// maxPictureBytes and maxAttachedBytes bound one picture, and all those of a page. In Base64 and with the
	// page, they stay below the size of a source that a parser reads whole.
	maxPictureBytes  = 16 << 20
	maxAttachedBytes = 32 << 20
	// maxPicturePages is the number of pages above which a picture is a logo or an icon of the site.
	maxPicturePages = 4
	// maxPictureLinks bounds the memory for the links of one archive.
	maxPictureLinks = 100_000
	// maxTargetBytes is the length of the longest link to a picture, which may be percent-encoded.
	maxTargetBytes = 3 * maxPathBytes
)

var (
	pageExtensions    = []string{".html", ".htm", ".xhtml", ".md", ".markdown", ".mdown", ".mkd", ".mdx"}
	pictureExtensions = []string{".png", ".jpg", ".jpeg", ".gif", ".webp", ".bmp", ".tif", ".tiff"}
)

func hasExtension(name string, extensions []string) bool {
	return slices.Contains(extensions, strings.ToLower(path.Ext(name)))
}

// pagePicture is a picture of a ZIP archive that one of its pages shows.
type pagePicture struct {
	target string // as the page has it
	file   *zip.File
}

// zipPictures says which pictures are attached to which HTML and Markdown files of a ZIP archive.
type zipPictures struct {
	byPage   map[*zip.File][]pagePicture
	attached map[*zip.File]bool
}

// pictureIndex finds the picture files of an archive.
type pictureIndex struct {
	byPath map[string]*zip.File
	byName map[string]*zip.File // nil if several files have the name
}

func (x pictureIndex) add(name string, f *zip.File) {
	x.byPath[name] = f

	base := path.Base(name)
	if _, isTaken := x.byName[base]; isTaken {
		f = nil
	}
	x.byName[base] = f
}

// find returns the picture that a link of a page refers to, or nil.
func (x pictureIndex) find(page string, link picturelink.Link) *zip.File {
	f := x.byPath[resolve(page, link.Target)]
	if f == nil && link.IsWiki {
		return x.byName[path.Base(link.Target)]
	}
	return f
}

// findPictures reads the pages of a ZIP archive for links to its pictures. It skips what it cannot read, because
// the walk reports that.
func (w *walker) findPictures(files []*zip.File, nameOf func(*zip.File) string) zipPictures {
	pictures := pictureIndex{byPath: map[string]*zip.File{}, byName: map[string]*zip.File{}}
	for _, f := range files {
		if name := nameOf(f); hasExtension(name, pictureExtensions) && isReadable(f, maxPictureBytes) {
			pictures.add(name, f)
		}
	}
	if len(pictures.byPath) == 0 {
		return zipPictures{}
	}

	found := zipPictures{byPage: map[*zip.File][]pagePicture{}, attached: map[*zip.File]bool{}}
	pagesOf, links := map[*zip.File]int{}, 0
	for _, f := range files {
		name := nameOf(f)
		isPage := hasExtension(name, pageExtensions) && !slices.ContainsFunc(strings.Split(name, "/"), isHidden)
		if !isPage || !isReadable(f, picturelink.MaxPageBytes) || links > maxPictureLinks || !w.chargePictures(f) {
			continue
		}

		found.byPage[f] = picturesOfPage(f, name, pictures)
		for _, p := range found.byPage[f] {
			pagesOf[p.file]++
			links++
		}
	}

	// In the archive's order, so that every walk attaches the same pictures when the budget runs out.
	for _, f := range files {
		var kept []pagePicture
		var size uint64
		for _, p := range found.byPage[f] {
			fits := size+p.file.UncompressedSize64 <= maxAttachedBytes
			if fits && pagesOf[p.file] <= maxPicturePages && w.chargePictures(p.file) {
				kept = append(kept, p)
				size += p.file.UncompressedSize64
				found.attached[p.file] = true
			}
		}
		found.byPage[f] = kept
	}
	return found
}

func isReadable(f *zip.File, maxBytes uint64) bool {
	isEncrypted := f.Flags&1 != 0
	hasKnownMethod := f.Method == zip.Store || f.Method == zip.Deflate
	return f.Mode().IsRegular() && !isEncrypted && hasKnownMethod && f.UncompressedSize64 <= maxBytes
}

// chargePictures reports whether a file may be read for the sake of pictures. That has a budget of its own, so
// that pictures never cause an archive to be rejected.
func (w *walker) chargePictures(f *zip.File) bool {
	size := int64(f.UncompressedSize64)
	if w.ctx.Err() != nil || size > w.maxBytes-w.pictureBytes {
		return false
	}
	w.pictureBytes += size
	return true
}

func readFile(f *zip.File) ([]byte, error) {
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer func() { _ = r.Close() }()
	return io.ReadAll(r) // fails if the entry is longer than it declares
}

// picturesOfPage returns the pictures that a page links to, each target once.
func picturesOfPage(page *zip.File, name string, pictures pictureIndex) (out []pagePicture) {
	text, err := readFile(page)
	if err != nil {
		return nil
	}

	seen := map[string]bool{}
	for _, link := range picturelink.Find(string(text)) {
		if len(link.Target) > maxTargetBytes || seen[link.Target] {
			continue
		}
		seen[link.Target] = true

		if f := pictures.find(name, link); f != nil {
			out = append(out, pagePicture{target: strings.Clone(link.Target), file: f})
		}
	}
	return out
}

// resolve returns the path in the archive that a link of a page refers to, or "" if it has a scheme or host.
func resolve(page, target string) string {
	u, err := url.Parse(strings.ReplaceAll(target, `\`, "/"))
	switch {
	case err != nil:
		u = &url.URL{Path: target} // a percent sign that is not an escape
	case u.Scheme != "" || u.Host != "":
		return ""
	}

	if strings.HasPrefix(u.Path, "/") {
		return cleanPath(u.Path)
	}
	return cleanPath(path.Join(path.Dir(page), u.Path))
}

// opener returns the function that opens a file of the archive, followed by its pictures if it has any.
func (z zipPictures) opener(f *zip.File) func() (io.ReadCloser, error) {
	pictures := z.byPage[f]
	if len(pictures) == 0 {
		return f.Open
	}

	return func() (io.ReadCloser, error) {
		page, err := f.Open()
		if err != nil {
			return nil, err
		}
		whole := io.MultiReader(
			page,
			strings.NewReader(picturelink.AttachmentsStart),
			&attachmentReader{left: pictures},
			strings.NewReader(picturelink.AttachmentsEnd),
		)
		return struct {
			io.Reader
			io.Closer
		}{whole, page}, nil
	}
}

// attachmentReader encodes the pictures of a page, and holds one at a time in memory.
type attachmentReader struct {
	left    []pagePicture
	current bytes.Reader
}

// Read implements io.Reader. A damaged picture is left out, so that the page can still be added.
func (r *attachmentReader) Read(p []byte) (int, error) {
	for r.current.Len() == 0 && len(r.left) > 0 {
		next := r.left[0]
		r.left = r.left[1:]
		if data, err := readFile(next.file); err == nil {
			r.current.Reset(picturelink.Attachment(next.target, data))
		}
	}
	return r.current.Read(p)
}
