package scim

import (
	"slices"
	"strconv"
	"strings"

	scimlib "github.com/elimity-com/scim"
	scimerrors "github.com/elimity-com/scim/errors"
	"github.com/elimity-com/scim/optional"
	"github.com/elimity-com/scim/schema"
)

// object is a resource, or a complex attribute. Once validated, its keys are spelled as in the schema.
type object = map[string]any

// kind is a resource type.
type kind struct {
	scimlib.ResourceType
	isGroup       bool
	nameAttribute string
	// schemas has the core schema with id and externalId, and then the extension, if any.
	schemas []schema.Schema
}

func newKinds() []*kind {
	// A password that a provider sends is never stored, and a user's groups are read from the groups.
	user := schema.CoreUserSchema()
	user.Attributes = slices.DeleteFunc(
		user.Attributes,
		func(a schema.CoreAttribute) bool { return isIgnored(a.Name()) },
	)

	// Of a group's members, only the ids are kept.
	group := schema.CoreGroupSchema()
	group.Attributes = slices.DeleteFunc(group.Attributes, schema.CoreAttribute.MultiValued)
	group.Attributes = append(group.Attributes, schema.ComplexCoreAttribute(schema.ComplexParams{
		Name:        "members",
		MultiValued: true,
		SubAttributes: []schema.SimpleParams{
			schema.SimpleStringParams(schema.StringParams{Name: "value", Required: true}),
			schema.SimpleReferenceParams(schema.ReferenceParams{
				Name:           "$ref",
				ReferenceTypes: []schema.AttributeReferenceType{"User", "Group"},
			}),
		},
	}))

	return []*kind{
		newKind("User", "userName", user, schema.ExtensionEnterpriseUser()),
		newKind("Group", "displayName", group),
	}
}

func newKind(name, nameAttribute string, core schema.Schema, extensions ...schema.Schema) *kind {
	k := &kind{
		ResourceType: scimlib.ResourceType{
			ID:       optional.NewString(name),
			Name:     name,
			Endpoint: "/" + name + "s",
			Schema:   core,
		},
		isGroup:       name == "Group",
		nameAttribute: nameAttribute,
	}
	for _, extension := range extensions {
		k.SchemaExtensions = append(k.SchemaExtensions, scimlib.SchemaExtension{Schema: extension})
	}

	core.Attributes = slices.Concat(core.Attributes, schema.CommonAttributes())
	k.schemas = append([]schema.Schema{core}, extensions...)
	return k
}

// isIgnored reports whether clients send an attribute that is not theirs to set here. Okta sends all of these.
func isIgnored(name string) bool {
	return slices.Contains([]string{"id", "meta", "schemas", "password", "groups"}, strings.ToLower(name))
}

// validate returns the attributes of a resource that its schemas know.
func (k *kind) validate(sent object) (object, error) {
	valid, err := validateAll(k.schemas[0].Attributes, sent)
	if err != nil {
		return nil, err
	}
	if textOf(valid, k.nameAttribute) == "" {
		return nil, invalid(scimerrors.ScimErrorInvalidValue, "%s is required.", k.nameAttribute)
	}

	for _, extension := range k.schemas[1:] {
		attributes, _ := sent[extension.ID].(object)
		if attributes, err = validateAll(extension.Attributes, attributes); err != nil {
			return nil, err
		}
		if len(attributes) > 0 {
			valid[extension.ID] = attributes
		}
	}
	return valid, nil
}

func validateAll(known schema.Attributes, sent object) (object, error) {
	valid := object{}
	for name, value := range sent {
		attribute, isKnown := known.ContainsAttribute(name)
		if !isKnown || isIgnored(name) {
			continue
		}

		values, err := validateValues(attribute, value)
		switch {
		case err != nil:
			return nil, err
		case len(values) == 0:
		case attribute.MultiValued():
			valid[attribute.Name()] = values
		default:
			valid[attribute.Name()] = values[0]
		}
	}
	return valid, nil
}

// validateValues checks one value of an attribute or a list of them, and leaves out the empty ones.
func validateValues(attribute schema.CoreAttribute, sent any) (valid []any, _ error) {
	values, isList := sent.([]any)
	if !isList {
		values = []any{sent}
	}
	if len(values) > 1 && !attribute.MultiValued() {
		return nil, invalid(scimerrors.ScimErrorInvalidValue, "%s takes one value.", attribute.Name())
	}

	for _, value := range values {
		if value == nil {
			continue
		}
		checked, err := attribute.ValidateSingular(standardize(attribute, value))
		if err != nil {
			return nil, invalid(*err, "The value of %s does not fit its schema.", attribute.Name())
		}
		if parts, isComplex := checked.(object); !isComplex || len(parts) > 0 {
			valid = append(valid, checked)
		}
	}
	return valid, nil
}

// standardize undoes two deviations that Entra ID documents: "False" for false, and a manager's id for the manager.
func standardize(attribute schema.CoreAttribute, value any) any {
	switch v := value.(type) {
	case string:
		if truth, err := strconv.ParseBool(v); err == nil && attribute.AttributeType() == "boolean" {
			return truth
		}
		if _, hasValue := attribute.SubAttributes().ContainsAttribute("value"); hasValue {
			return object{"value": v}
		}
	case object:
		for name, part := range v {
			if sub, isKnown := attribute.SubAttributes().ContainsAttribute(name); isKnown {
				v[name] = standardize(sub, part)
			}
		}
	}
	return value
}

func textOf(o any, name string) string {
	attributes, _ := o.(object)
	text, _ := attributes[name].(string)
	return text
}

func listOf(o object, name string) []any {
	list, _ := o[name].([]any)
	return list
}
