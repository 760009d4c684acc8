package scim

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	scimlib "github.com/elimity-com/scim"
	scimerrors "github.com/elimity-com/scim/errors"
)

// Limits of one PATCH. Each operation may visit every value of its attribute.
const (
	maxOperations = 1000
	maxValues     = 20_000
)

const (
	opAdd     = scimlib.PatchOperationAdd
	opReplace = scimlib.PatchOperationReplace
	opRemove  = scimlib.PatchOperationRemove
)

// operation is one step of a PATCH (RFC 7644, section 3.5.2).
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value"`
}

// applyPatch changes a resource in place. The caller validates the result.
func (k *kind) applyPatch(ctx context.Context, resource object, operations []operation) error {
	var steps []operation
	for _, o := range operations {
		o.Op = strings.ToLower(o.Op) // Entra ID capitalizes it
		steps = append(steps, k.split(o)...)
	}
	if len(operations) == 0 || len(steps) > maxOperations {
		return invalid(scimerrors.ScimErrorInvalidValue, "A request has 1 to %d operations.", maxOperations)
	}

	for _, o := range steps {
		if err := cmp.Or(ctx.Err(), k.applyOperation(resource, o)); err != nil {
			return err
		}
	}

	if resource[k.nameAttribute] == nil {
		return invalid(scimerrors.ScimErrorMutability, "%s cannot be removed.", k.nameAttribute)
	}
	return nil
}

// split turns an operation on the whole resource, or on a whole extension, into one for each attribute.
func (k *kind) split(o operation) (steps []operation) {
	attributes, isObject := o.Value.(object)
	if !isObject || o.Op == opRemove || o.Path != "" && k.schemaNamed(o.Path) == "" {
		return []operation{o}
	}

	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		if !isIgnored(name) {
			path := strings.TrimPrefix(o.Path+":"+name, ":")
			steps = append(steps, k.split(operation{Op: o.Op, Path: path, Value: attributes[name]})...)
		}
	}
	return steps
}

func (k *kind) applyOperation(resource object, o operation) error {
	switch {
	case o.Op != opAdd && o.Op != opReplace && o.Op != opRemove:
		return invalid(scimerrors.ScimErrorInvalidSyntax, "op must be add, replace or remove.")
	case o.Path == "":
		return scimerrors.ScimErrorNoTarget
	case o.Op == opRemove && k.schemaNamed(o.Path) != "":
		delete(resource, k.schemaNamed(o.Path))
		return nil
	case isIgnored(o.Path) || k.isOfUnknownSchema(o.Path): // it must not hold up a deactivation in the same request
		return nil
	}

	t, err := k.resolve(o.Path)
	if err != nil {
		return err
	}
	if t.extension != "" {
		resource = child(resource, t.extension)
	}

	if t.attribute.MultiValued() {
		return t.changeList(resource, o)
	}
	return t.changeValue(resource, o)
}

// changeValue applies an operation to a single-valued attribute.
func (t target) changeValue(parent object, o operation) error {
	name := t.attribute.Name()
	isCleared := o.Op == opRemove || o.Value == nil

	switch {
	case isCleared && t.sub == "":
		delete(parent, name)
	case !t.attribute.HasSubAttributes():
		parent[name] = o.Value
	default:
		return t.changeParts(child(parent, name), o)
	}
	return nil
}

// changeParts applies an operation to one complex value. The sub-attributes that it does not name stay.
func (t target) changeParts(parts object, o operation) error {
	switch {
	case t.sub != "" && o.Op == opRemove:
		delete(parts, t.sub)
		return nil
	case t.sub != "":
		parts[t.sub] = o.Value
		return nil
	}

	values, err := validateValues(t.attribute, o.Value)
	for _, value := range values {
		sent, _ := value.(object)
		maps.Copy(parts, sent)
	}
	return err
}

// changeList applies an operation to a multi-valued attribute.
func (t target) changeList(parent object, o operation) error {
	name := t.attribute.Name()
	if t.where != nil || t.sub != "" {
		return t.changeSelected(parent, o)
	}
	sent, err := validateValues(t.attribute, o.Value)
	if err != nil {
		return err
	}

	// Entra ID names the members to remove in the value. Read by the standard alone, that would empty the group.
	isSent := make(map[string]bool, len(sent))
	for _, value := range sent {
		isSent[keyOf(value)] = true
	}
	dropsAll := o.Op == opReplace || o.Op == opRemove && o.Value == nil
	list := slices.DeleteFunc(listOf(parent, name), func(value any) bool { return dropsAll || isSent[keyOf(value)] })

	if o.Op != opRemove {
		if slices.ContainsFunc(sent, isPrimary) {
			clearPrimary(list)
		}
		list = append(list, sent...)
	}
	if len(list) > maxValues {
		return invalid(scimerrors.ScimErrorInvalidValue, "%s has at most %d values.", name, maxValues)
	}
	parent[name] = list
	return nil
}

// changeSelected applies an operation to the values that its filter selects.
func (t target) changeSelected(parent object, o operation) error {
	name := t.attribute.Name()
	list := listOf(parent, name)
	if o.Op == opRemove && t.sub == "" {
		parent[name] = slices.DeleteFunc(list, t.selects)
		return nil
	}

	// Entra ID adds a first address by setting emails[type eq "work"].value.
	if o.Op != opRemove && !slices.ContainsFunc(list, t.selects) {
		sub, value, isEquality := t.equality()
		if !isEquality {
			return scimerrors.ScimErrorNoTarget
		}
		list = append(list, object{sub: value})
		parent[name] = list
	}

	for _, value := range list {
		if parts, _ := value.(object); t.selects(value) {
			if err := t.changeParts(parts, o); err != nil {
				return err
			}
		}
	}
	return nil
}

// keyOf tells the values of one attribute apart.
func keyOf(value any) string { return textOf(value, "value") + textOf(value, "type") }

// clearPrimary makes way for a new primary value.
func clearPrimary(list []any) {
	for _, value := range list {
		if parts, _ := value.(object); isPrimary(parts) {
			parts["primary"] = false
		}
	}
}

// child returns a complex attribute, which it adds if necessary.
func child(parent object, name string) object {
	found, exists := parent[name].(object)
	if !exists {
		found = object{}
		parent[name] = found
	}
	return found
}
