package cli

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect/v2"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/internal/domain/apierror"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestAddCreatesOnlyAMissingKnowledgeBase_H4(t *testing.T) {
	for name, c := range map[string]struct {
		exists, losesRace bool
		args              []string
		code, creations   int
		says              string
	}{
		"missing":       {args: []string{"-", "--create"}, creations: 1, says: "created knowledge base handbook"},
		"present":       {exists: true, args: []string{"-", "--create"}},
		"just created":  {losesRace: true, args: []string{"-", "--create"}, creations: 1},
		"dry run":       {args: []string{"-", "--create", "--dry-run"}, says: "would create knowledge base handbook"},
		"no file":       {args: []string{t.TempDir(), "--create"}, code: cmdutil.ExitFailed},
		"flag left out": {args: []string{"-"}, code: cmdutil.ExitFailed, says: "add --create"},
	} {
		t.Run(name, func(t *testing.T) {
			var exists atomic.Bool
			exists.Store(c.exists)
			missing := rpcError(t, connect.CodeNotFound, apierror.ReasonKnowledgeBaseNotFound, "not found", 0)

			f := &fake{}
			f.answer = func(req proto.Message) (proto.Message, error) {
				_, creates := req.(*granaryv1.CreateKnowledgeBaseRequest)
				switch existed := exists.Swap(creates || exists.Load()); {
				case creates && c.losesRace:
					return nil, rpcError(t, connect.CodeAlreadyExists, apierror.ReasonKnowledgeBaseExists, "exists", 0)
				case creates:
					return &granaryv1.CreateKnowledgeBaseResponse{}, nil
				case existed:
					return &granaryv1.GetKnowledgeBaseResponse{}, nil
				}
				return nil, missing
			}
			f.upload = func(spec *granaryv1.DocumentSpec, data []byte) (*granaryv1.UploadDocumentResponse, error) {
				if !exists.Load() {
					return nil, missing
				}
				return accept(nil)(spec, data)
			}

			args := append([]string{"doc", "add", "handbook"}, c.args...)
			r := granary(t, f.serve(t, false), testEnv{stdin: "Some text."}, args...)
			wantCode(t, r, c.code)
			wantContains(t, r.stderr, c.says)
			if n := len(got[*granaryv1.CreateKnowledgeBaseRequest](f)); n != c.creations {
				t.Errorf("%d creations, want %d", n, c.creations)
			}
		})
	}
}

func TestLoginWaitsForAStartingServer_H4(t *testing.T) {
	api, err := url.Parse((&fake{answer: accessScript}).serve(t, true))
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(api)
	proxy.Transport = &http.Transport{DisableKeepAlives: true}

	// A published port of a container resets connections until the server listens.
	var probes atomic.Int64
	starting := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/ready" {
			probes.Add(1)
		}
		switch n := probes.Load(); {
		case n < 4:
			panic(http.ErrAbortHandler)
		case n < 6:
			http.Error(w, `{"status":"not ready"}`, http.StatusServiceUnavailable)
		case r.URL.Path == "/ready":
			_, _ = w.Write([]byte(`{"status":"ready"}`))
		default:
			proxy.ServeHTTP(w, r)
		}
	}))
	defer starting.Close()

	w := testEnv{env: emptyEnv(), config: t.TempDir(), stdin: "s3cret-login\n"}
	wantCode(t, granary(t, "", w, "login", starting.URL), cmdutil.ExitFailed)
	r := granary(t, "", w, "login", starting.URL, "--wait")
	wantCode(t, r, cmdutil.ExitOK)
	wantContains(t, r.stderr, "waiting up to 5m0s")

	r = granary(t, "", w, "login", "https://"+starting.Listener.Addr().String(), "--wait")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "serves plain HTTP")

	starting.Close()
	r = granary(t, "", w, "login", starting.URL, "--wait", "--timeout", "50ms")
	wantCode(t, r, cmdutil.ExitFailed)
	wantContains(t, r.stderr, "cannot reach")
}
