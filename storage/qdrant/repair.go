package qdrant

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"

	qd "github.com/qdrant/go-client/qdrant"
)

// DropBrokenCollections deletes the collections that have lost every replica of a shard, because Qdrant can neither
// read nor write them any more. The next write creates them again, and each knowledge base then has to refill them.
// A replica that is merely down keeps its collection.
func (s *Store) DropBrokenCollections(ctx context.Context) error {
	ctx = withoutBreaker(ctx)
	names, err := s.listCollections(ctx)
	if err != nil {
		return err
	}

	return forEachConcurrently(names, func(name string) error {
		readCtx, cancel := context.WithTimeout(ctx, inspectTimeout)
		defer cancel()
		if shards, _ := s.readLayout(readCtx, name); !shards.hasEmptyShard() { // the inspection reports an error
			return nil
		}

		s.cfg.Logger.Warn("deleting a collection of Qdrant that has lost all replicas of a shard", "collection", name)
		_, err := s.collections.Delete(ctx, &qd.DeleteCollection{CollectionName: name})
		return storeError(ctx, err)
	})
}

// Replicate has Qdrant copy each shard that lacks a replica to a peer without one, which it never does by itself. It
// returns the number of copies in progress. Call it until that is 0.
func (s *Store) Replicate(ctx context.Context) (copying int, err error) {
	ctx = withoutBreaker(ctx)
	names, err := s.listCollections(ctx)
	if err != nil {
		return 0, err
	}

	for _, name := range names {
		shards, err := s.readLayout(ctx, name)
		if err != nil {
			return copying, storeError(ctx, err)
		}

		// One copy at a time spares the cluster, which serves meanwhile.
		if len(shards.transfers) > 0 {
			copying += len(shards.transfers)
			continue
		}
		if !shards.lacksCopies() {
			continue
		}

		peers, err := s.listPeers(ctx)
		if err != nil {
			return copying, err
		}
		if next := shards.nextCopy(peers); next != nil {
			if _, err := s.collections.UpdateCollectionClusterSetup(ctx, &qd.UpdateCollectionClusterSetupRequest{
				CollectionName: name,
				Operation:      &qd.UpdateCollectionClusterSetupRequest_ReplicateShard{ReplicateShard: next},
			}); err != nil {
				return copying, storeError(ctx, err)
			}
			copying++
		}
	}
	return copying, nil
}

// nextCopy chooses a shard that lacks a replica, and the peer with the fewest shards for it. It returns nil if no
// copy is possible.
func (l layout) nextCopy(peers []uint64) *qd.ReplicateShard {
	for _, shard := range slices.Sorted(maps.Keys(l.shards)) {
		have := l.shards[shard]
		free := slices.DeleteFunc(slices.Clone(peers), func(peer uint64) bool { _, has := have[peer]; return has })
		if len(have) >= l.replicationFactor || len(have.active()) == 0 || len(free) == 0 {
			continue
		}

		to := slices.MinFunc(free, func(a, b uint64) int { return cmp.Compare(l.shardsOn(a), l.shardsOn(b)) })
		return &qd.ReplicateShard{ShardId: shard, FromPeerId: have.active()[0], ToPeerId: to}
	}
	return nil
}

// ErrNoPeers means that the peers of Qdrant's cluster could not be listed.
var ErrNoPeers = errors.New(
	"cannot list Qdrant's nodes; set qdrant.http_url to its REST port, and let the nodes reach it",
)

// listPeers returns the peers of the cluster that its server can reach.
func (s *Store) listPeers(ctx context.Context) (peers []uint64, err error) {
	var cluster struct {
		Result struct {
			Peers    map[uint64]struct{ URI string }
			Failures map[string]json.RawMessage `json:"message_send_failures"` // by URI
		}
	}
	if err := s.getJSON(ctx, "/cluster", &cluster); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoPeers, err)
	}

	for id, peer := range cluster.Result.Peers {
		if cluster.Result.Failures[peer.URI] == nil {
			peers = append(peers, id)
		}
	}
	slices.Sort(peers)
	return peers, nil
}

func (s *Store) getJSON(ctx context.Context, path string, into any) error {
	if s.cfg.HTTPURL == "" {
		return errors.New("qdrant.url does not have the usual port")
	}
	ctx, cancel := s.withReadTimeout(ctx)
	defer cancel()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.cfg.HTTPURL+path, nil)
	if err != nil {
		return err
	}
	if s.cfg.APIKey != nil && s.cfg.APIKey() != "" {
		request.Header.Set("Api-Key", s.cfg.APIKey())
	}

	// Unlike a client, a transport follows no redirect, which would take the key elsewhere.
	transport := &http.Transport{TLSClientConfig: s.cfg.TLS.Clone(), DisableKeepAlives: true}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()

	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", path, response.Status)
	}
	return json.NewDecoder(io.LimitReader(response.Body, maxResponse)).Decode(into)
}
