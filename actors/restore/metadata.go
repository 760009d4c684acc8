package restore

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/actors/internal/wire"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// A change of metadata can hide a document from a scoped token. The server does not know the filters of those
// tokens, so it treats every change as a revocation.

const (
	metadataSuffix = "/metadata"
	maxExamples    = 10 // documents that a warning names
)

// isMetadataItem tells a document's metadata from an item whose id is "metadata".
func isMetadataItem(name string) bool {
	const pattern = "knowledgeBases/*/documents/*" + metadataSuffix
	restored, _ := path.Match(pattern, name)
	replayed, _ := path.Match("tenants/*/"+pattern, name)
	return restored || replayed
}

// readNewer is [job.readKnowledgeBase] for a journal that shares its events up to common with a restored knowledge
// base. It uses no snapshot, because the last metadata of a replaced text is only in the events.
func (j *job) readNewer(
	ctx context.Context,
	store Store,
	restored *kb.KB,
	common int64,
) (*kb.KB, kb.MetadataChanges, error) {
	id := storeapi.Identity{Kind: grain.KindKB, Tenant: j.SourceTenant, ID: restored.ID()}
	owner, err := store.Owner(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	newer, changes := kb.New(id.ID), kb.MetadataChanges{}
	newer.ResetTo(owner.Erased)
	lost := make(map[string]bool) // documents whose changes were erased with them
	err = replayDecoded(
		ctx,
		store,
		id,
		storeapi.Chain{Seq: owner.Erased, Hash: owner.Anchor},
		func(e storeapi.Event, decoded kb.Event) (err error) {
			document := kb.Subject(decoded)
			before := newer.Document(document)
			err = newer.Apply(e.Seq, e.Time, decoded)

			switch {
			case e.Seq <= common:
			case !storeapi.IsRedacted(e.Type, e.Data):
				changes.Observe(restored.Document(document), before, newer.Document(document))
			case setsMetadata(decoded) && restored.Document(document) != nil:
				lost[document] = true
			}
			return err
		},
	)
	isTruncated := newer.Revision() < owner.Head // the journal was erased while it was read
	if err != nil || isTruncated || newer.Phase() != kb.PhaseActive || newer.Importing() {
		return nil, nil, err
	}

	j.warnOfLostMetadata(restored.ID(), slices.Sorted(maps.Keys(lost)))
	return newer, changes, nil
}

func setsMetadata(e kb.Event) bool {
	switch e.(type) {
	case *kb.DocumentAdded, *kb.DocumentUpdated:
		return true
	}
	return false
}

// warnOfLostMetadata names the erased documents that come back without their last changes.
func (j *job) warnOfLostMetadata(knowledgeBase string, ids []string) {
	ids = slices.DeleteFunc(ids, func(id string) bool {
		name := wire.DocumentName(knowledgeBase, id)
		return !slices.ContainsFunc(j.BringBack, func(item string) bool {
			return item == allItems || strings.HasSuffix(item, name) // a replay's items start with the tenant
		})
	})

	if len(ids) > 0 {
		j.warn("%s: documents that come back with the metadata of the backup, because their later changes "+
			"were erased with them: %d (%s). Check them if scoped tokens filter by metadata.",
			knowledgeBase, len(ids), strings.Join(ids[:min(len(ids), maxExamples)], ", "))
	}
}

func (j *job) warnOfOmittedMetadata(restored, newer *kb.KB, changes kb.MetadataChanges) {
	var ids []string
	for d := range restored.Documents.All {
		if now := newer.Document(d.ID); now != nil && now.State != kb.StateDeleting && now.Created.Equal(d.Created) &&
			changes.Omits(d, now) {
			ids = append(ids, d.ID)
		}
	}
	if len(ids) > 0 {
		j.warn(
			"%s: documents whose later version has other metadata than the restored one: %d (%s). Check them if scoped tokens filter by metadata.",
			restored.ID(),
			len(ids),
			strings.Join(ids[:min(len(ids), maxExamples)], ", "),
		)
	}
}

// replayMetadata changes archives first. Their members follow, and are set back, because each has an item of its own.
func (r replayer) replayMetadata(ctx context.Context, present *kb.KB, changes kb.MetadataChanges) {
	resets := make(map[string][]*nodev1.KnowledgeBaseCall)
	for d := range present.Documents.All {
		if _, ok := changes[d.Archive()]; ok && d.State != kb.StateDeleting {
			resets[d.Archive()] = append(resets[d.Archive()],
				setMetadataCall(wire.DocumentName(present.ID(), d.ID), kb.Description{
					Name:     d.Name,
					Metadata: d.Metadata,
					Types:    d.Types,
				}))
		}
	}
	for _, archives := range []bool{true, false} {
		for d := range present.Documents.All {
			if is, ok := changes[d.ID]; ok && d.State != kb.StateDeleting &&
				present.Documents.HasMembers(d.ID) == archives {
				name := wire.DocumentName(present.ID(), d.ID)
				r.repeatInKnowledgeBase(
					ctx,
					present.ID(),
					name+metadataSuffix,
					append([]*nodev1.KnowledgeBaseCall{setMetadataCall(name, is)}, resets[d.ID]...)...)
			}
		}
	}
}

func setMetadataCall(document string, is kb.Description) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{
		Operation: &nodev1.KnowledgeBaseCall_UpdateDocument{UpdateDocument: &granaryv1.UpdateDocumentRequest{
			Document: &granaryv1.Document{
				Name:          document,
				DisplayName:   is.Name,
				Metadata:      is.Metadata,
				TypedMetadata: wire.TypedMetadataProto(is.Metadata, is.Types),
			},
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"display_name", "metadata", "typed_metadata"}}}},
	}
}
