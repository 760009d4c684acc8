package clusterops

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"granary.dev/granary/actors/grain"
	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdrant"
)

// The repair of Qdrant has two stages. It refills the knowledge bases one by one, and then has the shards copied, so
// that no copy is made of a collection that is still being filled. A position is the stage, and in the first one the
// last knowledge base that is done: "fill TENANT/ID".
const (
	stageFill = "fill"
	stageCopy = "copy"

	// repairTime is the time after which a call begins no further knowledge base.
	repairTime = 2 * time.Second
	repairPage = 100

	// breakerTime is the time that the circuit breaker of a knowledge base's node gets to close. It is open if writes
	// failed just before the repair deleted a broken collection.
	breakerTime  = 10 * time.Second
	breakerRetry = 500 * time.Millisecond
)

// RepairVectors implements operator.Overview.
func (s *Service) RepairVectors(ctx context.Context, from string) (*v1.RepairVectorsResponse, error) {
	if s.cfg.Qdrant == nil {
		return nil, apierror.Errorf(apierror.CodeFailedPrecondition, apierror.ReasonNoVectorStore,
			"There is nothing to repair, because qdrant.url is not set.")
	}

	switch stage, after, _ := strings.Cut(from, " "); stage {
	case "":
		if err := s.prepareRepair(ctx); err != nil {
			return nil, err
		}
		return s.refill(ctx, "")
	case stageFill:
		return s.refill(ctx, after)
	case stageCopy:
		return s.restoreCopies(ctx), nil
	}
	return nil, apierror.Errorf(apierror.CodeInvalidArgument, apierror.ReasonPageTokenInvalid,
		"The page token is invalid for a repair. Start again without a page token.")
}

// prepareRepair fails at once if Qdrant could take no vectors, instead of for each knowledge base in turn.
func (s *Service) prepareRepair(ctx context.Context) error {
	if err := s.cfg.Qdrant.DropBrokenCollections(ctx); err != nil {
		return refuseRepair(describeVectorError(err))
	}
	return s.checkShards(ctx)
}

// checkShards fails unless every shard has an active replica.
func (s *Service) checkShards(ctx context.Context) error {
	problems, err := s.cfg.Qdrant.Inspect(ctx)
	if err != nil {
		return refuseRepair(describeVectorError(err))
	}

	for _, p := range problems {
		if p.Kind == qdrant.ShardsUnavailable {
			return refuseRepair(fmt.Sprintf("%s. %s", p, p.Remedy()))
		}
	}
	return nil
}

func refuseRepair(why string) error {
	return apierror.Errorf(apierror.CodeUnavailable, apierror.ReasonUnavailable, "%s", why)
}

// refill repairs the knowledge bases that follow after, which is TENANT/ID or "".
func (s *Service) refill(ctx context.Context, after string) (*v1.RepairVectorsResponse, error) {
	q := storeapi.OwnerQuery{Kind: grain.KindKB, Limit: repairPage}
	if tenant, id, ok := strings.Cut(after, "/"); ok {
		q.After = storeapi.Identity{Kind: grain.KindKB, Tenant: tenant, ID: id}
	}
	owners, err := s.cfg.Store.Owners(ctx, q)
	if err != nil || len(owners) == 0 {
		return &v1.RepairVectorsResponse{NextPageToken: stageCopy}, err
	}

	out, began := &v1.RepairVectorsResponse{}, time.Now()
	for _, owner := range owners {
		if time.Since(began) > repairTime || !s.refillOne(ctx, owner.Identity, out) {
			break
		}
		after = owner.Identity.Tenant + "/" + owner.Identity.ID
	}

	out.NextPageToken = stageFill + " " + after
	return out, ctx.Err()
}

// refillOne adds what it did to out, and reports whether it is done with the knowledge base.
func (s *Service) refillOne(ctx context.Context, id storeapi.Identity, out *v1.RepairVectorsResponse) bool {
	name := id.Tenant + "/" + id.ID
	checked, err := s.askForRepair(ctx, id)
	if apierror.Is(err, apierror.ReasonKnowledgeBaseNotFound) {
		return true
	}
	if err != nil {
		out.Problems = append(out.Problems, fmt.Sprintf("%s was not repaired: %v", name, err))
		return true
	}

	out.WrittenChunks += checked.GetWrittenChunks()
	out.RemovedChunks += checked.GetRemovedChunks()
	if checked.GetWrittenChunks() > 0 {
		s.dropCachedResults(ctx, id)
	}

	switch {
	case checked.GetMissingDocuments() > 0 && checked.GetWrittenChunks() > 0:
		out.Unfinished, out.UnfinishedChunks = name, checked.GetMissingChunks()
		return false
	case checked.GetMissingDocuments() > 0:
		out.Problems = append(out.Problems, fmt.Sprintf(
			"%s still lacks the vectors of %d chunks. Run granary kb check %s --repair --timeout 5m as its admin.",
			name, checked.GetMissingChunks(), id.ID))
	case checked.GetVectors() != "embedded":
		out.KnowledgeBaseCount++
	}
	return true
}

// askForRepair retries only while Qdrant is healthy, so that an outage does not cost each knowledge base the wait.
func (s *Service) askForRepair(ctx context.Context, id storeapi.Identity) (*v1.CheckKnowledgeBaseResponse, error) {
	for began := time.Now(); ; {
		reply, err := grain.AskKB(ctx, s.cfg.Asker, id.Tenant, id.ID, &nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_Check{Check: &v1.CheckKnowledgeBaseRequest{Repair: true}},
		})
		mayRetry := apierror.Is(err, apierror.ReasonUnavailable) && time.Since(began) < breakerTime
		if !mayRetry || s.checkShards(ctx) != nil {
			return reply.GetChecked(), err
		}

		if err := ctxtime.Sleep(ctx, breakerRetry); err != nil {
			return nil, err
		}
	}
}

// dropCachedResults is needed while an upgrade can be rolled back. Afterwards, a repair's commit outdates them.
func (s *Service) dropCachedResults(ctx context.Context, id storeapi.Identity) {
	pattern := storeapi.CachePattern{Kind: storeapi.CachedSearchResults, Tenant: id.Tenant, KnowledgeBase: id.ID}
	_, _ = s.Drop(ctx, pattern) // it fails only with ctx
}

// restoreCopies starts the next copies of shards. Once there are none, it ends the repair with what is still wrong.
func (s *Service) restoreCopies(ctx context.Context) *v1.RepairVectorsResponse {
	copying, copyErr := s.cfg.Qdrant.Replicate(ctx)
	if copyErr == nil && copying > 0 {
		return &v1.RepairVectorsResponse{NextPageToken: stageCopy, CopyingCount: int64(copying)}
	}

	out := &v1.RepairVectorsResponse{}
	problems, err := s.cfg.Qdrant.Inspect(ctx)
	if err := cmp.Or(copyErr, err); err != nil {
		out.Problems = append(out.Problems, describeVectorError(err))
	}
	for _, p := range problems {
		out.Problems = append(out.Problems, fmt.Sprintf("%s. %s", p, p.Remedy()))
	}
	return out
}

// describeVectorError leaves out the driver's text.
func describeVectorError(err error) string {
	if failure, ok := errors.AsType[*storeapi.VectorStoreError](err); ok {
		return failure.Message
	}
	if errors.Is(err, qdrant.ErrNoPeers) {
		return "Copies are missing, but Granary " + qdrant.ErrNoPeers.Error() + "."
	}
	return "The vector store did not respond."
}
