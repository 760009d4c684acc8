package frontmatter

import (
	"errors"
	"fmt"
	"strings"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/parser"
	"github.com/goccy/go-yaml/token"
)

var errNoMapping = errors.New("it does not consist of keys with values")

// yamlReader converts one syntax tree.
type yamlReader struct {
	anchors map[string]ast.Node
	// hashtags has the comments without a space after the #, by line. To YAML, "tags: #private" has no value and
	// "title: Issue #7" is "Issue", but their authors mean the whole text.
	hashtags map[int]string
	budget   int // bytes that may still be produced
}

func parseYAML(body string) (entries []entry, err error) {
	if len(body) > maxParsedBytes {
		return nil, errTooComplex
	}

	// A block that breaks the library is an invalid one, and must not fail its document.
	defer func() {
		if recover() != nil {
			entries, err = nil, errNoMapping
		}
	}()

	r := &yamlReader{anchors: map[string]ast.Node{}, hashtags: map[int]string{}, budget: maxParsedBytes}
	tokens := lexer.Tokenize(body)
	if err := r.scan(tokens); err != nil {
		return nil, err
	}

	file, err := parser.Parse(tokens, 0)
	if syntax, ok := errors.AsType[yaml.Error](err); ok {
		return nil, fmt.Errorf("line %d: %s", syntax.GetToken().Position.Line+1, syntax.GetMessage())
	}
	if err != nil || len(file.Docs) != 1 || file.Docs[0].Body == nil {
		return nil, errNoMapping
	}

	root, err := r.convert(file.Docs[0].Body, 0)
	if err != nil {
		return nil, err
	}
	if root.kind != kindMapping {
		return nil, errNoMapping
	}
	return root.items, checkNoKeyIsLost(body, root.items)
}

// scan notes hashtags, and refuses deep nesting, for which the parser needs quadratic memory.
func (r *yamlReader) scan(tokens token.Tokens) error {
	const maxIndent = 8 * maxDepth

	depth := 0
	for _, t := range tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			depth++
		case token.SequenceEndType, token.MappingEndType:
			depth--
		case token.CommentType:
			endsFlow := t.Prev != nil && t.Prev.Indicator == token.FlowCollectionIndicator
			if !endsFlow && t.Value != "" && !strings.ContainsAny(t.Value[:1], " \t#") {
				r.hashtags[t.Position.Line] = " #" + t.Value
			}
		}

		opensBlock := t.Type == token.SequenceEntryType || t.Type == token.MappingKeyType
		if depth > maxDepth || opensBlock && t.Position.Column > maxIndent {
			return errTooComplex
		}
	}
	return nil
}

// checkNoKeyIsLost finds a key that a stray quotation mark or bracket has made part of the value above it.
func checkNoKeyIsLost(body string, entries []entry) error {
	names := make(map[string]bool)
	for _, e := range entries {
		names[e.name] = true
	}

	for line := range strings.Lines(body) {
		if key := keyLine.FindStringSubmatch(line); key != nil && !names[key[1]] {
			return fmt.Errorf("%q is not read as a key", key[1])
		}
	}
	return nil
}

func (r *yamlReader) convert(node ast.Node, depth int) (value, error) {
	if r.budget -= 1 + len(node.GetToken().Value); r.budget < 0 || depth > maxDepth {
		return value{}, errTooComplex
	}

	switch n := node.(type) {
	case *ast.AnchorNode:
		r.anchors[n.Name.GetToken().Value] = n.Value
		return r.convert(n.Value, depth+1)
	case *ast.AliasNode:
		if target := r.anchors[n.Value.GetToken().Value]; target != nil {
			return r.convert(target, depth+1)
		}
		return value{}, fmt.Errorf("line %d: the alias has no anchor", n.Start.Position.Line+1)
	case *ast.TagNode:
		return r.convertTagged(n, depth)
	case *ast.LiteralNode:
		r.budget -= len(n.Value.Value)
		return value{text: n.Value.Value, written: n.Start.Value + " " + n.Value.Value}, nil
	case *ast.SequenceNode:
		return r.convertSequence(n, depth)
	case *ast.MappingNode:
		return r.convertMapping(n, depth)
	case ast.ScalarNode:
		return r.convertScalar(n.GetToken()), nil
	}
	return value{}, errNoMapping
}

func (r *yamlReader) convertScalar(t *token.Token) value {
	text := t.Value
	switch t.Type {
	case token.DoubleQuoteType:
		return value{text: text, written: `"` + text + `"`}
	case token.SingleQuoteType:
		return value{text: text, written: `'` + text + `'`}
	case token.ImplicitNullType:
		text = ""
	}

	if hashtag := r.hashtags[t.Position.Line]; numberOrBoolean(text) == "" && !isDate(text) {
		r.budget -= len(hashtag)
		text = strings.TrimSpace(text + hashtag)
	}
	return value{kind: kindPlain, text: text}
}

func (r *yamlReader) convertTagged(n *ast.TagNode, depth int) (value, error) {
	v, err := r.convert(n.Value, depth+1)
	switch tag := n.Start.Value; {
	case tag == "!!str":
		return value{text: v.flat()}, err
	case !strings.HasPrefix(tag, "!!"): // it may be a word, as in "!important in CSS"
		return value{text: tag + " " + v.flat()}, err
	}
	return v, err
}

func (r *yamlReader) convertSequence(n *ast.SequenceNode, depth int) (value, error) {
	list := value{kind: kindList}
	for _, node := range n.Values {
		item, err := r.convert(node, depth+1)
		if err != nil {
			return value{}, err
		}
		list.items = append(list.items, entry{value: item})
	}

	if n.IsFlowStyle {
		list.written = n.String()
	}
	return list, nil
}

func (r *yamlReader) convertMapping(n *ast.MappingNode, depth int) (value, error) {
	mapping, names := value{kind: kindMapping}, make(map[string]bool)
	var merged []entry
	for _, pair := range n.Values {
		name := pair.Key.GetToken().Value
		r.budget -= len(name)

		v, err := r.convert(pair.Value, depth+1)
		switch {
		case err != nil:
			return value{}, err
		case !pair.Key.IsMergeKey():
			mapping.items = append(mapping.items, entry{name: name, value: v})
			names[name] = true
		case v.kind == kindList:
			for _, source := range v.items {
				merged = append(merged, source.items...)
			}
		default:
			merged = append(merged, v.items...)
		}
	}

	// The mapping's own keys take precedence over merged ones.
	for _, e := range merged {
		if !names[e.name] {
			mapping.items = append(mapping.items, e)
			names[e.name] = true
		}
	}

	if n.IsFlowStyle {
		mapping.written = n.String()
	}
	return mapping, nil
}
