//go:build unix

package gateway_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"granary.dev/granary/actors/ratelimit"
	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/caller"
	"granary.dev/granary/internal/domain/tenant"
)

// BenchmarkUnary_P2 is what the gateway itself costs a JSON call: no network, a grain
// that answers at once, a token that is remembered; with its quota check, and without.
func BenchmarkUnary_P2(b *testing.B) {
	b.Run("granary", func(b *testing.B) { benchUnary(b, counting(b)) })
	b.Run("unmetered", func(b *testing.B) { benchUnary(b, nil) })
}

// counting is a node's meter over an owner with tokens for all.
func counting(b *testing.B) caller.Meters {
	h := ratelimit.New("n1", unlimitedOwner{})
	b.Cleanup(func() { h.Close(context.Background()) })
	return limiterAdapter{h}
}

// limiterAdapter is the holder as the gateway wants it, as in cmd/internal/node.
type limiterAdapter struct{ holder *ratelimit.Holder }

func (m limiterAdapter) Account(tenant string, k tenant.Meter) caller.Account {
	return m.holder.Account(tenant, k)
}

type unlimitedOwner struct{}

func (unlimitedOwner) Lease(
	_ context.Context,
	_ string,
	_ tenant.Meter,
	_ string,
	q tenant.TokenRequest,
) (tenant.TokenLease, string, error) {
	return tenant.TokenLease{
		Seq:       q.Seq,
		Window:    1,
		Left:      time.Hour,
		Held:      q.Held + 1<<30,
		Base:      1 << 30,
		Remaining: 1 << 30,
	}, "all", nil
}

func benchUnary(b *testing.B, meters caller.Meters) {
	authority, err := auth.Open(filepath.Join(b.TempDir(), "key.pem"))
	if err != nil {
		b.Fatal(err)
	}
	token, err := authority.Issue(auth.Grant{
		Tenant:  "acme",
		Subject: "ada",
		Roles:   []string{"viewer"},
		Life:    time.Hour,
	})
	if err != nil {
		b.Fatal(err)
	}
	g := &fakeGrains{}
	g.answer(knowledgeBaseReply("handbook", 1))
	door, err := gateway.New(gateway.Config{
		Grains:    g,
		Blobs:     newFakeBlobs(),
		Verifier:  authority,
		UploadKey: caller.Secret(strings.Repeat("k", 32)),
		Access:    gateway.Access{Meters: meters},
	})
	if err != nil {
		b.Fatal(err)
	}
	b.ReportAllocs()
	start := cpuTime(b)
	defer func() { b.ReportMetric(float64(cpuTime(b)-start)/float64(b.N), "cpu-ns/op") }()
	for b.Loop() {
		req := httptest.NewRequest(http.MethodPost, getKB, strings.NewReader(`{"name":"handbook"}`))
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("Authorization", "Bearer "+token.Reveal())
		w := httptest.NewRecorder()
		door.Handler().ServeHTTP(w, req)
		if w.Code != http.StatusOK {
			b.Fatal(w.Body)
		}
	}
}

// cpuTime is what this process has used: other programs of the machine do not count.
func cpuTime(b *testing.B) int64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return u.Utime.Nano() + u.Stime.Nano()
}

// BenchmarkNew is what a start pays for compiling the rules of all requests.
func BenchmarkNew(b *testing.B) {
	for b.Loop() {
		_, err := gateway.New(gateway.Config{
			Grains: &fakeGrains{}, Blobs: newFakeBlobs(), UploadKey: caller.Secret(strings.Repeat("k", 32)),
			Verifier: verifierFunc(nil),
		})
		if err != nil {
			b.Fatal(err)
		}
	}
}
