package qdrant_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

func TestTheHealthIsThatOfTheShards_E6(t *testing.T) {
	server := qdranttest.New(t, "")
	s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute})
	must(t, s.PutPoints(t.Context(), attempt(), "m", twoPoints[:1]))

	for fault, want := range map[qdranttest.Fault]qdrant.ProblemKind{
		qdranttest.NoFault:     "",
		qdranttest.ReplicaDown: qdrant.ReplicasDead,
		qdranttest.ShardDown:   qdrant.ShardsUnavailable,
		qdranttest.EmptyPeer:   qdrant.ShardsUnavailable,
		qdranttest.CopyMissing: qdrant.CopiesMissing,
	} {
		server.SetFault(fault)
		problems, err := s.Inspect(t.Context())
		must(t, err)

		var got qdrant.ProblemKind
		for _, p := range problems {
			got += p.Kind
		}
		if got != want {
			t.Errorf("fault %d: %q, want %q", fault, got, want)
		}
	}
}

func TestThePeerThatLacksACollectionIsNotBelieved_E6_M4(t *testing.T) {
	server := qdranttest.New(t, "")
	s, ctx, a := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute}), t.Context(), attempt()
	p := twoPoints[0]
	query := storeapi.NearestQuery{
		Model:   "m",
		Limit:   1,
		Vectors: []storeapi.SpaceVector{{Space: p.Space, Vector: p.Vectors[0]}},
	}

	// Before the first write, there is no collection, and that is no fault.
	_, _, err := s.NearestPoints(ctx, a.Scope, query)
	must(t, err)
	must(t, s.PutPoints(ctx, a, "m", twoPoints))

	server.SetFault(qdranttest.EmptyPeer)
	_, _, err = s.NearestPoints(ctx, a.Scope, query)
	wantReason(t, err, storeapi.ReasonVectorsUnavailable)
	wantReason(t, s.EraseScopePoints(ctx, a.Scope), storeapi.ReasonVectorsUnavailable)
	_, err = s.AttemptPoints(ctx, a.Scope, "m")
	wantReason(t, err, storeapi.ReasonVectorsUnavailable)
}

func TestWritesWaitForAnUnavailableShard_E3_E6(t *testing.T) {
	server, breakers := qdranttest.New(t, ""), breaker.New(breaker.Config{})
	defer breakers.Close()
	s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, Breakers: breakers})
	must(t, s.PutPoints(t.Context(), attempt(), "m", twoPoints))

	server.SetFault(qdranttest.ShardDown)
	for s.Outage().Err == nil {
		wantReason(t, s.PutPoints(t.Context(), attempt(), "m", twoPoints), storeapi.ReasonVectorsUnavailable)
	}

	// The server lists its collections all along, which must not pass for a recovery.
	failedChecks := func() (n int64) {
		for _, state := range breakers.States() {
			n += state.FailedProbes
		}
		return n
	}
	for failedChecks() < 2 {
		if time.Sleep(50 * time.Millisecond); s.Outage().Err == nil {
			t.Fatal("the outage ended while the shard was down")
		}
	}

	server.SetFault(qdranttest.NoFault)
	for s.Outage().Err != nil {
		time.Sleep(50 * time.Millisecond)
	}
}
