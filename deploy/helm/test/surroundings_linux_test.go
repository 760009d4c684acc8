package chart

import (
	"context"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/hub/hubtest"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/redistest"
)

const llmAnswer = "Oats stay dry"

// surroundings are the services around a release, all on loopback. PostgreSQL and Redis are real, and the others
// are fakes. Each accepts only the current password.
type surroundings struct {
	t *testing.T

	postgres     *pgtest.Server
	postgresHome string
	redis        *redistest.Server
	qdrant       *qdranttest.Server
	bucket       *s3test.Server
	llm          *httptest.Server // its certificate is from a private CA
	hub, website *httptest.Server

	password  atomic.Value
	news      atomic.Value // the text of the website
	isHubDown atomic.Bool
	backups   atomic.Int64 // completed in the bucket
}

func startSurroundings(t *testing.T, password string) *surroundings {
	s := &surroundings{t: t, postgresHome: openFolder(t)}
	s.password.Store(password)
	s.news.Store("ploughing")

	s.startPostgres()
	s.sql("CREATE ROLE app LOGIN CREATEROLE PASSWORD '" + password + "'")
	s.sql("CREATE DATABASE kb OWNER app")
	s.redis = redistest.Start(t, redistest.Options{Password: password})

	s.startQdrant()
	s.startBucket()
	s.startLLM()
	s.startHub()

	s.website = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "<html><title>News</title><p>This week the farm is busy with %s.</p></html>", s.news.Load())
	}))
	t.Cleanup(s.website.Close)
	return s
}

func (s *surroundings) currentPassword() string { return fmt.Sprint(s.password.Load()) }

func (s *surroundings) sql(statement string) {
	s.t.Helper()
	check(s.t, s.postgres.Do(s.t.Context(), "postgres", statement))
}

func (s *surroundings) startPostgres() {
	server, err := pgtest.Start(s.t.Context(), pgtest.Options{TCP: true, Home: s.postgresHome})
	pgtest.SkipWithout(s.t, err)
	s.t.Cleanup(func() { check(s.t, server.Stop()) })
	s.postgres = server
}

// movePostgres starts the same data at another address, like a recreated pod. The paused server keeps the old port.
func (s *surroundings) movePostgres() {
	check(s.t, s.postgres.Pause())
	s.startPostgres()
}

func (s *surroundings) databaseURL(server *pgtest.Server) string {
	u, err := url.Parse(server.URL("kb"))
	check(s.t, err)
	u.User = url.UserPassword("app", s.currentPassword())
	return u.String()
}

func (s *surroundings) startQdrant() {
	s.qdrant = qdranttest.New(s.t, "")
	s.qdrant.On(func(ctx context.Context, _ string, _ any) error {
		if !slices.Contains(metadata.ValueFromIncomingContext(ctx, "api-key"), s.currentPassword()) {
			return status.Error(codes.Unauthenticated, "wrong key")
		}
		return nil
	})
}

func (s *surroundings) startBucket() {
	s.bucket = s3test.Start(s.t)
	s.bucket.SetHook(func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if !strings.Contains(r.Header.Get("Authorization"), "Credential="+s.currentPassword()+"/") {
			s3test.Fail(http.StatusForbidden, "InvalidAccessKeyId")(w, r, server)
			return
		}
		server.ServeHTTP(w, r)

		// A backup loses its marker once it has been read back.
		if r.Method == http.MethodDelete && strings.HasSuffix(r.URL.Path, ".backup.partial") {
			s.backups.Add(1)
		}
	})
}

func (s *surroundings) startLLM() {
	llm := s.proxyTo(llmtest.Start(s.t, llmAnswer+" [1].").URL)
	s.llm = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "Bearer "+s.currentPassword() {
			r.Header.Set("Authorization", "Bearer "+llmtest.Key)
		}
		llm.ServeHTTP(w, r)
	}))
	s.t.Cleanup(s.llm.Close)
}

func (s *surroundings) privateCA() string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.llm.Certificate().Raw}))
}

// startHub serves a tiny model under the name of the recommended one.
func (s *surroundings) startHub() {
	fake := hubtest.Start(s.t)
	fake.Publish(s.t, hub.Recommended, transformertest.Write(s.t, "modernbert", transformer.Embedder))

	models := s.proxyTo(fake.URL)
	s.hub = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if s.isHubDown.Load() {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		models.ServeHTTP(w, r)
	}))
	s.t.Cleanup(s.hub.Close)
}

func (s *surroundings) proxyTo(address string) http.Handler {
	u, err := url.Parse(address)
	check(s.t, err)
	return httputil.NewSingleHostReverseProxy(u)
}

// changePassword makes all services reject the previous password, and ends the connections that have used it.
func (s *surroundings) changePassword(password string) {
	ctx := s.t.Context()
	s.password.Store(password)

	s.sql("ALTER ROLE app PASSWORD '" + password + "'")
	s.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'app'")

	redis := s.redis.Client()
	check(s.t,
		redis.ConfigSet(ctx, "requirepass", password).Err(),
		redis.ClientKillByFilter(ctx, "TYPE", "normal").Err(),
		redis.Close(),
	)
	s.redis.Password = password
}

// values returns the chart's values for these services.
func (s *surroundings) values() string {
	return fmt.Sprintf(`
gateway:
  stopWait: 0s
  env: &hub [{name: HF_ENDPOINT, value: %q}, {name: HF_HUB_OFFLINE, value: "0"}]
hosts: {replicas: 2, env: *hub}
postgres: {enabled: false, existingSecret: database}
bucket: {url: %q, name: granary, prefix: sources, existingSecret: bucket}
privateCA: {secretName: company}
config:
  answers: {provider: openai, url: %q, model: small, api_key_file: /etc/granary/keys/llm-key}
  backup: {directory: "s3://granary/backups", every: 5s}
  fetch: {allow_addresses: [%q]}
`, s.hub.URL, s.bucket.URL, s.llm.URL, s.website.Listener.Addr())
}
