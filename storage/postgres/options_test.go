//go:build unix

package postgres

import (
	"context"
	"encoding/binary"
	"io"
	"maps"
	"net"
	"net/url"
	"slices"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"granary.dev/granary/storage/pgtest"
)

// filteringProxy forwards only the startup parameters that Neon's proxy forwards.
func filteringProxy(t *testing.T, server string) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	running.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() { forwardFiltered(t.Context(), c, server) })
		}
	})
	return l.Addr().String()
}

func forwardFiltered(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	var size uint32
	if binary.Read(client, binary.BigEndian, &size) != nil {
		return
	}
	var startup pgproto3.StartupMessage
	body, err := io.ReadAll(io.LimitReader(client, int64(size)-4))
	if err != nil || startup.Decode(body) != nil {
		return
	}
	maps.DeleteFunc(startup.Parameters, func(name, _ string) bool {
		return !slices.Contains([]string{"user", "database", "application_name", "replication", "options"}, name)
	})
	if body, err = startup.Encode(nil); err != nil {
		return
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return
	}
	var sending sync.WaitGroup
	sending.Go(func() {
		defer server.Close()
		if _, err := server.Write(body); err == nil {
			_, _ = io.Copy(server, client)
		}
	})
	_, _ = io.Copy(client, server)
	_ = client.Close()
	sending.Wait()
}

func TestE5_SessionParametersAreSentInOptions(t *testing.T) {
	srv := dedicatedServer(
		t,
		pgtest.Options{TCP: true, Settings: []string{"default_transaction_isolation=serializable"}},
	)
	u, err := url.Parse(srv.URL("postgres"))
	check(t, err)
	u.RawQuery += "&TimeZone=Asia/Tokyo&options=-c%20work_mem%3D7MB%20-c%20lock_timeout%3D0%20-c%20role%3Dnone"
	for name, host := range map[string]string{"direct": u.Host, "proxy": filteringProxy(t, u.Host)} {
		t.Run(name, func(t *testing.T) {
			u.Host = host
			s := openAt(t, u.String())
			for name, want := range map[string]string{
				"work_mem":                            "7MB",
				"role":                                "granary_tenant",
				"lock_timeout":                        "1s",
				"statement_timeout":                   "5s",
				"timezone":                            "UTC",
				"jit":                                 "off",
				"default_transaction_isolation":       "read committed",
				"idle_in_transaction_session_timeout": "2s",
			} {
				if got := setting(t, s.commits.pool, name); got != want {
					t.Errorf("%s is %q, want %q", name, got, want)
				}
			}
		})
	}
}
