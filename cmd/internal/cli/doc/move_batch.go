package doc

import (
	"cmp"
	"context"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// minBatchedMoves is the number of moved files from which batches save enough calls.
const minBatchedMoves = 8

// moveInBatches gives the documents of moved files their new origins and names, so that renaming a folder takes few
// API calls. It removes the move from each step where that succeeded. Other steps are unchanged, so [adder.do] moves
// their documents or reports why it cannot. A server of an earlier release moves none.
func (ad *adder) moveInBatches(ctx context.Context, steps []step) {
	var moved []*step
	for i := range steps {
		if steps[i].oldOrigin != "" && steps[i].err == nil {
			moved = append(moved, &steps[i])
		}
	}
	if len(moved) < minBatchedMoves {
		return
	}

	for batch := range slices.Chunk(moved, maxBatchDocuments) {
		request := &granaryv1.BatchUpdateDocumentsRequest{Parent: ad.kb, RequestId: cmdutil.RequestID()}
		for _, s := range batch {
			request.Updates = append(request.Updates, &granaryv1.MetadataUpdate{
				DocumentId:  path.Base(s.doc.GetName()),
				Origin:      s.from,
				DisplayName: ad.updateRequest(*s).GetDocument().GetDisplayName(),
			})
		}

		response, err := cmdutil.CallWithRetry(ctx, ad.session, ad.session.Docs.BatchUpdateDocuments, request)
		if err != nil || len(response.GetResults()) != len(batch) {
			return
		}
		for i, result := range response.GetResults() {
			if result.GetOutcome() == granaryv1.RecordOutcome_RECORD_OUTCOME_UPDATED {
				batch[i].markMoved(request.GetUpdates()[i])
			}
		}
	}
}

// markMoved reduces a step to what is left after its document has been moved.
func (s *step) markMoved(update *granaryv1.MetadataUpdate) {
	s.oldOrigin = ""
	if s.send {
		s.doc = nil // the upload finds the document by its new origin
		return
	}

	s.isMoved = true
	s.doc = proto.CloneOf(s.doc)
	s.doc.Origin = update.GetOrigin()
	s.doc.DisplayName = cmp.Or(update.GetDisplayName(), s.doc.GetDisplayName())
}
