package qdrant_test

import (
	"testing"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

// While the server is unavailable, the breaker rejects requests with the cause. Its probe detects the recovery.
func TestBreakerOpensDuringAnOutageAndRecovers_E1(t *testing.T) {
	server := qdranttest.New(t, "")
	set := breaker.New(breaker.Config{Settings: map[string]breaker.Settings{breaker.VectorStore: {Pause: time.Hour}}})
	defer set.Close()
	s, a := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, Breakers: set}), attempt()
	if err := s.PutPoints(t.Context(), a, "m", twoPoints); err != nil {
		t.Fatal(err)
	}
	if o := s.Outage(); o != (storeapi.VectorOutage{}) {
		t.Errorf("at first: %+v", o)
	}
	server.Stop()
	for range 5 {
		wantReason(t, s.PutPoints(t.Context(), a, "m", twoPoints), storeapi.ReasonVectorsUnavailable)
	}
	wantReason(t, s.Outage().Err, storeapi.ReasonVectorsUnavailable)
	for _, is := range set.States() {
		if is.Operation == "write" && (is.Phase != breaker.Open || is.RejectedOpen == 0) {
			t.Errorf("while it is away: %+v", is)
		}
	}
	before := time.Now()
	server.Start()
	for s.Outage().Err != nil {
		time.Sleep(10 * time.Millisecond)
	}
	if back := s.Outage().RecoveredAt; back.Before(before) {
		t.Errorf("back at %v, it was not before %v", back, before)
	}
	for s.PutPoints(t.Context(), a, "m", twoPoints) != nil { // a half-open breaker admits only some requests
		time.Sleep(10 * time.Millisecond)
	}
}

func TestRejectedRequestsDoNotOpenTheBreaker_E1(t *testing.T) {
	server := qdranttest.New(t, "")
	set := breaker.New(breaker.Config{})
	defer set.Close()
	s, a := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, Breakers: set}), attempt()
	mixed := []storeapi.Point{{Vectors: [][]float32{{1, 0}, {1, 0, 0}}}}
	for range 5 {
		wantReason(t, s.PutPoints(t.Context(), a, "m", mixed), storeapi.ReasonVectorsRejected)
	}
	if err := s.PutPoints(t.Context(), a, "m", twoPoints); err != nil || s.Outage().Err != nil {
		t.Errorf("%v, %v", err, s.Outage().Err)
	}
}
