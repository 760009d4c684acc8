package gateway_test

import (
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
)

func defaultGrace(c *gateway.Config) { c.Grace = 0 }

// longGrace does not end by itself, however slow the machine is.
func longGrace(c *gateway.Config) { c.Grace = time.Minute }

// wantStoppedInTime checks that a shutdown is given less than 2 s, and has kept to that.
func (env *testEnv) wantStoppedInTime(begin time.Time) {
	env.Helper()
	if most, took := env.gateway.StopTime(), time.Since(begin); most > 2*time.Second || took > most {
		env.Errorf("Shutdown took %v, and is given %v", took, most)
	}
}

func TestShutdownTellsWatchersOfHealth_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t, longGrace)
		stream, err := healthpb.NewHealthClient(
			dialGRPC(t, env),
		).Watch(
			t.Context(),
			&healthpb.HealthCheckRequest{Service: "granary.v1.SearchService"},
		)
		if err != nil {
			t.Fatal(err)
		}
		if m, err := stream.Recv(); err != nil || m.GetStatus() != healthpb.HealthCheckResponse_SERVING {
			t.Fatal(m, err)
		}
		begin := time.Now()
		var stopping sync.WaitGroup
		stopping.Go(func() { _ = env.gateway.Shutdown(context.Background()) })
		defer stopping.Wait()
		if m, err := stream.Recv(); err != nil || m.GetStatus() != healthpb.HealthCheckResponse_NOT_SERVING {
			t.Fatal(m, err)
		}
		if took := time.Since(begin); took > 0 {
			t.Errorf("NOT_SERVING came after %v", took)
		}
		env.gateway.EndCalls()
		if _, err := stream.Recv(); status.Code(err) != codes.Unavailable {
			t.Errorf("end: %v", err)
		}
	})
}

func TestShutdownLetsACallInFlightEnd_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t, longGrace)
		asking := make(chan struct{})
		env.grains.setScript(func(ctx context.Context, _ grainCall) (proto.Message, error) {
			close(asking)
			return knowledgeBaseReply("handbook", 1), hang(ctx, 200*time.Millisecond)
		})
		result := make(chan int, 1)
		go func() {
			res, _ := env.post(env.token("viewer"), getKB, `{"name":"handbook"}`)
			result <- res.StatusCode
		}()
		<-asking
		if err := env.gateway.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
		if code := <-result; code != 200 {
			t.Errorf("the call in flight got %d", code)
		}
	})
}

func TestShutdownEndsWithACallThatHearsNothing_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t, defaultGrace)
		asking, release := make(chan struct{}), make(chan struct{})
		env.grains.setScript(func(context.Context, grainCall) (proto.Message, error) {
			close(asking)
			<-release // deaf to its context
			return nil, context.Canceled
		})
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			req, _ := http.NewRequest(http.MethodPost, env.url+getKB, strings.NewReader(`{"name":"handbook"}`))
			req.Header.Set("Content-Type", "application/json")
			req.Header.Set("Authorization", "Bearer "+env.token("viewer"))
			if res, err := httpClient(t, false).Do(req); err == nil {
				_ = res.Body.Close()
			}
		}()
		<-asking
		begin := time.Now()
		if err := env.gateway.Shutdown(context.Background()); err == nil {
			t.Error("nothing is said of the call that was cut off")
		}
		env.wantStoppedInTime(begin)
		close(release)
		<-ended
	})
}

func TestShutdownBeforeServe(t *testing.T) {
	env := start(t, defaultGrace)
	g, err := gateway.New(gateway.Config{
		Grains:    env.grains,
		Blobs:     env.blobs,
		Verifier:  env.auth,
		UploadKey: caller.Secret(strings.Repeat("k", 32)),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Shutdown(context.Background()); err != nil {
		t.Error(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := g.Serve(context.Background(), listener); err != nil {
		t.Error(err)
	}
}

func TestServeEndsWithItsContext(t *testing.T) {
	env := start(t, defaultGrace)
	g, err := gateway.New(gateway.Config{
		Grains:    env.grains,
		Blobs:     env.blobs,
		Verifier:  env.auth,
		UploadKey: caller.Secret(strings.Repeat("k", 32)),
		HTTP:      gateway.HTTP{Grace: time.Millisecond},
	})
	if err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- g.Serve(ctx, listener) }()
	res, err := httpClient(t, false).Get("http://" + listener.Addr().String() + "/health")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, res.Body)
	_ = res.Body.Close()
	cancel()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// A busy machine can take longer than the caller's deadline for a shutdown that loses nothing.
func TestShutdownThatCutsNothingOffSucceedsAfterItsDeadline_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t, defaultGrace)
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		for range 20 {
			if err := env.gateway.Shutdown(ctx); err != nil {
				t.Fatal(err)
			}
		}
	})
}
