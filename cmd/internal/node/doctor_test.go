package node_test

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/cli"
	"granary.dev/granary/cmd/internal/cli/cmdutil"
	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/internal/testkit/testsize"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/redistest"
)

// runDoctor runs granary doctor, as the operator of s if that is not nil, and checks its exit code.
func runDoctor(t *testing.T, s *nodetest.Server, args ...string) string {
	t.Helper()
	env := make(map[string]string)
	if s != nil {
		env["GRANARY_SERVER"], env["GRANARY_OPERATOR_TOKEN"] = s.URL, s.Operator.Token
	}
	var out bytes.Buffer
	root := cli.Root(cmdutil.Env{
		Stdout:      &out,
		Stderr:      &out,
		Getenv:      func(name string) string { return env[name] },
		CheckConfig: node.CheckConfig,
	})
	root.SetArgs(append([]string{"doctor", "--timeout", "1m"}, args...))
	if code := cli.Execute(t.Context(), root); (code != 0) != strings.Contains("\n"+out.String(), "\nerror ") {
		t.Fatalf("exit code %d: %s", code, &out)
	}
	return out.String()
}

func fileWith(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	return ok(name, os.WriteFile(name, []byte(text), 0o600))(t)
}

func checkConfig(t *testing.T, config string) string {
	t.Helper()
	return runDoctor(t, nil, "--config", fileWith(t, config))
}

// expectFindings looks for "SEVERITY CHECK TEXT", with a fix unless the check passed.
func expectFindings(t *testing.T, out string, findings ...string) {
	t.Helper()
	t.Log(out)
	for _, finding := range findings {
		f := append(strings.SplitN(finding, " ", 3), "")
		pattern := `(?m)^` + f[0] + ` +` + f[1] + ` .*` + f[2]
		if f[0] != "ok" {
			pattern += `.*\n +fix: +\S`
		}
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("no finding %q", finding)
		}
	}
}

// certificateFile has a self-signed node certificate and its key.
func certificateFile(t *testing.T, days int) string {
	public, private, _ := ed25519.GenerateKey(nil)
	c := &x509.Certificate{
		NotBefore: time.Now().AddDate(-1, 0, 0),
		NotAfter:  time.Now().AddDate(0, 0, days),
		DNSNames:  []string{transport.NodeName},
	}
	return fileWith(
		t,
		string(
			pem.EncodeToMemory(
				&pem.Block{
					Type:  "CERTIFICATE",
					Bytes: ok(x509.CreateCertificate(rand.Reader, c, c, public, private))(t),
				},
			),
		)+
			string(
				pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: ok(x509.MarshalPKCS8PrivateKey(private))(t)}),
			),
	)
}

// startHTTPServices serves embeddings, reranking, OCR and an issuer's keys. Once broken, it quotes each request in an error.
func startHTTPServices(t *testing.T) (address string, broken *atomic.Bool) {
	public, _, _ := ed25519.GenerateKey(nil)
	broken = new(atomic.Bool)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); broken.Load() {
			w.WriteHeader(http.StatusUnauthorized)
			fmt.Fprintf(
				w,
				`{"error":{"code":%q,"type":%q,"message":%q}}`,
				strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "),
				regexp.MustCompile(`planted\w+`).Find(body),
				body,
			)
			return
		}
		fmt.Fprintf(
			w,
			`{"data":[{"index":0,"embedding":[1,2,3],"relevance_score":1}],"text":"","keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}`,
			base64.RawURLEncoding.EncodeToString(public),
		)
	}))
	t.Cleanup(server.Close)
	return server.URL, broken
}

func TestO4_DoctorNamesEachBrokenDependencyOfAConfiguration(t *testing.T) {
	t.Parallel()
	services, broken := startHTTPServices(t)
	bucket := s3test.Start(t)
	redis := redistest.Start(t, redistest.Options{Password: "password"})
	qdrant := qdranttest.New(t, "")
	var llm node.Config
	model := llmtest.Start(t, "")
	model.CallTool("query", "{}", "A test [1].")
	withLLM(model)(&llm)
	store, seed := pg.EmptyDatabase(t), httptest.NewServer(nil)
	defer seed.Close()
	values := map[string]string{
		"services": services,
		"store":    store,
		"bucket":   bucket.URL,
		"name":     s3test.Bucket,
		"redis":    redis.Addr(),
		"qdrant":   qdrant.Addr(),
		"llm":      llm.Answers.URL,
		"model":    llm.Answers.Model,
		"llmkey":   fileWith(t, llmtest.Key),
		"key":      fileWith(t, "password"),
		"master":   newBackupEnv(t).masterKey,
		"data":     t.TempDir(),
		"api":      certificateFile(t, 99),
		"node":     certificateFile(t, 99),
		"listen":   "127.0.0.1:0",
		"seed":     seed.Listener.Addr().String(),
		"dims":     "3",
	}
	values["ca"] = values["node"]
	expect := func(findings ...string) {
		t.Helper()
		expectFindings(t, checkConfig(t, os.Expand(`
store: "$store"
data: "$data/new"
listen: "$listen"
metrics: {listen: none}
encryption: {master_key_file: "$master"}
tls: {cert_file: "$api", key_file: "$api"}
cluster: {gossip: "127.0.0.1:0", actors: "127.0.0.1:0", join: ["$seed"], ca_file: "$ca", cert_file: "$node", key_file: "$node"}
bucket: {url: "$bucket", name: "$name", access_key_id_file: "$key", secret_access_key_file: "$key"}
backup: {directory: "s3://$name/backups"}
redis: {addresses: ["$redis"], password_file: "$key"}
qdrant: {url: "http://$qdrant"}
embedding: {provider: openai, url: "$services", model: m, dims: $dims}
rerank: {provider: jina, url: "$services", model: m}
ocr: {url: "$services"}
answers: {provider: openai, url: "$llm", model: "$model", api_key_file: "$llmkey"}
auth: {issuers: [{issuer: idp, audiences: [api], algorithms: [EdDSA], tenant: acme, jwks_url: "$services"}]}
`, func(name string) string { return values[name] })), findings...)
	}
	expect(
		"ok configuration",
		"warning database fsync",
		"ok bucket",
		"ok backups",
		"ok redis",
		"ok qdrant",
		"ok models embedding",
		"ok models reranking",
		"ok llm",
		"ok ocr",
		"ok issuers",
		"ok keys",
		"ok disk",
		"ok ports listen",
		"ok ports cluster.join",
		"ok certificates "+values["api"],
		"ok certificates "+values["node"],
	)
	left := s3test.Keys(t, s3test.Client(t, bucket.URL, ""), "")
	if len(left)+len(ok(os.ReadDir(values["data"]))(t)) > 0 {
		t.Errorf("the checks left files, or the objects %v", left)
	}

	conn := ok(pgx.Connect(t.Context(), store))(t)
	defer conn.Close(t.Context())
	alter := "ALTER DATABASE " + pgx.Identifier{conn.Config().Database}.Sanitize()
	ok(
		conn.Exec(
			t.Context(),
			`CREATE FUNCTION clock_timestamp() RETURNS timestamptz RETURN now() + interval '90m'; `+alter+` SET search_path = public, pg_catalog`,
		),
	)(
		t,
	)
	values["api"], values["dims"], values["listen"] = certificateFile(t, 3), "4", values["seed"]
	expect("warning clocks by 1h",
		"warning certificates expires", "error models dim", "(error|warning) ports listen .* is in use")

	ok(conn.Exec(t.Context(), alter+` SET default_transaction_read_only = on`))(t)
	redis.Kill()
	broken.Store(true)
	bucket.SetHook(s3test.Fail(http.StatusForbidden, "AccessDenied"))
	qdrant.Stop()
	seed.Close()
	values["api"], values["ca"], values["seed"], values["listen"] = certificateFile(
		t,
		-1,
	), values["api"], nodetest.FreeAddr(
		t,
	), "127.0.0.1:0"
	values["llmkey"], values["master"], values["data"] = values["key"], values["key"], values["key"]
	expect(
		"error database read only",
		"error bucket AccessDenied",
		"error backups AccessDenied",
		"error redis",
		"error qdrant",
		"error models embedding .*API key",
		"error models reranking .*API key",
		"error llm API key",
		"error ocr API key",
		"error issuers",
		"error keys",
		"error disk not a directory",
		"warning ports cluster.join",
		"error certificates valid only",
		"error certificates unknown authority",
	)
}

func TestO4_DoctorNamesWrongSettingsAndMissingModels(t *testing.T) {
	t.Parallel()
	base := "dev: true\nlisten: 127.0.0.1:0\nmetrics: {listen: none}\ndata: " + t.TempDir() + "\n"
	expectFindings(t, checkConfig(t, base+"tier: gold\nlog_format: xml"), "error configuration tier",
		"error configuration log_format")
	expectFindings(
		t,
		checkConfig(
			t,
			base+"embedding: {provider: local, model: a/embedder}\nrerank: {provider: local, model: a/reranker}\nocr: {provider: tesseract, languages: [klingon]}",
		),
		"error models a/embedder",
		"error models a/reranker",
		"error ocr (klingon|not installed)",
	)
	if _, err := exec.LookPath("tesseract"); err == nil {
		expectFindings(t, checkConfig(t, base+"ocr: {languages: [eng]}"), "ok ocr")
	}
}

func TestO4_DoctorNamesTheProblemsOfACluster(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	ctx, bucket := t.Context(), s3test.Start(t)
	c := nodetest.StartCluster(t, pg.Database(t), 1, func(c *node.Config) { c.Bucket = bucketSettings(t, bucket) })
	first := c.Nodes[0].Server
	expectFindings(t, runDoctor(t, first), "ok health", "ok versions", "ok limits", "ok bucket", "ok clocks")

	second := c.Make(func(c *node.Config) { c.Backup.Directory, c.StoreConnections = fileWith(t, ""), 1000 })
	second.PretendVersion("v0.0.1")
	ok(0, second.Begin(ctx))(t)
	c.Settle(c.Nodes...)
	ok(
		first.Operator.Admin.CreateTenant(
			ctx,
			&v1.CreateTenantRequest{TenantId: "acme", LimitOverrides: &v1.TenantLimits{DocumentsPerKnowledgeBase: 5}},
		),
	)(
		t,
	)
	acme := nodetest.Dial(t, first.URL, c.Token("acme", "admin"))
	acme.CreateKB(t, "farm")
	for i := range 4 {
		acme.AddText(t, "farm", "text", fmt.Sprint("Text ", i))
	}
	bucket.SetHook(s3test.Fail(http.StatusForbidden, "AccessDenied"))
	var out string
	nodetest.Await(t, "gossip knows both nodes", func() bool {
		out = runDoctor(t, second.Server)
		return !strings.Contains(out, "gossip does not know")
	})
	expectFindings(
		t,
		out,
		"ok ports node n1",
		"ok ports node n2",
		"warning versions v0.0.1",
		"error bucket AccessDenied",
		"warning advice CONNECTIONS_SHORT",
		"warning limits acme has used 4 of 5 documents",
		"error backups not a directory .on n2",
		"warning backups no scheduled backup",
	)
	if res := ok(
		first.Operator.Doctor.Diagnose(
			ctx,
			&v1.DiagnoseRequest{ClientTime: timestamppb.New(time.Now().Add(-time.Hour))},
		),
	)(
		t,
	); !strings.Contains(
		res.String(),
		"from yours by 1h",
	) {
		t.Errorf("a caller whose clock differs gets %v", res)
	}
	profile := filepath.Join(t.TempDir(), "heap")
	runDoctor(t, first, "profile", "heap", profile, "--node", "n2")
	ok(gzip.NewReader(bytes.NewReader(ok(os.ReadFile(profile))(t))))(t)

	second.Actors.Cut()
	expectFindings(t, runDoctor(t, first), "error ports RPC port of node n2 .*on n1",
		"error ports not checked.*on n2", "error health NODE_UNREACHABLE")
	c.Nodes[0].Store.Cut()
	expectFindings(t, runDoctor(t, first), "error database",
		"error health STORE_UNAVAILABLE", "warning bucket not checked")
}

func TestO4_DoctorBundleHasNoSecretsOrText(t *testing.T) {
	t.Parallel()
	ctx, env, store := t.Context(), newBackupEnv(t), pg.Database(t)
	services, broken := startHTTPServices(t)
	s := env.start(store, func(c *node.Config) {
		c.Embedding.URL, c.Embedding.APIKeyFile = services+"/plantedpath", fileWith(t, "plantedembeddingkey")
		c.Answers = node.AnswersConfig{
			Provider:   "openai",
			URL:        services,
			Model:      "m",
			APIKeyFile: fileWith(t, "plantedllmkey"),
		}
		c.OCR = node.OCRConfig{URL: "http://" + nodetest.FreeAddr(t) + "/?key=plantedquery"}
		c.Fetch.Proxy = node.Secret(strings.Replace(services, "//", "//user:plantedproxy@", 1))
		c.Bucket = bucketSettings(t, s3test.Start(t))
		c.Bucket.SecretAccessKeyFile = fileWith(t, "plantedbucketkey")
	})
	s.CreateKB(t, "farm")
	s.Settle(t, s.AddText(t, "farm", "plantedname", "The plantedtext is ripe.").GetName())
	broken.Store(true)
	_, _ = ask(ctx, s.Clients, &v1.AskRequest{KnowledgeBase: "farm", Question: "Is the plantedtext ripe?"})
	nodetest.Await(t, "the log quotes what was planted", func() bool { return s.Logged("WARN", "planted") })

	bundle := filepath.Join(t.TempDir(), "support.zip")
	runDoctor(t, s, "--bundle", bundle)
	archive := ok(zip.OpenReader(bundle))(t)
	defer archive.Close()
	password, _ := ok(url.Parse(store))(t).User.Password()
	secrets := []string{
		"planted",
		password,
		s.Token,
		s.Operator.Token,
		strings.TrimSpace(string(ok(os.ReadFile(env.masterKey))(t))),
		strings.Split(string(ok(os.ReadFile(env.signingKey))(t)), "\n")[1],
	}
	want := map[string]string{
		"findings.json":   "rejected the API key",
		"config.yaml":     "provider: openai",
		"build.txt":       "GOMAXPROCS",
		"errors.json":     "status 401",
		"metrics.txt":     "granary_build_info",
		"goroutine.pprof": "runtime.gopark",
		"heap.pprof":      "inuse_space",
		"cpu.pprof":       "nanoseconds",
	}
	for _, f := range archive.File {
		in := ok(f.Open())(t)
		if strings.HasSuffix(f.Name, ".pprof") {
			in = ok(gzip.NewReader(in))(t)
		}
		text := string(ok(io.ReadAll(in))(t))
		for _, secret := range secrets {
			if at := strings.Index(text, secret); at >= 0 {
				t.Errorf("%s has %.80q", f.Name, text[at:])
			}
		}
		if name := filepath.Base(f.Name); strings.Contains(text, want[name]) {
			delete(want, name)
		}
	}
	if len(want) > 0 {
		t.Errorf("the bundle lacks %v", want)
	}
}
