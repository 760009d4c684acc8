package office

import (
	"cmp"
	"encoding/xml"
	"io"
	"path"
	"strings"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/pipeline/parse/core"
)

const typeODG = "application/vnd.oasis.opendocument.graphics"

// odfReader reads an OpenDocument text, spreadsheet, presentation or drawing.
type odfReader struct {
	*officeReader
	b         *core.Builder
	dir       string // directory of an embedded document within the archive
	nesting   int    // embedding depth
	mediaType string
	meta      map[string]string
	title     officeTitle
	styles    odfStyles
	lists     odfLists

	notes    *core.Builder // footnotes, endnotes and comments, which follow the text, sheet or slide
	margins  *core.Builder // headers and footers
	emphasis boldCount
	inside   int                      // number of open text boxes, notes, headers and footers
	formulas int                      // number of formulas read
	controls map[string]string        // displayed values of form controls, by id
	masters  map[string]*core.Builder // the text of master slides, by name
	footers  map[string]string        // header and footer declarations, by name
}

func (o *officeReader) newODFReader(dir string, nesting int) *odfReader {
	j := o.job
	return &odfReader{
		officeReader: o,
		dir:          dir,
		nesting:      nesting,
		b:            j.NewBuilder(),
		notes:        j.NewBuilder(),
		margins:      j.NewBuilder(),
		meta:         map[string]string{},
		masters:      map[string]*core.Builder{},
		footers:      map[string]string{},
		controls:     map[string]string{},
		styles:       odfStyles{byName: map[string]odfStyle{}, lists: map[string]*odfListStyle{}},
		lists:        odfLists{byID: map[string]*core.ListCounter{}, byStyle: map[string]*core.ListCounter{}},
	}
}

// ParseODF reads an OpenDocument file.
func ParseODF(j *core.Job) (*pipeline.Parsed, error) {
	if odfEncrypted(j.Zip) {
		return nil, core.PasswordNeeded()
	}
	r := newOfficeReader(j).newODFReader("", 0)
	if err := r.parts(); err != nil {
		return nil, err
	}
	return r.result()
}

// ParseFlatODF reads a flat OpenDocument file: one XML document with the root office:document.
func ParseFlatODF(j *core.Job, t core.Decoded) (*pipeline.Parsed, error) {
	r := newOfficeReader(j).newODFReader("", 0)
	r.warnings = t.Warnings
	w := j.NewXMLWalk(strings.NewReader(t.Text))
	w.Dec.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil } // decoded already
	if err := w.Children(func(e xml.StartElement) error { return r.document(w, e) }); err != nil {
		return nil, err
	}
	out, err := r.result()
	if err == nil {
		out.Charset = t.Charset
	}
	return out, err
}

// odfEncrypted reports whether the manifest, which is never encrypted itself, lists an encrypted entry.
func odfEncrypted(a *core.Archive) bool {
	manifest, err := a.PartTree("META-INF/manifest.xml")
	return err == nil && len(manifest.All("encryption-data")) > 0
}

func (r *odfReader) parts() error {
	a := r.job.Zip
	for _, side := range [][2]string{{"meta.xml", "document metadata"}, {"styles.xml", "style information for headings, lists and margins"}} {
		if name := path.Join(r.dir, side[0]); a.Has(name) {
			if err := r.skipOnError(side[1], a.WalkPart(name, r.document)); err != nil {
				return err
			}
		}
	}
	return a.WalkPart(path.Join(r.dir, "content.xml"), r.document)
}

func (r *odfReader) result() (*pipeline.Parsed, error) {
	if r.mediaType == "" {
		return nil, core.Failf(
			core.ReasonUnsupported,
			"this OpenDocument file is not a text document, spreadsheet, presentation or drawing; export it as one of these",
		)
	}

	r.warnOfHiddenSlides()
	out := r.b.Done(r.mediaType)
	out.Metadata, out.Warnings = r.meta, r.warnings
	out.Title = cmp.Or(r.meta["title"], r.title.styled, r.title.heading)
	return out, nil
}

// document reads the root of a part or of a flat file: they have the same children.
func (r *odfReader) document(w *core.XMLWalk, root xml.StartElement) error {
	if root.Name.Local == "math" {
		n, err := w.Tree(root)
		if r.mediaType, r.formulas = core.TypeODT, 1; err != nil {
			return err
		}
		return r.b.Paragraph(core.Collapse(mathMLText(n)))
	}
	return w.Children(func(e xml.StartElement) error {
		switch e.Name.Local {
		case "meta":
			return r.readMeta(w, e)
		case "styles", "automatic-styles":
			return r.styles.read(w)
		case "master-styles":
			return w.Children(func(e xml.StartElement) error { return r.masterPage(w, core.Attr(e, "name")) })
		case "body":
			if class := core.Attr(root, "class"); class != "" { // OpenOffice.org 1 has no element for the kind
				return r.body(w, class)
			}
			return w.Children(func(e xml.StartElement) error { return r.body(w, e.Name.Local) })
		}
		return nil
	})
}

func (r *odfReader) readMeta(w *core.XMLWalk, e xml.StartElement) error {
	n, err := w.Tree(e)
	for key, name := range map[string]string{
		"title": "title", "subject": "subject", "description": "description", "language": "language",
		"created": "creation-date", "modified": "date",
	} {
		core.SetMeta(r.meta, key, n.At(name).Content())
	}
	core.SetMeta(r.meta, "author", cmp.Or(n.At("initial-creator").Content(), n.At("creator").Content()))
	core.SetMeta(r.meta, "keywords", mathJoin(n.All("keyword"), (*core.XMLNode).Content, ", "))
	return err
}

// masterPage stores the headers and footers of a text document, or the text that slides inherit from their
// master.
func (r *odfReader) masterPage(w *core.XMLWalk, name string) error {
	backdrop := r.job.NewBuilder()
	err := w.Children(func(e xml.StartElement) error {
		switch kind, _, _ := strings.Cut(e.Name.Local, "-"); {
		case core.Attr(e, "display") == "false":
		case kind == "header" || kind == "footer":
			return r.aside(w, r.margins)
		case (kind == "frame" || kind == "custom" || kind == "g") && (core.Attr(e, "class") == "" || core.Attr(e, "class") == "footer"):
			return r.aside(w, backdrop)
		}
		return nil
	})
	if len(backdrop.Blocks) > 0 {
		r.masters[name] = backdrop
	}
	return err
}

func (r *odfReader) body(w *core.XMLWalk, kind string) error {
	switch kind {
	case "text", "text-global":
		r.mediaType = core.TypeODT
		if err := r.blocks(w, r.b, odfListPosition{}); err != nil {
			return err
		}
		if err := r.addNotes(); err != nil {
			return err
		}
		return r.addMargin(r.b, r.margins)
	case "spreadsheet":
		r.mediaType = core.TypeODS
		return r.sheets(w)
	case "presentation":
		r.mediaType = core.TypeODP
		return r.pages(w)
	case "drawing", "graphics":
		r.mediaType = typeODG
		return r.pages(w)
	case "chart":
		r.mediaType = typeODG
		return r.blocks(w, r.b, odfListPosition{})
	}
	return nil
}

func (r *odfReader) addNotes() error {
	notes := contentOf(r.notes)
	r.notes = r.job.NewBuilder()
	return includeWithoutHeadings(r.b, notes)
}

// pages reads the slides of a presentation or the pages of a drawing.
func (r *odfReader) pages(w *core.XMLWalk) error {
	return w.Children(func(e xml.StartElement) (err error) {
		switch e.Name.Local {
		case "footer-decl", "header-decl":
			r.footers[core.Attr(e, "name")], err = w.InnerText()
		case "page":
			err = r.page(w, e)
		}
		return err
	})
}

// page adds a slide. Its title comes first, wherever it is among the shapes.
func (r *odfReader) page(w *core.XMLWalk, page xml.StartElement) error {
	if err := r.b.NextPage(); err != nil {
		return err
	}
	if r.styles.resolve("drawing-page", core.Attr(page, "style-name")).visibility == "hidden" {
		r.hiddenSlides = append(r.hiddenSlides, r.b.Page)
	}

	rest := r.job.NewBuilder()
	if _, err := r.shapes(w, rest); err != nil {
		return err
	}
	if err := r.pageMargins(page, rest); err != nil {
		return err
	}
	if err := r.b.Include(contentOf(rest), 0); err != nil {
		return err
	}
	return r.addNotes()
}

// pageMargins adds the master's text, header and footer to the first slide that uses them.
func (r *odfReader) pageMargins(page xml.StartElement, b *core.Builder) error {
	name := core.Attr(page, "master-page-name")
	texts := cmp.Or(r.masters[name], r.job.NewBuilder())
	delete(r.masters, name)
	for _, use := range []string{"use-header-name", "use-footer-name"} {
		if err := texts.Paragraph(r.footers[core.Attr(page, use)]); err != nil {
			return err
		}
		delete(r.footers, core.Attr(page, use))
	}
	return r.addMargin(b, texts)
}

// embedded adds an embedded chart, formula or other file. In an archive, that is a directory or an entry. In a
// flat file, it is the content of the element.
func (r *odfReader) embedded(w *core.XMLWalk, e xml.StartElement, b *core.Builder) error {
	const what = "an embedded object"
	inner := r.newODFReader(path.Join(r.dir, strings.TrimPrefix(core.Attr(e, "href"), "#")), r.nesting+1)
	var err error
	switch a := r.job.Zip; {
	case r.nesting >= core.MaxEmbeddingDepth:
		r.warn(what + " was skipped: it is nested too deeply")
	case core.Attr(e, "href") == "":
		if err := w.Children(func(e xml.StartElement) error { return inner.document(w, e) }); err != nil {
			return err
		}
		if inner.mediaType == "" {
			r.warn(what + " was skipped: its type is not supported")
		}
	case a == nil:
		r.warn(what + " was skipped: it is not embedded in the file")
	case !a.Has(path.Join(inner.dir, "content.xml")):
		return r.object(b, inner.dir, "")
	case r.firstVisit(inner.dir):
		err = inner.parts()
	}
	if err != nil {
		return r.skipOnError(what, err)
	}
	r.formulas += inner.formulas
	return includeWithoutHeadings(b, contentOf(inner.b))
}
