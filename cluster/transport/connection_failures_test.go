package transport_test

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/internal/testkit/porttest"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
)

// requestCounts counts how often each request arrived.
type requestCounts struct {
	mu    sync.Mutex
	times map[string]int
}

func (r *requestCounts) add(call *nodev1.Call) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.times == nil {
		r.times = map[string]int{}
	}
	name, _, _ := strings.Cut(string(call.GetRequest()), " ")
	r.times[name]++
}

func (r *requestCounts) count(name string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.times[name]
}

// Connections are cut at any byte under a mixed load. The callers' errors must agree with what the handlers
// received.
func TestErrorsAreAccurateWhenConnectionsAreCut_A4_E5(t *testing.T) {
	noLeaks(t)
	var had requestCounts
	h := &handler{call: func(_ context.Context, call *nodev1.Call, reply func(*nodev1.Reply)) {
		had.add(call)
		go reply(answer(call))
	}}
	n := serve(t, transport.ServerConfig{Handler: h})
	p := newProxy(t, n.addr)
	c := dial(t, transport.Config{})
	c.SetBackoff(time.Millisecond)
	cuts := testsize.Of(40, 10)
	var answered, notSent, lost atomic.Int64
	stop := make(chan struct{})
	// Each wait for a cut is bounded, but the whole test may take long on a busy machine.
	ctx := t.Context()
	var callers sync.WaitGroup
	defer callers.Wait()
	end := sync.OnceFunc(func() { close(stop) })
	defer end()
	for i := range 32 {
		callers.Go(func() {
			for j := 0; ; j++ {
				select {
				case <-stop:
					return
				default:
				}
				name := fmt.Sprintf("%d/%d", i, j)
				body := name + " "
				if i%8 == 0 {
					body += strings.Repeat("x", j%5*100<<10)
				}
				r, err := c.Call(ctx, p.addr, request(body))
				switch {
				case err == nil:
					answered.Add(1)
					if had.count(name) != 1 || string(r.GetReply()) != body {
						t.Errorf("%s was answered; handlers had it %d times", name, had.count(name))
					}
				case errors.Is(err, transport.ErrNotSent):
					notSent.Add(1)
					defer func() {
						if had.count(name) != 0 {
							t.Errorf("%s was not sent; handlers had it %d times", name, had.count(name))
						}
					}()
					runtime.Gosched()
				case errors.Is(err, transport.ErrLost):
					lost.Add(1)
					defer func() {
						if had.count(name) > 1 {
							t.Errorf("%s was lost; handlers had it %d times", name, had.count(name))
						}
					}()
				default:
					t.Errorf("%s: %v", name, err)
					return
				}
			}
		})
	}
	for range cuts {
		before := answered.Load()
		pollUntil(t, "calls are answered", func() bool { return answered.Load() > before+100 })
		p.cut()
	}
	end()
	callers.Wait()
	t.Logf("%d cuts: %d answered, %d lost, %d not sent", cuts, answered.Load(), lost.Load(), notSent.Load())
	if lost.Load() == 0 {
		t.Error("no call was lost: the cuts hit nothing")
	}
}

func TestSilentNodeIsGivenUpWhileCallsWait_E5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		arrived := make(chan struct{}, 1)
		h := &handler{call: func(ctx context.Context, call *nodev1.Call, reply func(*nodev1.Reply)) {
			if string(call.GetRequest()) == "x" {
				reply(answer(call))
				return
			}
			arrived <- struct{}{}
			context.AfterFunc(ctx, func() { reply(nil) })
		}}
		p := serveInMemory(t, transport.ServerConfig{Handler: h})
		c := dialWithDefaults(t, transport.Config{})
		reached := func() bool {
			_, err := c.Call(context.Background(), p.addr, request("x"))
			return err == nil
		}
		pollUntil(t, "the node is reached", reached)
		result := make(chan error, 1)
		go func() {
			_, err := c.Call(context.Background(), p.addr, request("hang"))
			result <- err
		}()
		wait(t, arrived, "call")
		blocked := time.Now()
		p.block()
		err := wait(t, result, "result")
		took := time.Since(blocked)
		if !errors.Is(err, transport.ErrLost) || took < time.Second || took > 2*time.Second {
			t.Errorf("after %v: %v", took, err)
		}
		// A node that accepts connections but never completes the handshake is unreachable too.
		start := time.Now()
		if _, err := c.Call(context.Background(), p.addr, request("x")); !errors.Is(err, transport.ErrNotSent) {
			t.Errorf("a call to a node that does not greet: %v", err)
		}
		if took := time.Since(start); took > time.Second {
			t.Errorf("found out after %v", took)
		}
		p.open()
		pollUntil(t, "the node is reached again", reached)
	})
}

func TestSlowHandlerIsNotSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keepAlive = 750 * time.Millisecond
		h := &handler{call: func(_ context.Context, call *nodev1.Call, reply func(*nodev1.Reply)) {
			time.AfterFunc(2*keepAlive, func() { reply(answer(call)) })
		}}
		n := serveOn(t, network.Addr(), transport.ServerConfig{Handler: h})
		c := dial(t, transport.Config{KeepAlive: keepAlive})
		if got := outcome(t, c, n.addr, request("x")); got != nodev1.Outcome_OUTCOME_REPLY {
			t.Errorf("outcome %v", got)
		}
	})
}

func TestCallersConnectionGoneEndsTheHandlersContexts(t *testing.T) {
	noLeaks(t)
	arrived, ended := make(chan struct{}), make(chan struct{})
	h := &handler{call: func(ctx context.Context, _ *nodev1.Call, reply func(*nodev1.Reply)) {
		close(arrived)
		context.AfterFunc(ctx, func() {
			reply(nil)
			close(ended)
		})
	}}
	n := serve(t, transport.ServerConfig{Handler: h})
	p := newProxy(t, n.addr)
	c := dial(t, transport.Config{})
	result := make(chan error, 1)
	go func() {
		_, err := c.Call(context.Background(), p.addr, request("x"))
		result <- err
	}()
	wait(t, arrived, "call")
	p.cut()
	wait(t, ended, "end of the context")
	isOneOf(t, wait(t, result, "result"), transport.ErrLost)
}

func TestUnreachableNodeFailsFast_E5(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, transport.Config{})
		ctx, addr := testContext(t), network.Addr()
		start := time.Now()
		for range 1000 {
			_, err := c.Call(ctx, addr, request("x"))
			isOneOf(t, err, transport.ErrNotSent)
		}
		if took := time.Since(start); took > 0 {
			t.Errorf("the calls waited for %v", took)
		}
	})
}

func TestRedialsLeakNothing(t *testing.T) {
	noLeaks(t)
	n := serve(t, transport.ServerConfig{Handler: &handler{}})
	p := newProxy(t, n.addr)
	c := dial(t, transport.Config{})
	c.SetBackoff(time.Millisecond)
	outcome(t, c, p.addr, request("x"))
	base := runtime.NumGoroutine()
	redials := testsize.Of[int64](300, 50)
	for range redials {
		before := p.dials.Load()
		p.cut()
		pollUntil(t, "a new connection", func() bool {
			_, err := c.Call(t.Context(), p.addr, request("x"))
			return err == nil && p.dials.Load() > before
		})
	}
	// The same with failing dials.
	gone := porttest.Addr(t)
	p.target.Store(&gone)
	before := p.dials.Load()
	p.cut()
	pollUntil(t, "dials fail", func() bool {
		_, err := c.Call(t.Context(), p.addr, request("x"))
		return err != nil && p.dials.Load() > before+redials
	})
	pollUntil(t, "goroutines have ended", func() bool { return runtime.NumGoroutine() <= base })
}

func TestRestartedNodeIsReachedAtOnce_E5_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dial(t, transport.Config{})
		n := serveOn(t, network.Addr(), transport.ServerConfig{Handler: &handler{}})
		outcome(t, c, n.addr, request("x"))
		n.kill()
		// Long enough for the longest back-off.
		down := time.Now()
		pollUntil(t, "the node was down for a while", func() bool {
			_, err := c.Call(t.Context(), n.addr, request("x"))
			if err == nil {
				t.Fatal("a call was answered by nobody")
			}
			return time.Since(down) > 600*time.Millisecond
		})
		again := serveOn(t, n.addr, transport.ServerConfig{Handler: &handler{}})
		start := time.Now()
		pollUntil(t, "the node is reached", func() bool {
			_, err := c.Call(t.Context(), again.addr, request("x"))
			return err == nil
		})
		if took := time.Since(start); took > 250*time.Millisecond {
			t.Errorf("reached after %v", took)
		}
	})
}

func TestFirstCallAfterIdleTimeRedials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := serveInMemory(t, transport.ServerConfig{Handler: &handler{}})
		c := dial(t, transport.Config{})
		outcome(t, c, p.addr, request("x"))
		// A short-lived connection would count as a failure, so let this one age.
		time.Sleep(250 * time.Millisecond)
		p.cut()
		synctest.Wait()
		if c.Connected(p.addr) {
			t.Error("the cut is not noticed without a call")
		}
		if _, err := c.Call(testContext(t), p.addr, request("x")); err != nil {
			t.Errorf("the first call: %v", err)
		}
	})
}

func TestForgottenNodesCallsFailAtOnce_A2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		arrived := make(chan struct{}, 1)
		h := &handler{call: func(ctx context.Context, call *nodev1.Call, reply func(*nodev1.Reply)) {
			if string(call.GetRequest()) == "x" {
				reply(answer(call))
				return
			}
			arrived <- struct{}{}
			context.AfterFunc(ctx, func() { reply(nil) })
		}}
		p := serveInMemory(t, transport.ServerConfig{Handler: h})
		c := dial(t, transport.Config{})
		result := make(chan error, 1)
		go func() {
			_, err := c.Call(context.Background(), p.addr, request("hang"))
			result <- err
		}()
		wait(t, arrived, "call")
		p.block()
		start := time.Now()
		c.Forget(p.addr)
		isOneOf(t, wait(t, result, "result"), transport.ErrLost)
		if took := time.Since(start); took > 0 {
			t.Errorf("it took %v", took)
		}
		p.open()
		c.Forget("127.0.0.1:1") // unknown
		if got := outcome(t, c, p.addr, request("x")); got != nodev1.Outcome_OUTCOME_REPLY {
			t.Errorf("a later call to the same address: %v", got)
		}
	})
}

func TestClosedClientFailsAllCalls(t *testing.T) {
	noLeaks(t)
	arrived := make(chan struct{})
	h := &handler{call: func(ctx context.Context, _ *nodev1.Call, reply func(*nodev1.Reply)) {
		close(arrived)
		context.AfterFunc(ctx, func() { reply(nil) })
	}}
	n := serve(t, transport.ServerConfig{Handler: h})
	c := dial(t, transport.Config{})
	result := make(chan error, 1)
	go func() {
		_, err := c.Call(context.Background(), n.addr, request("x"))
		result <- err
	}()
	wait(t, arrived, "call")
	c.Close()
	isOneOf(t, wait(t, result, "result"), transport.ErrLost)
	_, err := c.Call(context.Background(), n.addr, request("x"))
	isOneOf(t, err, transport.ErrNotSent)
	_, err = c.Ping(context.Background(), n.addr, &nodev1.PingRequest{})
	isOneOf(t, err, transport.ErrNotSent)
	c.Forget(n.addr)
	c.Close()
}
