package htmldoc

import (
	"cmp"
	"encoding/xml"
	"maps"
	"net/url"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

// ParseEPUB extracts the chapters of a book in reading order.
func ParseEPUB(j *core.Job) (*pipeline.Parsed, error) {
	if err := rejectDRM(j.Zip); err != nil {
		return nil, err
	}
	book, err := epubPackage(j.Zip)
	if err != nil {
		return nil, err
	}
	b := j.NewBuilder()
	warnings, styles := book.warnings, classStyles{}
	for _, part := range slices.Sorted(maps.Keys(book.sheets)) {
		if css, err := j.Zip.Read(part); err == nil { // the text does not need it
			styles.read(string(css))
		}
	}
	for _, part := range book.spine {
		if !j.Zip.Has(part) {
			warnings = append(warnings, "some chapters listed in the book are missing")
			continue
		}
		more, err := addChapter(j, b, part, styles)
		if err != nil {
			return nil, err
		}
		warnings = append(warnings, more...)
	}
	out := b.Done(core.TypeEPUB)
	out.Metadata = book.meta
	out.Title = book.meta["title"]
	out.Language = cmp.Or(core.LanguageTag(book.meta["language"]), out.Language)
	slices.Sort(warnings)
	out.Warnings = slices.Compact(warnings)
	return out, nil
}

// addChapter appends the text of one XHTML file of the book.
func addChapter(j *core.Job, b *core.Builder, part string, styles classStyles) (warnings []string, err error) {
	if err := j.CheckContext(); err != nil {
		return nil, err
	}
	raw, err := j.Zip.Read(part)
	if err != nil {
		return nil, err
	}
	t := core.DecodeText(raw, cmp.Or(j.DeclaredCharset(core.KindXML, raw), j.DeclaredCharset(core.KindHTML, raw)))
	_, err = styledPage(b, t.Text, selection{}, styles)
	return t.Warnings, err
}

// epubBook is the package document of a book.
type epubBook struct {
	spine    []string        // entry names in reading order
	sheets   map[string]bool // entry names of its style sheets
	meta     map[string]string
	warnings []string
}

// epubPackage finds and reads the package document.
func epubPackage(a *core.Archive) (epubBook, error) {
	opf := ""
	err := a.EachElement("META-INF/container.xml", func(_ *core.XMLWalk, e xml.StartElement) error {
		if e.Name.Local == "rootfile" && opf == "" {
			opf = strings.TrimPrefix(core.Attr(e, "full-path"), "/")
		}
		return nil
	})
	if err != nil {
		return epubBook{}, err
	}
	p := opfWalk{
		base:  opf,
		items: map[string]string{},
		book:  epubBook{meta: map[string]string{}, sheets: map[string]bool{}},
	}
	if err := a.EachToken(opf, p.token); err != nil {
		return epubBook{}, err
	}
	for _, id := range p.order {
		if part := p.items[id]; part != "" {
			p.book.spine = append(p.book.spine, part)
		} else if len(p.book.warnings) == 0 {
			p.book.warnings = []string{"pages of the book that are images or other non-text content were skipped"}
		}
	}
	if len(p.book.spine) > a.Job.Limits.Pages {
		return epubBook{}, core.TooManyPages(a.Job.Limits)
	}
	return p.book, nil
}

// opfWalk reads manifest, spine and metadata.
type opfWalk struct {
	base  string
	items map[string]string // id → entry name of the files that can hold text
	order []string          // ids of the spine
	book  epubBook
	key   string
}

func (p *opfWalk) token(_ *core.XMLWalk, tok xml.Token) error {
	switch t := tok.(type) {
	case xml.StartElement:
		p.key = ""
		switch t.Name.Local {
		case "item":
			if mt := core.Attr(t, "media-type"); strings.HasSuffix(mt, "xml") || strings.HasPrefix(mt, "text/") {
				href := core.Attr(t, "href")
				if plain, err := url.PathUnescape(href); err == nil {
					href = plain
				}
				p.items[core.Attr(t, "id")] = core.Resolve(p.base, href)
				if mt == "text/css" {
					p.book.sheets[core.Resolve(p.base, href)] = true
				}
			}
		case "itemref":
			p.order = append(p.order, core.Attr(t, "idref"))
		case "title", "language", "creator", "description", "subject", "publisher", "date":
			p.key = t.Name.Local
		}
	case xml.EndElement:
		p.key = ""
	case xml.CharData:
		key := p.key
		if key == "creator" {
			key = "author"
		}
		if key != "" && p.book.meta[key] == "" {
			core.SetMeta(p.book.meta, key, string(t))
		}
	}
	return nil
}

// rejectDRM returns an error if the book has DRM, which shows as content files in its encryption.xml. Fonts do
// not count, because they are often only obfuscated.
func rejectDRM(a *core.Archive) error {
	const name = "META-INF/encryption.xml"
	if !a.Has(name) {
		return nil
	}
	return a.EachElement(name, func(_ *core.XMLWalk, e xml.StartElement) error {
		if e.Name.Local != "CipherReference" {
			return nil
		}
		uri := strings.ToLower(core.Attr(e, "URI"))
		for _, ext := range []string{".xhtml", ".html", ".htm", ".opf"} {
			if strings.HasSuffix(uri, ext) {
				return core.Failf(core.ReasonEncrypted, "the book is protected by DRM")
			}
		}
		return nil
	})
}
