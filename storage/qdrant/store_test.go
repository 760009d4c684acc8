package qdrant_test

import (
	"context"
	"crypto/tls"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	qd "github.com/qdrant/go-client/qdrant"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
)

func attempt() storeapi.Attempt {
	return storeapi.Attempt{
		Scope:    storeapi.Scope{Tenant: "acme", UID: uuid.NewString()},
		Document: "d",
		Version:  1,
		ID:       uuid.NewString(),
	}
}

var twoPoints = []storeapi.Point{{Vectors: [][]float32{{1, 0}}}, {Ordinal: 1, Vectors: [][]float32{{0, 1}, {1, 1}}}}

func wantReason(t *testing.T, err error, reason string) {
	t.Helper()
	if e, ok := errors.AsType[*storeapi.VectorStoreError](err); !ok || e.Reason != reason {
		t.Errorf("%v, want %s", err, reason)
	}
}

// Requests fail only while a killed server is down, and its data survives.
func TestPointsSurviveAKill_E3(t *testing.T) {
	onEachServer(t, "", func(t *testing.T, server server) {
		if p, ok := server.(*qdranttest.Program); ok && p.Foreign() {
			t.Skip("the test did not start this Qdrant")
		}
		s, a := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute}), attempt()
		if err := s.PutPoints(t.Context(), a, "m", twoPoints); err != nil {
			t.Fatal(err)
		}
		server.Stop()
		wantReason(t, s.Ping(t.Context()), storeapi.ReasonVectorsUnavailable)
		wantReason(t, s.PutPoints(t.Context(), a, "m", twoPoints), storeapi.ReasonVectorsUnavailable)
		wantReason(t, s.DeletePoints(t.Context(), a.Scope, []string{a.ID}), storeapi.ReasonVectorsUnavailable)
		_, _, err := s.NearestPoints(t.Context(), a.Scope, storeapi.NearestQuery{
			Model:   "m",
			Limit:   1,
			Vectors: []storeapi.SpaceVector{{Vector: []float32{1, 0}}},
		})
		wantReason(t, err, storeapi.ReasonVectorsUnavailable)
		server.Start()
		for s.Ping(t.Context()) != nil { // the client reconnects by itself
			time.Sleep(10 * time.Millisecond)
		}
		if n, err := s.CountPoints(t.Context(), a, "m"); err != nil || n != 2 {
			t.Errorf("%d points, %v", n, err)
		}
	})
}

func TestWrongAPIKeyIsReported_E3(t *testing.T) {
	onEachServer(t, "secret", func(t *testing.T, server server) {
		for _, key := range []string{"", "other"} {
			wantReason(
				t,
				open(
					t,
					qdrant.Config{Address: server.Addr(), APIKey: func() string { return key }, Timeout: time.Minute},
				).Ping(
					t.Context(),
				),
				storeapi.ReasonVectorsUnauthorized,
			)
		}
		err := open(
			t,
			qdrant.Config{Address: server.Addr(), APIKey: func() string { return "secret" }, Timeout: time.Minute},
		).Ping(
			t.Context(),
		)
		if err != nil {
			t.Error(err)
		}
	})
}

// A request to an unresponsive server times out, and a canceled one returns the caller's error.
func TestUnresponsiveServerTimesOut_E2(t *testing.T) {
	server := qdranttest.New(t, "")
	release := make(chan struct{})
	server.On(func(ctx context.Context, _ string, _ any) error {
		select {
		case <-release:
		case <-ctx.Done():
		}
		return ctx.Err()
	})
	defer close(release)
	wantReason(
		t,
		open(t, qdrant.Config{Address: server.Addr(), Timeout: 50 * time.Millisecond}).Ping(t.Context()),
		storeapi.ReasonVectorsTimeout,
	)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := open(t, qdrant.Config{Address: server.Addr()}).Ping(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("of a caller who gave up: %v", err)
	}
}

func TestTLSClientRejectsAPlaintextServer(t *testing.T) {
	server := qdranttest.New(t, "")
	s := open(t, qdrant.Config{
		Address: server.Addr(),
		TLS:     &tls.Config{MinVersion: tls.VersionTLS12},
		Timeout: time.Minute,
	})
	wantReason(t, s.Ping(t.Context()), storeapi.ReasonVectorsUnavailable)
}

func TestDeletedCollectionIsRecreated(t *testing.T) {
	onEachServer(t, "", func(t *testing.T, server server) {
		prefix := uuid.NewString() // so that the test deletes only its own collections
		s := open(t, qdrant.Config{Address: server.Addr(), Timeout: time.Minute, Prefix: prefix})
		a := attempt()
		model := uuid.NewString()
		if err := s.PutPoints(t.Context(), a, model, twoPoints); err != nil {
			t.Fatal(err)
		}
		conn, err := grpc.NewClient(server.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()
		collections := qd.NewCollectionsClient(conn)
		list, err := collections.List(t.Context(), &qd.ListCollectionsRequest{})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range list.GetCollections() {
			if !strings.HasPrefix(c.GetName(), prefix+"_") {
				continue
			}
			if _, err := collections.Delete(
				t.Context(),
				&qd.DeleteCollection{CollectionName: c.GetName()},
			); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.PutPoints(t.Context(), a, model, twoPoints); err != nil {
			t.Fatal(err)
		}
		if n, err := s.AttemptPoints(t.Context(), a.Scope, model); err != nil || n[a.ID] != 2 {
			t.Errorf("%v, %v", n, err)
		}
	})
}
