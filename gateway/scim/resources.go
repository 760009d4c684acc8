package scim

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect/v2"
	scimerrors "github.com/elimity-com/scim/errors"

	"granary.dev/granary/internal/domain/tenant"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// patchAttempts bounds how often a PATCH is applied again because another one came first.
const patchAttempts = 10

// resources serves single users or groups.
type resources struct {
	adapter
	*kind
}

func (rs resources) create(r *http.Request) (object, error) { return rs.write(r, nil) }

func (rs resources) replace(r *http.Request) (object, error) {
	stored, err := rs.read(r, true)
	if err != nil {
		return nil, err
	}

	stored.Etag = "" // the request does not depend on what is stored
	return rs.write(r, stored)
}

// write stores the resource in a request's body, in place of a stored one unless that is nil.
func (rs resources) write(r *http.Request, stored *v1.ScimResource) (object, error) {
	var sent object
	if err := readJSON(r, &sent); err != nil {
		return nil, err
	}

	stored, err := rs.put(r.Context(), stored, sent)
	if err != nil {
		return nil, err
	}
	return rs.project(rs.render(r, stored), selectionOf(r)), nil
}

func (rs resources) get(r *http.Request) (object, error) {
	stored, err := rs.read(r, selectionOf(r).mayHaveMembers())
	if err != nil {
		return nil, err
	}
	return rs.project(rs.render(r, stored), selectionOf(r)), nil
}

func (rs resources) patch(r *http.Request) (object, error) {
	var request struct{ Operations []operation }
	if err := readJSON(r, &request); err != nil {
		return nil, err
	}

	for attempt := 1; ; attempt++ {
		stored, err := rs.read(r, true)
		if err != nil {
			return nil, err
		}
		patched := rs.render(r, stored)
		if err := rs.applyPatch(r.Context(), patched, request.Operations); err != nil {
			return nil, err
		}

		stored, err = rs.put(r.Context(), stored, patched)
		switch {
		case connect.CodeOf(err) == connect.CodeAborted && attempt < patchAttempts:
			continue
		case err != nil:
			return nil, err
		case rs.isGroup && len(selectionOf(r).Attributes) == 0: // as Entra ID asks, since the members can be many
			return nil, nil
		}
		return rs.project(rs.render(r, stored), selectionOf(r)), nil
	}
}

func (rs resources) remove(r *http.Request) (object, error) {
	_, err := rs.api.DeleteScimResource(
		r.Context(),
		&v1.DeleteScimResourceRequest{Name: r.PathValue("id"), IsGroup: rs.isGroup},
	)
	return nil, err
}

func (rs resources) read(r *http.Request, withMembers bool) (*v1.ScimResource, error) {
	found, err := rs.api.ListScimResources(r.Context(), &v1.ListScimResourcesRequest{
		Groups:      rs.isGroup,
		Id:          r.PathValue("id"),
		Limit:       1,
		WithMembers: withMembers,
	})
	if err != nil {
		return nil, err
	}
	if len(found.GetResources()) == 0 {
		return nil, scimerrors.ScimErrorResourceNotFound(r.PathValue("id"))
	}
	return found.GetResources()[0], nil
}

// put validates and stores a resource. It sends only the changes of members, so that those of parallel requests add up.
func (rs resources) put(ctx context.Context, stored *v1.ScimResource, sent object) (*v1.ScimResource, error) {
	attributes, err := rs.validate(sent)
	if err != nil {
		return nil, err
	}

	// Only the provider's explicit word activates a leaver.
	active, isStated := attributes["active"].(bool)
	inactive := isStated && !active || !isStated && stored.GetInactive()

	var members []string
	for _, member := range listOf(attributes, "members") {
		members = append(members, textOf(member, "value"))
	}
	delete(attributes, "members")
	encoded, err := json.Marshal(attributes)
	if err != nil {
		return nil, err
	}

	before := slices.Concat(stored.GetMembers(), stored.GetMemberGroups())
	res, err := rs.api.PutScimResource(ctx, &v1.PutScimResourceRequest{
		Resource: &v1.ScimResource{
			Id:         stored.GetId(),
			Etag:       stored.GetEtag(),
			IsGroup:    rs.isGroup,
			UniqueName: textOf(attributes, rs.nameAttribute),
			ExternalId: textOf(attributes, "externalId"),
			Attributes: string(encoded),
			Email:      emailOf(attributes),
			Inactive:   inactive,
		},
		AddMembers:    without(members, before),
		RemoveMembers: without(before, members),
	})
	return res.GetResource(), err
}

// emailOf returns the address that the user's sign-in will state: the primary one, the one for work, or the userName.
func emailOf(user object) string {
	var primary, work, other string
	for _, entry := range listOf(user, "emails") {
		switch address := tenant.NormalizeEmail(textOf(entry, "value")); {
		case isPrimary(entry):
			primary = address
		case strings.EqualFold(textOf(entry, "type"), "work"):
			work = cmp.Or(work, address)
		default:
			other = cmp.Or(other, address)
		}
	}
	return cmp.Or(primary, work, tenant.NormalizeEmail(textOf(user, "userName")), other)
}

func isPrimary(value any) bool {
	parts, _ := value.(object)
	primary, _ := parts["primary"].(bool)
	return primary
}

func without(list, unwanted []string) []string {
	sorted := slices.Sorted(slices.Values(unwanted))
	return slices.DeleteFunc(slices.Clone(list), func(id string) bool {
		_, found := slices.BinarySearch(sorted, id)
		return found
	})
}

// render returns a stored resource in the form of SCIM.
func (rs resources) render(r *http.Request, stored *v1.ScimResource) object {
	// The API takes any text, but filters and patches rely on the schema.
	var attributes object
	_ = json.Unmarshal([]byte(stored.GetAttributes()), &attributes)
	out, err := rs.validate(attributes)
	if err != nil {
		out = object{rs.nameAttribute: stored.GetUniqueName()}
	}

	base := rs.baseURL(r)
	for _, id := range stored.GetMembers() {
		out["members"] = append(listOf(out, "members"), object{"value": id, "$ref": base + "/Users/" + id})
	}
	for _, id := range stored.GetMemberGroups() {
		out["members"] = append(listOf(out, "members"), object{"value": id, "$ref": base + "/Groups/" + id})
	}

	for at, s := range rs.schemas {
		if at == 0 || out[s.ID] != nil {
			out["schemas"] = append(listOf(out, "schemas"), s.ID)
		}
	}
	out["id"] = stored.GetId()
	out["meta"] = object{
		"resourceType": rs.Name,
		"created":      stored.GetCreateTime().AsTime().Format(time.RFC3339),
		"lastModified": stored.GetUpdateTime().AsTime().Format(time.RFC3339),
		"location":     base + rs.Endpoint + "/" + stored.GetId(),
	}
	return out
}
