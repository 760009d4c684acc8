package core

import (
	"cmp"
	"encoding/xml"
	"errors"
	"io"
	"maps"
	"net/url"
	"path"
	"slices"
	"strings"

	"granary.dev/granary/internal/pipeline"
)

// officeKind detects the Office Open XML format of an archive, if any, and sets a.Main. The main part may have
// any name, so it is found through the package relationships. The conventional names are the fallback if those
// are missing or corrupt.
func (a *Archive) officeKind() Kind {
	var names []string
	if rels, err := a.Relations(""); err == nil {
		names = a.Related(rels, "officeDocument")
	}
	for _, name := range names {
		if k := a.kindOfMainPart(name); k != KindUnknown {
			a.Main = name
			return k
		}
	}
	for _, usual := range []struct {
		name string
		kind Kind
	}{
		{"word/document.xml", KindDOCX}, {"ppt/presentation.xml", KindPPTX},
		{"xl/workbook.xml", KindXLSX}, {"xl/workbook.bin", KindXLSB},
	} {
		if a.Has(usual.name) {
			a.Main = usual.name
			return usual.kind
		}
	}
	return KindUnknown
}

// kindOfMainPart detects the format by the root element, which is the same in templates, macro-enabled files
// and Strict OOXML.
func (a *Archive) kindOfMainPart(name string) Kind {
	if strings.EqualFold(path.Ext(name), ".bin") {
		return KindXLSB
	}
	root := ""
	err := a.EachElement(name, func(_ *XMLWalk, e xml.StartElement) error {
		root = e.Name.Local
		return io.EOF
	})
	if !errors.Is(err, io.EOF) {
		return KindUnknown
	}
	return map[string]Kind{"document": KindDOCX, "presentation": KindPPTX, "workbook": KindXLSX}[root]
}

// Related lists the existing target parts of the relationships of one kind, ordered by id. The kind is the last
// segment of the relationship type, because the prefix differs in Strict OOXML.
func (a *Archive) Related(rels map[string]Relation, kind string) []string {
	var parts []string
	seen := map[string]bool{}
	for _, id := range slices.Sorted(maps.Keys(rels)) {
		if r := rels[id]; strings.EqualFold(path.Base(r.kind), kind) && a.Has(r.Target) && !seen[r.Target] {
			seen[r.Target] = true
			parts = append(parts, r.Target)
		}
	}
	return parts
}

// RelatedOr returns the first part from [Archive.Related]. It falls back to the part with the conventional
// name, and then to "".
func (a *Archive) RelatedOr(rels map[string]Relation, kind, usual string) string {
	if parts := a.Related(rels, kind); len(parts) > 0 {
		return parts[0]
	}
	if a.Has(usual) {
		return usual
	}
	return ""
}

// partName resolves a relationship target of the part at base to an entry name. Targets are URIs, but not every
// program escapes them.
func (a *Archive) partName(base, target string) string {
	name := Resolve(base, strings.ReplaceAll(target, `\`, "/"))
	if plain, err := url.PathUnescape(name); err == nil && !a.Has(name) {
		return plain
	}
	return name
}

// ContentType returns the media type that the package declares for a part, or "".
func (a *Archive) ContentType(part string) (string, error) {
	const list = "[Content_Types].xml"
	if a.types == nil && a.Has(list) {
		a.types = map[string]string{}
		root, err := a.PartTree(list)
		if err != nil {
			return "", err
		}
		for _, n := range root.Children() {
			a.types[strings.ToLower(cmp.Or(n.Attribute("PartName"), "."+n.Attribute("Extension")))] = n.Attribute(
				"ContentType",
			)
		}
	}
	part = strings.ToLower(part)
	return cmp.Or(a.types["/"+part], a.types[path.Ext(part)]), nil
}

// Relation is one Relationship element of an OPC package.
type Relation struct {
	kind   string
	Target string // a part of the package
	URL    string // of a hyperlink, which has no Target
}

// Relations returns the internal relationships and the hyperlinks of a part by id. The map is empty if the part has no
// .rels file.
func (a *Archive) Relations(part string) (map[string]Relation, error) {
	dir, file := path.Split(part)
	name := dir + "_rels/" + file + ".rels"
	rels := map[string]Relation{}
	if !a.Has(name) {
		return rels, nil
	}
	err := a.EachElement(name, func(_ *XMLWalk, e xml.StartElement) error {
		switch {
		case e.Name.Local != "Relationship":
		case Attr(e, "TargetMode") != "External":
			rels[Attr(e, "Id")] = Relation{kind: Attr(e, "Type"), Target: a.partName(part, Attr(e, "Target"))}
		case path.Base(Attr(e, "Type")) == "hyperlink" && len(rels) < pipeline.MaxLinks:
			rels[Attr(e, "Id")] = Relation{URL: Attr(e, "Target")}
		}
		return nil
	})
	return rels, err
}

// Properties returns the core properties of an Office file, such as its title and author.
func (a *Archive) Properties() (map[string]string, error) {
	meta := map[string]string{}
	rels, _ := a.Relations("") // if they are corrupt, the conventional name is tried
	part := a.RelatedOr(rels, "core-properties", "docProps/core.xml")
	if part == "" {
		return meta, nil
	}
	key := ""
	err := a.EachToken(part, func(_ *XMLWalk, t xml.Token) error {
		switch t := t.(type) {
		case xml.StartElement:
			key = PropertyKey(t.Name.Local)
		case xml.EndElement:
			key = ""
		case xml.CharData:
			if key != "" {
				SetMeta(meta, key, string(t))
			}
		}
		return nil
	})
	return meta, err
}

// PropertyKey is the metadata key of an office property, or "" if it is not kept.
func PropertyKey(local string) string {
	switch local {
	case "title", "subject", "keywords", "description", "language", "created", "modified", "category":
		return local
	case "creator":
		return "author"
	}
	return ""
}
