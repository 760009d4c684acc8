package tenancy

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/domain/draftmark"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxNamedDrafts is how many drafts a warning names.
const maxNamedDrafts = 5

// draftFilter matches the pages that site generators do not publish, and the records that say the same.
var draftFilter = func() string {
	conditions := []string{`name : "_drafts/*"`, `name : "/_drafts/"`} // Jekyll's folder
	for _, mark := range draftmark.All() {
		column := strings.ToUpper(mark.Name[:1]) + mark.Name[1:]
		for _, key := range []string{kb.FrontMatterPrefix + mark.Name, mark.Name, column} {
			conditions = append(conditions, fmt.Sprintf("metadata.%s IS %q", key, mark.Value))
		}
	}
	return strings.Join(conditions, " OR ")
}()

// withoutDrafts extends a valid filter, which may be empty, so that it also hides drafts.
func withoutDrafts(filter string) string {
	if strings.TrimSpace(filter) == "" {
		return "NOT (" + draftFilter + ")"
	}
	return "(" + filter + ") AND NOT (" + draftFilter + ")"
}

// describeExposure adds what a new public key shows to the response. It reads as the key's creator, so it may
// also count documents that an access rule keeps from the key.
func (s access) describeExposure(
	ctx context.Context,
	req *v1.CreatePublicKeyRequest,
	out *v1.CreatePublicKeyResponse,
) error {
	owner, name, err := rpc.ParseKnowledgeBase("knowledge_base", req.GetKnowledgeBase())
	if err != nil {
		return err
	}
	count := func(r *v1.ListFacetsRequest) (*v1.ListFacetsResponse, error) {
		call := &nodev1.KnowledgeBaseCall_ListFacets{ListFacets: &nodev1.ListFacets{Request: r}}
		reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: call}, "")
		return rpc.Result(reply.GetFacets(), err)
	}

	get := &nodev1.KnowledgeBaseCall_Get{Get: &v1.GetKnowledgeBaseRequest{Name: name}}
	reply, err := s.AskKnowledgeBase(ctx, owner, &nodev1.KnowledgeBaseCall{Operation: get}, "")
	base, err := rpc.Result(reply.GetKnowledgeBase(), err)
	if err != nil {
		return err
	}

	keys, err := count(&v1.ListFacetsRequest{Filter: req.GetFilter(), MaxValues: 1})
	if err != nil {
		return err
	}
	addFields(out, base, keys)

	filter := draftFilter
	if req.GetFilter() != "" {
		filter = "(" + req.GetFilter() + ") AND (" + filter + ")"
	}
	drafts, err := count(&v1.ListFacetsRequest{Filter: filter, Fields: []string{"type"}, MaxDocuments: maxNamedDrafts})
	if drafts.GetDocumentCount() > 0 {
		out.Warnings = append(out.Warnings, draftWarning(drafts))
	}
	return err
}

// addFields sorts the metadata keys and the other fields of records into the visible and the hidden ones.
func addFields(out *v1.CreatePublicKeyResponse, base *v1.KnowledgeBase, keys *v1.ListFacetsResponse) {
	fields := slices.Clone(base.GetRecords().GetTextFields())
	for _, facet := range keys.GetFacets() {
		if key, ok := strings.CutPrefix(facet.GetField(), "metadata."); ok {
			fields = append(fields, unquoteKey(key))
		}
	}
	slices.Sort(fields)

	hidden := settings.ParseHiddenFields(base.GetConfig().GetFields().GetHidden())
	for _, field := range slices.Compact(fields) {
		if hidden.Hides(field) {
			out.HiddenFields = append(out.HiddenFields, field)
		} else {
			out.VisibleFields = append(out.VisibleFields, field)
		}
	}

	if keys.GetMoreFields() {
		out.Warnings = append(out.Warnings, "Only the most frequent fields are listed; the key shows the others too.")
	}
	if n := base.GetRecords().GetWithheldCount(); n > 0 {
		out.Warnings = append(out.Warnings,
			fmt.Sprintf("Records that the key finds only after they are indexed without the hidden fields: %d.", n))
	}
}

var keyUnescaper = strings.NewReplacer(`\\`, `\`, `\"`, `"`)

// unquoteKey returns a metadata key without the quotes that a filter needs.
func unquoteKey(key string) string {
	if len(key) < len(`""`) || key[0] != '"' {
		return key
	}
	return keyUnescaper.Replace(key[1 : len(key)-1])
}

func draftWarning(drafts *v1.ListFacetsResponse) string {
	var names []string
	for _, d := range drafts.GetDocuments() {
		names = append(names, d.GetDisplayName())
	}
	if more := int(drafts.GetDocumentCount()) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("and %d more", more))
	}

	return "The key shows documents that are marked as drafts or as unpublished: " + strings.Join(names, ", ") +
		". Delete them, or replace the key with one that excludes drafts (--exclude-drafts)."
}
