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
)

// officeKind tells which format of Office Open XML an archive has, if any, and notes its main
// part in a.main. That part may have any name: the relations of the package lead to it. The
// usual names count where these are missing or damaged.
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

// kindOfMainPart goes by the root element, which is the same for templates, files with macros
// and strict namespaces.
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

// Related lists the parts that are there and have a relation of that kind, in the order of the
// ids. The kind is the last word of the type; what stands before it differs in strict files.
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

// RelatedOr is the first part with a relation of that kind, else the one of the usual name, else "".
func (a *Archive) RelatedOr(rels map[string]Relation, kind, usual string) string {
	if parts := a.Related(rels, kind); len(parts) > 0 {
		return parts[0]
	}
	if a.Has(usual) {
		return usual
	}
	return ""
}

// partName is the entry that the target of a relation of the part at base means. Targets are
// URIs, but not every program writes them so.
func (a *Archive) partName(base, target string) string {
	name := Resolve(base, strings.ReplaceAll(target, `\`, "/"))
	if plain, err := url.PathUnescape(name); err == nil && !a.Has(name) {
		return plain
	}
	return name
}

// ContentType is the media type that the package gives a part, "" if none.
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

// Relation is one line of an OPC relations part.
type Relation struct{ kind, Target string }

// Relations reads the relations of a part, by id. A part without any has none.
func (a *Archive) Relations(part string) (map[string]Relation, error) {
	dir, file := path.Split(part)
	name := dir + "_rels/" + file + ".rels"
	rels := map[string]Relation{}
	if !a.Has(name) {
		return rels, nil
	}
	err := a.EachElement(name, func(_ *XMLWalk, e xml.StartElement) error {
		if e.Name.Local == "Relationship" && Attr(e, "TargetMode") != "External" {
			rels[Attr(e, "Id")] = Relation{kind: Attr(e, "Type"), Target: a.partName(part, Attr(e, "Target"))}
		}
		return nil
	})
	return rels, err
}

// Properties reads what an office file says of itself.
func (a *Archive) Properties() (map[string]string, error) {
	meta := map[string]string{}
	rels, _ := a.Relations("") // if they are damaged, the usual name is tried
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
