package parse

import (
	"encoding/xml"
	"io"
	"path"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

const typeODG = "application/vnd.oasis.opendocument.graphics"

// odfReader reads an OpenDocument text, spreadsheet, presentation or drawing.
type odfReader struct {
	*officeReader
	b         *builder
	dir       string // of an embedded document, within the archive
	nesting   int    // of embedded documents
	mediaType string
	meta      map[string]string
	title     officeTitle
	styles    odfStyles
	lists     odfLists

	notes    *builder // foot- and endnotes and comments, which follow the text, sheet or slide
	margins  *builder // headers and footers
	stress   officeStress
	inside   int                 // how many boxes, notes and margins are open
	formulas int                 // how many were read
	controls map[string]string   // what those of forms show, by id
	masters  map[string]*builder // the text of master slides, by name
	footers  map[string]string   // that slides refer to, by name
}

func (o *officeReader) newODFReader(dir string, nesting int) *odfReader {
	j := o.job
	return &odfReader{
		officeReader: o, dir: dir, nesting: nesting, b: j.newBuilder(), notes: j.newBuilder(), margins: j.newBuilder(),
		meta: map[string]string{}, masters: map[string]*builder{}, footers: map[string]string{}, controls: map[string]string{},
		styles: odfStyles{byName: map[string]odfStyle{}, lists: map[string]*odfListStyle{}},
		lists:  odfLists{byID: map[string]*listCounter{}, byStyle: map[string]*listCounter{}},
	}
}

func (j *job) parseODF() (*pipeline.Parsed, error) {
	if j.zip.odfEncrypted() {
		return nil, passwordNeeded()
	}
	r := j.newOfficeReader().newODFReader("", 0)
	if err := r.parts(); err != nil {
		return nil, err
	}
	return r.result()
}

// parseFlatODF reads an OpenDocument file that is one XML text, whose root is office:document.
func (j *job) parseFlatODF(t decoded) (*pipeline.Parsed, error) {
	r := j.newOfficeReader().newODFReader("", 0)
	r.warnings = t.warnings
	w := j.newXMLWalk(strings.NewReader(t.text))
	w.dec.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil } // decoded already
	if err := w.children(func(e xml.StartElement) error { return r.document(w, e) }); err != nil {
		return nil, err
	}
	out, err := r.result()
	if err == nil {
		out.Charset = t.charset
	}
	return out, err
}

// odfEncrypted looks at the manifest, which is never encrypted itself.
func (a *archive) odfEncrypted() bool {
	manifest, err := a.partTree("META-INF/manifest.xml")
	return err == nil && len(manifest.all("encryption-data")) > 0
}

func (r *odfReader) parts() error {
	a := r.job.zip
	for _, side := range [][2]string{{"meta.xml", "document metadata"}, {"styles.xml", "style information for headings, lists and margins"}} {
		if name := path.Join(r.dir, side[0]); a.has(name) {
			if err := r.excuse(side[1], a.walkPart(name, r.document)); err != nil {
				return err
			}
		}
	}
	return a.walkPart(path.Join(r.dir, "content.xml"), r.document)
}

func (r *odfReader) result() (*pipeline.Parsed, error) {
	if r.mediaType == "" {
		return nil, failf(ReasonUnsupported, "this OpenDocument file is not a text document, spreadsheet, presentation or drawing; export it as one of these")
	}
	out := r.b.done(r.mediaType)
	out.Metadata, out.Warnings = r.meta, r.warnings
	out.Title = firstOf(r.meta["title"], r.title.styled, r.title.heading)
	return out, nil
}

// document reads the root of a part or of a flat file: they have the same children.
func (r *odfReader) document(w *xmlWalk, root xml.StartElement) error {
	if root.Name.Local == "math" {
		n, err := w.tree(root)
		if r.mediaType, r.formulas = typeODT, 1; err != nil {
			return err
		}
		return r.b.paragraph(collapse(mathMLText(n)))
	}
	return w.children(func(e xml.StartElement) error {
		switch e.Name.Local {
		case "meta":
			return r.readMeta(w, e)
		case "styles", "automatic-styles":
			return r.styles.read(w)
		case "master-styles":
			return w.children(func(e xml.StartElement) error { return r.masterPage(w, attr(e, "name")) })
		case "body":
			if class := attr(root, "class"); class != "" { // OpenOffice.org 1 has no element for the kind
				return r.body(w, class)
			}
			return w.children(func(e xml.StartElement) error { return r.body(w, e.Name.Local) })
		}
		return nil
	})
}

func (r *odfReader) readMeta(w *xmlWalk, e xml.StartElement) error {
	n, err := w.tree(e)
	for key, name := range map[string]string{
		"title": "title", "subject": "subject", "description": "description", "language": "language",
		"created": "creation-date", "modified": "date",
	} {
		setMeta(r.meta, key, n.at(name).content())
	}
	setMeta(r.meta, "author", firstOf(n.at("initial-creator").content(), n.at("creator").content()))
	setMeta(r.meta, "keywords", mathJoin(n.all("keyword"), (*xmlNode).content, ", "))
	return err
}

// masterPage keeps the headers and footers of a text, and what slides show of their master.
func (r *odfReader) masterPage(w *xmlWalk, name string) error {
	backdrop := r.job.newBuilder()
	err := w.children(func(e xml.StartElement) error {
		switch kind, _, _ := strings.Cut(e.Name.Local, "-"); {
		case attr(e, "display") == "false":
		case kind == "header" || kind == "footer":
			return r.aside(w, r.margins)
		case (kind == "frame" || kind == "custom" || kind == "g") && (attr(e, "class") == "" || attr(e, "class") == "footer"):
			return r.aside(w, backdrop)
		}
		return nil
	})
	if len(backdrop.blocks) > 0 {
		r.masters[name] = backdrop
	}
	return err
}

func (r *odfReader) body(w *xmlWalk, kind string) error {
	switch kind {
	case "text", "text-global":
		r.mediaType = typeODT
		if err := r.blocks(w, r.b, odfPlace{}); err != nil {
			return err
		}
		if err := r.addNotes(); err != nil {
			return err
		}
		return r.margin(r.b, r.margins)
	case "spreadsheet":
		r.mediaType = typeODS
		return r.sheets(w)
	case "presentation":
		r.mediaType = typeODP
		return r.pages(w)
	case "drawing", "graphics":
		r.mediaType = typeODG
		return r.pages(w)
	case "chart":
		r.mediaType = typeODG
		return r.blocks(w, r.b, odfPlace{})
	}
	return nil
}

func (r *odfReader) addNotes() error {
	notes := r.notes.gathered()
	r.notes = r.job.newBuilder()
	return r.b.includeAside(notes)
}

// pages reads the slides of a presentation or the pages of a drawing.
func (r *odfReader) pages(w *xmlWalk) error {
	return w.children(func(e xml.StartElement) (err error) {
		switch e.Name.Local {
		case "footer-decl", "header-decl":
			r.footers[attr(e, "name")], err = w.innerText()
		case "page":
			err = r.page(w, e)
		}
		return err
	})
}

// page adds the title of a slide first, wherever it lies among the shapes.
func (r *odfReader) page(w *xmlWalk, page xml.StartElement) error {
	if err := r.b.nextPage(); err != nil {
		return err
	}
	rest := r.job.newBuilder()
	err := w.children(func(e xml.StartElement) error {
		class := attr(e, "class")
		if class != "title" && class != "subtitle" {
			return r.block(w, e, rest, odfPlace{})
		}
		words := r.job.newBuilder()
		if err := r.aside(w, words); err != nil {
			return err
		}
		if class == "subtitle" {
			return rest.heading(2, words.text.String())
		}
		r.title.offer(officeParagraph{text: words.text.String(), level: 1})
		return r.b.heading(1, words.text.String())
	})
	if err != nil {
		return err
	}
	if err := r.pageMargins(page, rest); err != nil {
		return err
	}
	if err := r.b.include(rest.gathered(), 0); err != nil {
		return err
	}
	return r.addNotes()
}

// pageMargins adds what repeats on many slides to the first of them.
func (r *odfReader) pageMargins(page xml.StartElement, b *builder) error {
	name := attr(page, "master-page-name")
	texts := orDefault(r.masters[name], r.job.newBuilder())
	delete(r.masters, name)
	for _, use := range []string{"use-header-name", "use-footer-name"} {
		if err := texts.paragraph(r.footers[attr(page, use)]); err != nil {
			return err
		}
		delete(r.footers, attr(page, use))
	}
	return r.margin(b, texts)
}

// embedded adds a chart, formula or other file. It lies in the archive as a directory or as an
// entry, and in a flat file in the element itself.
func (r *odfReader) embedded(w *xmlWalk, e xml.StartElement, b *builder) error {
	const what = "an embedded object"
	inner := r.newODFReader(path.Join(r.dir, strings.TrimPrefix(attr(e, "href"), "#")), r.nesting+1)
	var err error
	switch a := r.job.zip; {
	case r.nesting >= maxInside:
		r.warn(what + " was skipped: it is nested too deeply")
	case attr(e, "href") == "":
		if err := w.children(func(e xml.StartElement) error { return inner.document(w, e) }); err != nil {
			return err
		}
		if inner.mediaType == "" {
			r.warn(what + " was skipped: its type is not supported")
		}
	case a == nil:
		r.warn(what + " was skipped: it is not embedded in the file")
	case !a.has(path.Join(inner.dir, "content.xml")):
		return r.object(b, inner.dir, "")
	case r.first(inner.dir):
		err = inner.parts()
	}
	if err != nil {
		return r.excuse(what, err)
	}
	r.formulas += inner.formulas
	return b.includeAside(inner.b.gathered())
}
