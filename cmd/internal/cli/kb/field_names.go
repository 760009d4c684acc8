package kb

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/cli/output"
	"granary.dev/granary/internal/domain/settings"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// maxCheckedFields is how many fields one call of ListFacets takes.
const maxCheckedFields = 64

// noteMisspelledFields points out the names in field settings that look like typos, since a misspelled hidden field
// stays public. An unknown name is no error: fields can be hidden before the first import.
func noteMisspelledFields(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	kb string,
	fields *granaryv1.FieldsConfig,
) {
	keys := metadataFields(fields.GetHidden() + "," + fields.GetSearched())
	out.NoteUnknownKeys(likelyTypos(unknownKeys(ctx, s, kb, keys)))
}

// unknownKeys returns the keys of those fields that no document has.
func unknownKeys(ctx context.Context, s *cmdutil.Session, kb string, fields []string) []*granaryv1.UnknownKey {
	if len(fields) == 0 {
		return nil
	}

	req := &granaryv1.ListFacetsRequest{KnowledgeBase: kb, Fields: fields, MaxValues: 1}
	res, err := cmdutil.Call(ctx, s, s.Search.ListFacets, req)
	if err != nil {
		return nil // the update has succeeded, and this is only advice
	}
	return res.GetUnknownKeys()
}

// metadataFields returns the plain names in a list such as "name^3, cost, internal_*" as fields of facets.
func metadataFields(list string) (fields []string) {
	for entry := range strings.SplitSeq(list, ",") {
		name, _, _ := strings.Cut(entry, "^")
		name = strings.TrimPrefix(strings.TrimSpace(name), "metadata.")
		if field := "metadata." + name; name != "" && !strings.ContainsAny(name, `*"`) &&
			!slices.Contains(fields, field) {
			fields = append(fields, field)
		}
	}
	return fields[:min(len(fields), maxCheckedFields)]
}

// likelyTypos returns the unknown keys that resemble another key. The others may be fields that are too long for
// metadata. A setting's name ignores case and covers nested fields, so such a resemblance is a match.
func likelyTypos(unknown []*granaryv1.UnknownKey) []*granaryv1.UnknownKey {
	return slices.DeleteFunc(unknown, func(k *granaryv1.UnknownKey) bool {
		isCovered := strings.HasPrefix(strings.ToLower(k.GetSuggestion())+".", strings.ToLower(k.GetKey())+".")
		return k.GetSuggestion() == "" || isCovered
	})
}

// noteUnknownRankingFields names a popularity or group field that no document has. Unlike searched and hidden fields,
// these must be exact metadata keys.
func noteUnknownRankingFields(
	ctx context.Context,
	s *cmdutil.Session,
	out *output.Printer,
	kb string,
	set *granaryv1.RetrievalConfig,
) {
	popularity, _ := settings.ParsePopularityField(set.GetPopularityField())

	var fields []string
	for _, key := range slices.Compact([]string{popularity, settings.MetadataKeyOf(set.GetGroupBy())}) {
		if key != "" {
			fields = append(fields, "metadata."+strconv.Quote(key))
		}
	}
	out.NoteUnknownKeys(unknownKeys(ctx, s, kb, fields))
}
