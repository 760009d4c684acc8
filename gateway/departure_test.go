package gateway_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"
)

func TestQuiescingGatewayAnswersAnIdleConnectionAndThenEndsIt_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t)
		conn, err := network.DialContext(t.Context(), "tcp", env.address)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = conn.Close() }()

		responses := bufio.NewReader(conn)
		closes := func() bool {
			_, _ = fmt.Fprint(conn, "GET /health HTTP/1.1\r\nHost: granary\r\n\r\n")
			res, err := http.ReadResponse(responses, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = res.Body.Close() }()

			_, _ = io.Copy(io.Discard, res.Body)
			return res.Close
		}

		if closes() {
			t.Error("a running gateway ends the connection")
		}
		synctest.Wait()
		env.gateway.Quiesce()
		if !closes() {
			t.Error("a quiescing gateway keeps the connection")
		}
	})
}

func TestQuiescingGatewayMovesGRPCClientsAndKeepsTheirStreams_H3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t)
		client := healthpb.NewHealthClient(dialGRPC(t, env))
		connectionsAfterCalls := func() int64 {
			for range 3 {
				if _, err := client.Check(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			return env.gateway.Connections()
		}

		if _, err := client.Watch(t.Context(), &healthpb.HealthCheckRequest{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if n := connectionsAfterCalls(); n != 1 {
			t.Errorf("%d connections to a running gateway", n)
		}

		// The stream keeps the old connection, and the new one is too young for another GOAWAY.
		env.gateway.Quiesce()
		if n, streams := connectionsAfterCalls(), env.gateway.InFlight(); n != 2 || streams != 1 {
			t.Errorf("%d connections and %d streams, want 2 and 1", n, streams)
		}
	})
}

func TestDrainWaitsForRunningCallsUpToItsDeadline_H3(t *testing.T) {
	const deadline = 5 * time.Second
	for _, takes := range []time.Duration{3 * time.Second, 8 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			env := startInMemory(t)
			asking := make(chan struct{})
			env.grains.setScript(func(ctx context.Context, _ grainCall) (proto.Message, error) {
				close(asking)
				return knowledgeBaseReply("handbook", 1), hang(ctx, takes)
			})
			status := make(chan int, 1)
			go func() {
				res, _ := env.post(env.token("viewer"), getKB, `{"name":"handbook"}`)
				status <- res.StatusCode
			}()
			<-asking

			ctx, cancel := context.WithTimeout(t.Context(), deadline)
			defer cancel()
			begin := time.Now()
			env.gateway.Drain(ctx)
			if waited := time.Since(begin).Round(time.Second); waited != min(takes, deadline) {
				t.Errorf("waited %v for a call of %v", waited, takes)
			}

			_ = env.gateway.Shutdown(t.Context())
			if got := <-status; (got == http.StatusOK) != (takes < deadline) {
				t.Errorf("a call of %v got status %d", takes, got)
			}
		})
	}
}
