package core

import (
	"encoding/xml"
	"errors"
	"io"
	"strconv"
	"strings"
)

// Mixed reads the mixed content of the current element. It calls element for each child and text for the
// character data between them. It skips whatever element leaves unread of a child.
func (w *XMLWalk) Mixed(element func(xml.StartElement) error, text func(xml.CharData) error) error {
	for depth := w.Depth; w.Depth >= depth; {
		tok, err := w.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		switch t := tok.(type) {
		case xml.StartElement:
			if err = element(t); err == nil && w.Depth > depth {
				err = w.Skip()
			}
		case xml.CharData:
			if text != nil {
				err = text(t)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Children is [XMLWalk.Mixed] for elements that have no text of their own.
func (w *XMLWalk) Children(element func(xml.StartElement) error) error { return w.Mixed(element, nil) }

// InnerText reads the rest of the current element, and returns all text in it.
func (w *XMLWalk) InnerText() (string, error) {
	var all strings.Builder
	var descend func(xml.StartElement) error
	descend = func(xml.StartElement) error {
		return w.Mixed(descend, func(t xml.CharData) error {
			all.Write(t)
			if all.Len() > w.Job.Limits.TextBytes {
				return TextTooLarge(w.Job.Limits)
			}
			return nil
		})
	}
	err := descend(xml.StartElement{})
	return all.String(), err
}

// WalkPart calls root for the root element of an entry.
func (a *Archive) WalkPart(name string, root func(*XMLWalk, xml.StartElement) error) error {
	return a.EachElement(name, func(w *XMLWalk, e xml.StartElement) error {
		if w.Depth == 1 {
			return root(w, e)
		}
		return nil
	})
}

// XMLNode is an element loaded into memory, for small parts that need random access, such as properties, slides
// and charts. Its methods accept a nil receiver, which stands for a missing element.
type XMLNode struct {
	xml.StartElement
	Kids []*XMLNode
	Text string // of an element without children
}

// maxXMLNodes bounds the elements and attributes of a tree, to about 100 MB.
const maxXMLNodes = 800_000

// Tree loads the rest of the current element e. It skips custom geometry and animations, which make up most of
// many drawings.
func (w *XMLWalk) Tree(e xml.StartElement) (*XMLNode, error) {
	left := maxXMLNodes
	return w.subtree(e, &left)
}

func (w *XMLWalk) subtree(e xml.StartElement, left *int) (*XMLNode, error) {
	*left -= 1 + len(e.Attr)
	if *left < 0 {
		return nil, Failf(ReasonTooLarge, "a slide, chart or formula has more than %d elements; simplify it",
			maxXMLNodes)
	}
	n := &XMLNode{StartElement: e}
	var text []byte
	err := w.Mixed(func(e xml.StartElement) error {
		if e.Name.Local == "custGeom" || e.Name.Local == "timing" {
			return nil
		}
		kid, err := w.subtree(e, left)
		n.Kids = append(n.Kids, kid)
		return err
	}, func(t xml.CharData) error {
		text = append(text, t...)
		return nil
	})
	if len(n.Kids) == 0 {
		n.Text = string(text)
	}
	return n, err
}

// PartTree loads a whole entry as a tree. It returns nil if name is empty.
func (a *Archive) PartTree(name string) (root *XMLNode, err error) {
	if name == "" {
		return nil, nil
	}
	err = a.WalkPart(name, func(w *XMLWalk, e xml.StartElement) error {
		root, err = w.Tree(e)
		return err
	})
	return root, err
}

// LocalName is the element's name without its namespace, or "" for nil.
func (n *XMLNode) LocalName() string {
	if n == nil {
		return ""
	}
	return n.Name.Local
}

// Children returns the child elements, or none for nil.
func (n *XMLNode) Children() []*XMLNode {
	if n == nil {
		return nil
	}
	return n.Kids
}

// At follows a path of element names, taking the first matching child at each step.
func (n *XMLNode) At(path ...string) *XMLNode {
	if len(path) == 0 {
		return n
	}
	for _, kid := range n.Children() {
		if kid.LocalName() == path[0] {
			return kid.At(path[1:]...)
		}
	}
	return nil
}

// All returns the descendants with the given name, without searching inside the matches.
func (n *XMLNode) All(name string) []*XMLNode { return n.collect(name, nil) }

func (n *XMLNode) collect(name string, found []*XMLNode) []*XMLNode {
	for _, kid := range n.Children() {
		if kid.LocalName() == name {
			found = append(found, kid)
		} else {
			found = kid.collect(name, found)
		}
	}
	return found
}

// Attribute returns the value of an attribute, or "" for nil.
func (n *XMLNode) Attribute(local string) string {
	if n == nil {
		return ""
	}
	return Attr(n.StartElement, local)
}

// Val returns the "val" attribute, which holds the value of most Office Open XML properties.
func (n *XMLNode) Val() string { return n.Attribute("val") }

// On reports whether a toggle property (ST_OnOff) is present and not turned off.
func (n *XMLNode) On() bool { return n != nil && (n.Val() == "" || XMLTrue(n.Val())) }

// Content is all text in the element.
func (n *XMLNode) Content() string {
	if n == nil {
		return ""
	}
	if len(n.Kids) == 0 {
		return n.Text
	}
	var all strings.Builder
	for _, kid := range n.Kids {
		all.WriteString(kid.Content())
	}
	return all.String()
}

// XMLTrue reads a boolean attribute.
func XMLTrue(value string) bool { return value == "1" || value == "true" || value == "on" }

// XMLInt parses an integer, or returns otherwise. It accepts only 31 bits, so that counting on from the result
// cannot overflow.
func XMLInt(value string, otherwise int) int {
	if value == "" {
		return otherwise // without allocating an error
	}
	n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 31)
	if err != nil {
		return otherwise
	}
	return int(n)
}
