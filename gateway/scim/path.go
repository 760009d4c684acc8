package scim

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	scimerrors "github.com/elimity-com/scim/errors"
	scimfilter "github.com/elimity-com/scim/filter"
	"github.com/elimity-com/scim/schema"
	"github.com/scim2/filter-parser/v2"
)

// Limits of a filter or a path. The parser backtracks, so its time grows quickly with the nesting.
const (
	maxExpressionBytes = 1024
	maxNesting         = 4
)

// target is what a path names.
type target struct {
	extension string // the key of the object that has the attribute; "" for the resource itself
	attribute schema.CoreAttribute
	where     filter.Expression // selects values of a multi-valued attribute; may be nil
	sub       string            // a sub-attribute; may be empty
}

// resolve finds the attribute of a path. Entra ID also names those of the extension without its URN.
func (k *kind) resolve(text string) (target, error) {
	unknown := invalid(scimerrors.ScimErrorInvalidPath, "%.200q is not the path of an attribute.", text)
	if isTooComplex(text) {
		return target{}, unknown
	}
	path, err := filter.ParsePath([]byte(text))
	if err != nil {
		return target{}, unknown
	}
	unescapeStrings(path.ValueExpression)

	for at, s := range k.schemas {
		attribute, found := s.Attributes.ContainsAttribute(path.AttributePath.AttributeName)
		if !found || !strings.EqualFold(cmp.Or(path.AttributePath.URI(), s.ID), s.ID) {
			continue
		}

		t := target{attribute: attribute, where: path.ValueExpression}
		if at > 0 {
			t.extension = s.ID
		}
		if name := cmp.Or(path.AttributePath.SubAttributeName(), path.SubAttributeName()); name != "" {
			sub, found := attribute.SubAttributes().ContainsAttribute(name)
			if !found {
				break
			}
			t.sub = sub.Name()
		}

		// A removal whose filter can match nothing must not look as if it had succeeded.
		if t.where != nil && t.validator().Validate() != nil {
			break
		}
		return t, nil
	}
	return target{}, unknown
}

// schemaNamed returns the id of the schema that a path names as a whole, or "".
func (k *kind) schemaNamed(path string) string {
	for _, s := range k.schemas {
		if strings.EqualFold(s.ID, path) {
			return s.ID
		}
	}
	return ""
}

func (k *kind) isOfUnknownSchema(path string) bool {
	path = strings.ToLower(path)
	isItsSchema := func(s schema.Schema) bool { return strings.HasPrefix(path, strings.ToLower(s.ID)) }
	return strings.HasPrefix(path, "urn:") && !slices.ContainsFunc(k.schemas, isItsSchema)
}

func (t target) validator() scimfilter.Validator {
	return scimfilter.NewFilterValidator(t.where, schema.Schema{Attributes: t.attribute.SubAttributes()})
}

// selects reports whether the path's filter selects a value.
func (t target) selects(value any) bool {
	parts, isComplex := value.(object)
	if !isComplex || t.where == nil {
		return isComplex
	}

	// This also covers Entra ID's primary eq "True".
	if sub, wanted, isEquality := t.equality(); isEquality {
		text, isText := wanted.(string)
		return parts[sub] == wanted || isText && strings.EqualFold(textOf(parts, sub), text)
	}

	valid, err := t.attribute.ValidateSingular(parts) // the library's filters rely on the types
	parts, _ = valid.(object)
	return err == nil && t.validator().PassesFilter(parts) == nil
}

// equality returns the two sides of a filter that is one comparison with eq.
func (t target) equality() (sub string, value any, ok bool) {
	e, ok := t.where.(*filter.AttributeExpression)
	if !ok || e.Operator != filter.EQ {
		return "", nil, false
	}

	attribute, ok := t.attribute.SubAttributes().ContainsAttribute(e.AttributePath.AttributeName)
	return attribute.Name(), standardize(attribute, e.CompareValue), ok
}

// quoted matches a string in a filter.
var quoted = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

func isTooComplex(expression string) bool {
	if len(expression) > maxExpressionBytes {
		return true
	}

	depth := 0
	for _, c := range quoted.ReplaceAllString(expression, "") {
		switch c {
		case '(', '[':
			depth++
		case ')', ']':
			depth--
		}
		if depth > maxNesting {
			return true
		}
	}
	return false
}
