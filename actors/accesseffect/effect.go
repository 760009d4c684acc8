// Package accesseffect reports what a change of an access rule does: which documents it covers, who gains and loses
// them, and what it fails to achieve (M11). Previews and real changes of every kind of rule get their report here.
//
// Invariants:
//
//   - A report is computed off the mailbox, from a [kb.AccessChange], and changes nothing.
//   - It names and counts only documents that the caller sees (INV17).
//   - Only an admin of the knowledge base learns what rules contain, or who is in which group. Only an admin of the
//     tenant learns which groups and keys exist.
package accesseffect

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/actors/retrieval"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/principal"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The lengths of a report's lists, which the API documents.
const (
	maxFolders = 20
	maxEntries = 50
)

// Request asks for the report of one change.
type Request struct {
	Change        *kb.AccessChange
	KnowledgeBase string

	IsAdmin       bool     // of the knowledge base
	IsTenantAdmin bool     // so the caller may list groups and keys
	Stated        []string // the principals that the caller's request names

	// ListAudiences asks the tenant.
	ListAudiences func(ctx context.Context, principals []string) (*nodev1.Audiences, error)
}

// Report is the effect of a change, and the warnings that follow from it.
type Report struct {
	Effect   *granaryv1.AccessEffect
	Warnings []string
}

// Compute returns the report of a change. After an error, it has only the warnings that were known by then.
func Compute(ctx context.Context, r Request) (Report, error) {
	coverage, err := r.Change.Cover(ctx)
	if err != nil {
		return Report{}, err
	}
	report := Report{Warnings: coverageWarnings(r.Change, coverage)}

	principals, isComplete := coverage.Principals()
	known, err := r.ListAudiences(ctx, principals)
	if err != nil {
		return report, err
	}
	audiences := audiencesOf(known, r.IsAdmin)

	effect := &granaryv1.AccessEffect{
		DocumentCount: int64(coverage.Documents),
		Folders:       foldersProto(coverage.Folders, r.Change.Subject.Folder),
		FolderCount:   int64(len(coverage.Folders)),
		PublicKeys:    r.publicKeys(ctx, coverage, known.GetPublicKeys()),
		ListsOnly:     !r.IsAdmin,
		Partial:       coverage.Partial || r.IsAdmin && (!isComplete || known.GetPartial()),
	}
	if r.IsTenantAdmin {
		effect.UnknownGroups = unknownGroups(r.Change.Now, known)
	}

	exclusions := r.exclusions(coverage, audiences)
	for _, e := range first(exclusions, maxEntries) {
		effect.Exclusions = append(effect.Exclusions, &granaryv1.AccessExclusion{
			Principal:   e.Principal,
			Folder:      e.Folder,
			Uncertain:   e.IsUncertain,
			Denied:      e.IsDenied,
			Explanation: r.explain(e, []string{e.Principal}),
		})
	}

	gains, losses := r.compare(coverage, audiences, exclusions)
	effect.Gains, effect.Losses = readersProto(gains), readersProto(losses)
	effect.Partial = effect.GetPartial() || max(len(gains), len(losses), len(exclusions)) > maxEntries

	if err := ctx.Err(); err != nil { // the counts of public keys may be too low
		return report, err
	}
	report.Effect = effect
	report.Warnings = slices.Concat(report.Warnings, r.exclusionWarnings(exclusions), r.publicKeyWarnings(effect))
	return report, nil
}

// audiencesOf converts the tenant's answer. For a caller who is no admin, it forgets which groups exist and overlap.
func audiencesOf(known *nodev1.Audiences, isAdmin bool) (all []kb.Audience) {
	for _, a := range known.GetAudiences() {
		audience := kb.Audience{
			Principals:   a.GetPrincipals(),
			Reader:       wire.ReaderOf(a.GetReader()),
			SeesAll:      a.GetSeesAll(),
			HasMembers:   a.GetHasMembers(),
			FromAccounts: a.GetFromAccounts(),
		}
		if isAdmin || len(audience.Principals) == 1 {
			all = append(all, audience)
		}
	}
	return all
}

// exclusions returns those that the caller may learn of. An editor is told about the users whom they name. Whether the
// members of a group pass would tell them about the group, so for them that is always uncertain.
func (r Request) exclusions(coverage *kb.Coverage, audiences []kb.Audience) []kb.Exclusion {
	if r.IsAdmin {
		return coverage.Exclusions(audiences)
	}

	stated := make(map[string]bool)
	for _, p := range principal.NormalizeAll(r.Stated) {
		stated[p] = true
	}

	var all []kb.Exclusion
	for _, e := range coverage.Exclusions(audiences) {
		// An editor chooses the sources of an answer and their rules, and so could test anybody against any group.
		if stated[principal.Unqualified(e.Principal)] && !isGroup(e.Principal) && e.Folder != "" {
			e.IsDenied = false
			all = append(all, e)
		}
	}

	var literal []kb.Audience
	for _, p := range slices.Sorted(maps.Keys(stated)) {
		if isGroup(p) {
			literal = append(literal, kb.Audience{Principals: []string{p}, Reader: new(kb.NewReader([]string{p}))})
		}
	}
	for _, e := range coverage.Exclusions(literal) {
		e.IsDenied, e.IsUncertain = false, true
		all = append(all, e)
	}
	return all
}

func isGroup(p string) bool { return strings.HasPrefix(p, kb.GroupPrefix) }

func (r Request) compare(
	coverage *kb.Coverage,
	audiences []kb.Audience,
	exclusions []kb.Exclusion,
) (gains, losses []kb.ReaderChange) {
	if r.IsAdmin {
		return coverage.Compare(audiences)
	}

	gains, losses = coverage.CompareLists(r.Stated)
	isExcluded := func(c kb.ReaderChange) bool {
		return slices.ContainsFunc(exclusions, func(e kb.Exclusion) bool {
			return !e.IsUncertain && slices.Contains(c.Principals, e.Principal)
		})
	}
	return slices.DeleteFunc(gains, isExcluded), losses
}

func readersProto(changes []kb.ReaderChange) (out []*granaryv1.ReaderEffect) {
	for _, c := range first(changes, maxEntries) {
		entry := &granaryv1.ReaderEffect{Principals: c.Principals, DocumentCount: int64(c.Documents)}
		for _, principals := range c.Exceptions {
			entry.Exceptions = append(entry.Exceptions, &granaryv1.ReaderEffect{Principals: principals})
		}
		out = append(out, entry)
	}
	return out
}

// foldersProto lists some folders. Those outside the restricted one come first, because they are the surprise.
func foldersProto(counts map[string]int, restricted string) (out []*granaryv1.FolderEffect) {
	var outside, inside []string
	for _, folder := range slices.Sorted(maps.Keys(counts)) {
		if kb.IsInFolder(folder, cmp.Or(restricted, kb.RootFolder)) {
			inside = append(inside, folder)
		} else {
			outside = append(outside, folder)
		}
	}

	for _, folder := range first(append(outside, inside...), maxFolders) {
		out = append(out, &granaryv1.FolderEffect{Folder: folder, DocumentCount: int64(counts[folder])})
	}
	return out
}

func (r Request) publicKeys(
	ctx context.Context,
	coverage *kb.Coverage,
	keys []*nodev1.PublicAudience,
) (out []*granaryv1.PublicKeyEffect) {
	filters := make([]func(*kb.Document) bool, len(keys))
	for i, k := range keys {
		filters[i] = retrieval.WithScopeFilter(&kb.Reader{}, k.GetFilter()).Filter
	}
	gained, lost := coverage.CountPublic(ctx, filters)

	for i, k := range keys {
		if gained[i]+lost[i] > 0 {
			out = append(out, &granaryv1.PublicKeyEffect{
				Name:        "apiKeys/" + k.GetId(),
				DisplayName: k.GetDisplayName(),
				GainedCount: int64(gained[i]),
				LostCount:   int64(lost[i]),
			})
		}
	}

	if len(out) > 0 && !r.IsTenantAdmin {
		return []*granaryv1.PublicKeyEffect{
			{GainedCount: int64(slices.Max(gained)), LostCount: int64(slices.Max(lost))},
		}
	}
	return out
}

func unknownGroups(rule *kb.AccessRule, known *nodev1.Audiences) (groups []string) {
	named := rule.Principals()
	for _, a := range known.GetAudiences() {
		p := a.GetPrincipals()[0]
		if _, isNamed := slices.BinarySearch(named, p); isNamed && len(a.GetPrincipals()) == 1 && isGroup(p) &&
			!a.GetKnown() {
			groups = append(groups, p)
		}
	}
	return first(groups, maxEntries)
}

func first[T any](list []T, n int) []T { return list[:min(len(list), n)] }
