package scim

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"strings"

	scimfilter "github.com/elimity-com/scim/filter"
	"github.com/scim2/filter-parser/v2"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// selectedValue matches Entra ID's emails[type eq "work"].value eq "…", which the standard's grammar lacks.
var selectedValue = regexp.MustCompile(`\]\.(\w+ \w+ ` + quoted.String() + `)`)

// parseFilter reports whether a filter is valid for the kind. It returns nil for an empty one.
func (k *kind) parseFilter(text string) (filter.Expression, bool) {
	if text = strings.TrimSpace(text); text == "" || isTooComplex(text) {
		return nil, text == ""
	}

	e, err := filter.ParseFilter([]byte(selectedValue.ReplaceAllString(text, " and $1]")))
	if err != nil {
		return nil, false
	}
	unescapeStrings(e)
	return k.adapt(e)
}

// unescapeStrings decodes the strings of a filter, which the parser leaves as they are written, such as CORP\\ada.
func unescapeStrings(expression filter.Expression) {
	switch e := expression.(type) {
	case *filter.LogicalExpression:
		unescapeStrings(e.Left)
		unescapeStrings(e.Right)
	case *filter.NotExpression:
		unescapeStrings(e.Expression)
	case *filter.ValuePath:
		unescapeStrings(e.ValueFilter)
	case *filter.AttributeExpression:
		if text, isText := e.CompareValue.(string); isText && json.Unmarshal([]byte(`"`+text+`"`), &text) == nil {
			e.CompareValue = text
		}
	}
}

// adapt checks the attributes of a filter, and rewrites the comparisons that the library would not evaluate: members eq
// "id" and members.value eq "id" both become members[value eq "id"].
func (k *kind) adapt(expression filter.Expression) (_ filter.Expression, isValid bool) {
	switch e := expression.(type) {
	case *filter.LogicalExpression:
		left, isLeftValid := k.adapt(e.Left)
		right, isRightValid := k.adapt(e.Right)
		return &filter.LogicalExpression{Left: left, Right: right, Operator: e.Operator}, isLeftValid && isRightValid
	case *filter.NotExpression:
		inner, isValid := k.adapt(e.Expression)
		return &filter.NotExpression{Expression: inner}, isValid
	case *filter.AttributeExpression:
		t, err := k.resolve(e.AttributePath.String())
		if err != nil {
			return nil, false
		}
		if t.attribute.HasSubAttributes() && (t.sub != "" || e.Operator != filter.PR) {
			expression = t.compareSub(*e)
		}
	}
	return expression, k.validator(expression).Validate() == nil
}

// compareSub applies a comparison to the target's sub-attribute, which by default is value.
func (t target) compareSub(e filter.AttributeExpression) filter.Expression {
	sub := cmp.Or(t.sub, "value")
	if !t.attribute.MultiValued() {
		e.AttributePath.SubAttribute = &sub
		return &e
	}

	e.AttributePath = filter.AttributePath{AttributeName: sub}
	return &filter.ValuePath{AttributePath: filter.AttributePath{AttributeName: t.attribute.Name()}, ValueFilter: &e}
}

func (k *kind) validator(e filter.Expression) scimfilter.Validator {
	return scimfilter.NewFilterValidator(e, k.schemas[0], k.schemas[1:]...)
}

// matches reports whether a resource passes a filter, which may be nil.
func (k *kind) matches(where filter.Expression, resource object) bool {
	if where == nil {
		return true
	}

	// The library looks for the attributes of an extension beside the others.
	flat := maps.Clone(resource)
	for _, s := range k.schemas[1:] {
		extension, _ := resource[s.ID].(object)
		maps.Copy(flat, extension)
	}
	return k.validator(where).PassesFilter(flat) == nil
}

// narrow passes on the parts of a filter that the tenant can look up. Providers send one before each change, and reading
// all users for it would make a first synchronization quadratic.
func (k *kind) narrow(req *v1.ListScimResourcesRequest, where filter.Expression) {
	switch e := where.(type) {
	case *filter.LogicalExpression:
		if e.Operator == filter.AND {
			k.narrow(req, e.Left)
			k.narrow(req, e.Right)
		}
	case *filter.ValuePath:
		if strings.EqualFold(e.AttributePath.AttributeName, "emails") {
			k.narrow(req, e.ValueFilter)
		}
	case *filter.AttributeExpression:
		value, isText := e.CompareValue.(string)
		if e.Operator != filter.EQ || !isText {
			return
		}

		switch strings.ToLower(e.AttributePath.AttributeName) {
		case "id":
			req.Id = value
		case "externalid":
			req.ExternalId = value
		case strings.ToLower(k.nameAttribute):
			req.UniqueName = value
		case "value": // of emails
			encoded, _ := json.Marshal(value) // a string always can be
			req.AttributesContain = string(encoded)
		}
	}
}
