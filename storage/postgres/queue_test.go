package postgres

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/internal/breaker"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/fair"
)

// queuedPools returns the queue and the breaker of a pool of one connection. Its operations need no server.
func queuedPools(t *testing.T, answers func() int64) tenantPools {
	breakers := breaker.New(breaker.Config{Logger: slog.New(slog.DiscardHandler)})
	t.Cleanup(breakers.Close)

	queue := &connQueue{Queue: fair.New(fair.Config{Slots: 1}), answers: answers}
	return tenantPools{
		pool:    &pool{timeout: bulkTimeout, acquireTimeout: connectTimeout, queue: queue},
		breaker: breakers.For(breaker.Database, "bulk").WithRules(breaker.Rules{IsFailure: isServerDown}),
	}
}

// runWithoutServer calls do where an operation would take its connection.
func runWithoutServer(t *testing.T, p tenantPool, do func()) error {
	return p.guarded(t.Context(), func(*pool, context.Context, func(context.Context, batchQuerier) error) error {
		do()
		return nil
	}, nil)
}

// flood starts operations of a tenant, and returns a function that waits for their end.
func flood(t *testing.T, p tenantPools, n int, do func()) (wait func()) {
	var all sync.WaitGroup
	for range n {
		all.Go(func() {
			err := runWithoutServer(t, p.forTenant("noisy"), do)
			if err != nil && !errors.Is(err, storeapi.ErrUnavailable) {
				t.Error(err)
			}
		})
	}
	synctest.Wait()
	return all.Wait
}

func everySecond() int64 { return time.Now().Unix() }

func TestAnotherTenantGetsTheNextConnection_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, served := queuedPools(t, everySecond), 0
		defer flood(t, p, 50, func() { time.Sleep(time.Second); served++ })()

		before := 0
		err := runWithoutServer(t, p.forTenant("quiet"), func() { before = served })
		if err != nil || before != 1 {
			t.Errorf("served after %d operations of the other tenant: %v", before, err)
		}
	})
}

func TestAFullPoolOpensTheBreakerOnlyIfTheServerIsSilent_B6(t *testing.T) {
	for isSilent, answers := range map[bool]func() int64{false: everySecond, true: func() int64 { return 0 }} {
		synctest.Test(t, func(t *testing.T) {
			p := queuedPools(t, answers)
			defer flood(t, p, 50, func() { time.Sleep(time.Hour) })()

			time.Sleep(bulkTimeout + time.Second)
			if phase := p.breaker.State().Phase; (phase != breaker.Closed) != isSilent {
				t.Errorf("the server is silent: %v; the breaker is %v", isSilent, phase)
			}
		})
	}
}
