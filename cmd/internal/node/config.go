// Package node wires one Granary node: store, parsers, embedder, grains,
// cluster and gateway. It is the only place that knows all of them, and the
// only one that constructs them.
package node

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/goccy/go-yaml"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/otlp"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/gateway/oauth"
	"granary.dev/granary/gateway/origin"
	"granary.dev/granary/gateway/service/members"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/settings"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/fetch"
	"granary.dev/granary/internal/pipeline/ocr"
	"granary.dev/granary/internal/pipeline/rerank"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/reload"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/postgres"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/redis"
	"granary.dev/granary/storage/sealed"
)

// Config holds an operator's settings, from flags or from the YAML file of --config. Zero values take the
// defaults of Complete.
type Config struct {
	// Dev: one node, a local signing key, tenant "dev", a token in Data/dev-token
	// and an operator's in Data/dev-operator-token.
	Dev bool `yaml:"dev"`
	// Node is the stable name of this node, which determines its partitions.
	// Default: the host's name; "local" without Store.
	Node string `yaml:"node"`
	// Store is the address of the PostgreSQL database that the nodes of a cluster
	// share, postgres://user:password@host/name; also in the environment variable
	// GRANARY_STORE. Without it, the node runs standalone, with an embedded store in Data.
	Store Secret `yaml:"store"`
	// StoreFile holds that address if Store is empty; also GRANARY_STORE_FILE.
	StoreFile string `yaml:"store_file"`
	// StorePasswordFile holds a password that replaces the one in the address.
	StorePasswordFile string `yaml:"store_password_file"`
	// StoreConnections is the size of this node's connection pool, 9 to 1000. Default 20.
	StoreConnections int `yaml:"store_connections"`
	// Data is the directory of the embedded store, of audit records that are not shipped yet (audit/), and of
	// caches. Default ./data.
	Data string `yaml:"data"`
	// ModelsDir is the cache of downloaded models. `granary serve` defaults to [hub.DefaultDir]; "": none.
	ModelsDir string `yaml:"models_dir"`
	// PullModel downloads the embedding model at startup if the cache lacks it.
	PullModel bool `yaml:"pull_model"`
	// Listen is the address of the gateway. Default 127.0.0.1:8080.
	Listen string `yaml:"listen"`
	// StopWait is how long a stopping node keeps serving after /ready starts to fail, so that load balancers
	// notice. Default 5s, none if Listen is a loopback address.
	StopWait *time.Duration `yaml:"stop_wait"`
	// Tier of tenants: starter, professional, enterprise or unlimited. Default: the store's, with Dev enterprise.
	Tier string `yaml:"tier"`
	// LogLevel: debug, info, warn, error. Default info.
	LogLevel string `yaml:"log_level"`
	// LogFormat: text or json. Default text.
	LogFormat string `yaml:"log_format"`
	// PublicURL is where clients reach the API, such as https://kb.example.com. Links in answers
	// begin with it. Default: the host of each request.
	PublicURL string `yaml:"public_url"`
	// AllowedOrigins are web origins whose pages may call the API.
	AllowedOrigins []string `yaml:"allowed_origins"`
	// TrustedProxies are addresses or CIDR ranges of proxies whose X-Forwarded-For header is trusted to name the
	// client. Default: none.
	TrustedProxies []string            `yaml:"trusted_proxies"`
	Auth           AuthConfig          `yaml:"auth"`
	Tenants        TenantsConfig       `yaml:"tenants"`
	Receipts       ReceiptConfig       `yaml:"receipts"`
	Audit          AuditConfig         `yaml:"audit"`
	TLS            TLSConfig           `yaml:"tls"`
	Fetch          FetchConfig         `yaml:"fetch"`
	Parse          ParseConfig         `yaml:"parse"`
	OCR            OCRConfig           `yaml:"ocr"`
	Transcription  TranscriptionConfig `yaml:"transcription"`
	Embedding      EmbedderConfig      `yaml:"embedding"`
	Qdrant         QdrantConfig        `yaml:"qdrant"`
	Rerank         RerankConfig        `yaml:"rerank"`
	Answers        AnswersConfig       `yaml:"answers"`
	Memory         MemoryConfig        `yaml:"memory"`
	Cache          CacheConfig         `yaml:"cache"`
	Redis          RedisConfig         `yaml:"redis"`
	Cluster        ClusterConfig       `yaml:"cluster"`
	Metrics        MetricsConfig       `yaml:"metrics"`
	Tracing        TracingConfig       `yaml:"tracing"`
	Bucket         BucketConfig        `yaml:"bucket"`
	Backup         BackupConfig        `yaml:"backup"`
	// Breakers by service (bucket, cache, database, external_api, vector_store) or service:operation.
	Breakers map[string]BreakerConfig `yaml:"breakers"`
	// Encryption of everything that is stored. It is always on.
	Encryption EncryptionConfig `yaml:"encryption"`
}

// AuthConfig configures authentication.
type AuthConfig struct {
	// KeyFile holds the Ed25519 key that signs tokens. With Dev: Data/dev-key.
	KeyFile string `yaml:"key_file"`
	// OldKeyFiles hold previous keys during a rotation. They verify tokens, but sign none.
	OldKeyFiles []string `yaml:"old_key_files"`
	// Apps configures how members connect MCP clients as themselves.
	Apps oauth.Settings `yaml:"apps"`
	// Issuers are external issuers whose tokens are accepted.
	Issuers []auth.IssuerConfig `yaml:"issuers"`
	// ForbidTenantProviders keeps tenants from setting their own identity provider, and ignores those that they have set.
	ForbidTenantProviders bool `yaml:"forbid_tenant_providers"`
	// SSOMaxAge is how long a session or app of single sign-on works after the provider last confirmed the person.
	SSOMaxAge time.Duration `yaml:"sso_max_age"`
	// Passwords configures how members sign in with a password.
	Passwords members.Passwords `yaml:"passwords"`
}

// TenantsConfig configures how tenants are created.
type TenantsConfig struct {
	// RefuseUnknown rejects tenants that no operator created. Otherwise the first valid token creates its
	// tenant.
	RefuseUnknown bool `yaml:"refuse_unknown"`
}

// ReceiptConfig configures the signing of erasure receipts.
type ReceiptConfig struct {
	// KeyFile holds an Ed25519 key (PEM, PKCS #8), the same on all nodes. Default: a key generated at the
	// first start and kept in the encrypted store.
	KeyFile string `yaml:"key_file"`
}

// AuditConfig configures the audit log.
type AuditConfig struct {
	// KeyFile holds the Ed25519 key that signs checkpoints (PEM); public keys after it verify older
	// checkpoints. Default: a key generated at the first start and kept in the encrypted store, with which
	// anyone who has the database and the master key can forge checkpoints.
	KeyFile string `yaml:"key_file"`
	// CheckpointEvery is the interval between the checkpoints of an active tenant. Default 10m.
	CheckpointEvery time.Duration `yaml:"checkpoint_every"`
	// MaxBacklogBytes limits the records that wait on the local disk during a store outage. Beyond it,
	// requests are rejected. At least 16 MiB. Default 1 GiB.
	MaxBacklogBytes int64 `yaml:"max_backlog_bytes"`
	// Keep is how long calls and checkpoints are kept, at least 24h; the same on all nodes.
	// Default 0, forever: deleted records cannot be restored, and only the operator knows the required
	// retention.
	Keep time.Duration `yaml:"keep"`
}

// TLSConfig configures TLS for the API.
type TLSConfig struct {
	// CertFile and KeyFile are the certificate chain and its key (PEM).
	CertFile string `yaml:"cert_file"`
	KeyFile  string `yaml:"key_file"`
	// Upstream declares that a proxy terminates TLS. Without it and without
	// a certificate the server listens on loopback addresses only.
	Upstream bool `yaml:"upstream"`
}

// FetchConfig limits what the server fetches from URLs.
type FetchConfig struct {
	// AllowNetworks are address ranges (CIDR) that may be fetched from although
	// they are private, loopback or otherwise special.
	AllowNetworks []string `yaml:"allow_networks"`
	// AllowAddresses are single services, host:port, that may be reached although they are private.
	AllowAddresses []string `yaml:"allow_addresses"`
	// AllowLoopback allows every port of the server's own machine.
	AllowLoopback bool `yaml:"allow_loopback"`
	// NAT64Prefixes are the network's NAT64 prefixes (RFC 6052). The address guard checks the IPv4 address
	// that an address in them embeds.
	NAT64Prefixes []string `yaml:"nat64_prefixes"`
	// Ports a URL may name. Default 80, 443, 8080, 8443. Database and mail connectors may also use their
	// standard ports at public addresses.
	Ports []uint16 `yaml:"ports"`
	// Timeout of one fetch. Default 60s.
	Timeout time.Duration `yaml:"timeout"`
	// MaxBytes of one source, at most 64 MiB. Default 64 MiB.
	MaxBytes int64 `yaml:"max_bytes"`
	// Contact of whoever runs the server, an address or URL. Sites see it in the User-Agent.
	Contact string `yaml:"contact"`
	// Proxy is the URL of an HTTP proxy for URL sources, websites and webhooks.
	Proxy Secret `yaml:"proxy"`
	// ProxyResolves sends host names that this node cannot resolve to the proxy, unchecked.
	ProxyResolves bool `yaml:"proxy_resolves"`
}

// userAgent returns the User-Agent header, such as granary/1.2.3 (+https://example.com/bot).
func (f FetchConfig) userAgent() string {
	agent := "granary/" + version()
	if f.Contact != "" {
		agent += " (+" + f.Contact + ")"
	}
	return agent
}

// ParseConfig limits the parser processes.
type ParseConfig struct {
	// Workers is the maximum number of processes. Default: one less than the CPUs, 2 to 8, and fewer in
	// a container with little memory.
	Workers int `yaml:"workers"`
	// MemoryBytes caps each. Default 512 MiB, less in a container with little memory.
	MemoryBytes int64 `yaml:"memory_bytes"`
	// CPUTime and WallTime cap one document. Defaults 60s and 2m.
	CPUTime  time.Duration `yaml:"cpu_time"`
	WallTime time.Duration `yaml:"wall_time"`
}

// MemoryConfig says how much knowledge bases keep in memory, and for how long.
type MemoryConfig struct {
	// Indexes caps all search indexes of the node, in bytes, at least 16 MiB. Default: a third
	// of the server's memory.
	Indexes int64 `yaml:"indexes"`
	// TrimAfter is the idle time after which a knowledge base unloads its index, unless that is large. Default 5m.
	TrimAfter time.Duration `yaml:"trim_after"`
	// PassivateAfter is the idle time after which it is unloaded entirely. Default 30m.
	PassivateAfter time.Duration `yaml:"passivate_after"`
}

// ErrConfig is wrapped by every error of Complete and ReadFile, and marks an invalid setting.
var ErrConfig = errors.New("configuration")

// Completed is a validated configuration with its defaults filled in. A node starts only from one.
type Completed struct {
	Config
	Doubles Doubles

	networks  []netip.Prefix
	addresses []string
	nat64     []netip.Prefix
	proxy     *url.URL
	proxies   []netip.Prefix
	gossip    [][]byte // keys

	// Other services, with credentials that follow their files.
	secrets    *reload.Set
	apiKey     reload.Secret // of the embedding service
	rerankKey  reload.Secret
	ocrKey     reload.Secret
	speechKey  reload.Secret // of the transcription service
	answerKey  reload.Secret
	database   postgres.Config
	qdrant     qdrant.Config
	redis      redis.Config
	bucketKeys s3.CredentialSource
	backupKeys s3.CredentialSource // nil: backups use the store of source files

	hasExternalBackups   bool // from GRANARY_BACKUP_EXTERNAL
	isDedicatedToBackups bool // from GRANARY_BACKUP_DEDICATED

	metricsByDefault bool // metrics.listen was not set

	tracing   *otlp.Config // nil: there are no traces
	noTracing error        // why tracing is off although the environment configures it

	masterKeys sealed.Secret // from GRANARY_MASTER_KEY
}

// Doubles replace parts of a node in tests. No setting reaches them; zero values mean the real part.
type Doubles struct {
	Version       string               // that other nodes see, instead of the program's
	Embedder      *embed.Builtin       // instead of the built-in model
	Clock         func() time.Duration // that leases are measured by
	RenewEvery    time.Duration        // instead of a sixth of the lease
	PeerTimeout   time.Duration        // after which a silent node is unreachable
	AccessTimeout time.Duration        // instead of the gateway's wait for a caller's permissions
	Table         protocol.TableConfig // instead of the default partition table
	OnServe       func(http.Handler)   // is given the gateway, for requests without a socket
	WrapStore     func(Store) Store    // decorates the store, above encryption
	LargeIndex    int                  // instead of the number of chunks from which an index is stored in shards
	DocumentTable *kb.TableThresholds  // instead of the default thresholds
}

// ReadFile reads a configuration file. Unknown names are errors.
func ReadFile(path string) (Config, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return Config{}, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	return ParseFile(path, data)
}

// ParseFile is [ReadFile] for content that is in memory.
func ParseFile(path string, data []byte) (Config, error) {
	var c Config
	if err := decodeConfig(data, &c); err != nil {
		// Omit the source excerpt, because it may contain a password.
		return Config{}, fmt.Errorf("%w: %s: %s", ErrConfig, path, yaml.FormatError(err, false, false))
	}
	return c, nil
}

// Complete checks c and fills its defaults.
func (c Config) Complete() (Completed, error) {
	out := Completed{Config: c, secrets: &reload.Set{}}
	setDefault(&out.Data, "data")
	setDefault(&out.Listen, "127.0.0.1:8080")
	setDefault(&out.LogLevel, "info")
	setDefault(&out.LogFormat, "text")
	setDefault(&out.Embedding.Provider, autoProvider)
	setDefault(&out.Embedding.SecondModel, builtin)
	setDefault(&out.Embedding.Vectors, embeddedVectors)
	setDefault(&out.Qdrant.Quantization, string(qdrant.QuantizationNone))
	setDefault(&out.Qdrant.CollectionPrefix, qdrant.DefaultPrefix)
	if c.Dev {
		setDefault(&out.Tier, string(NewInstallationTier))
	}
	storeErr := out.readStore()
	if c.Dev && out.Store == "" {
		setDefault(&out.Auth.KeyFile, filepath.Join(out.Data, devserver.KeyFile))
	}
	out.setDefaultLimits()
	out.defaultPasswords()
	out.Auth.Apps.SSOLifetime = cmp.Or(out.Auth.Apps.SSOLifetime, oauth.DefaultSSOLifetime)
	out.Auth.Apps.RefreshGrace = cmp.Or(out.Auth.Apps.RefreshGrace, oauth.DefaultRefreshGrace)
	out.Auth.SSOMaxAge = cmp.Or(out.Auth.SSOMaxAge, auth.DefaultMaxAge)
	out.defaultRedis()
	out.defaultCluster()
	return out, errors.Join(
		storeErr,
		out.checkBasics(),
		out.checkFetch(),
		out.checkAudit(),
		out.checkMetrics(),
		out.checkTracing(),
		out.checkEmbedding(),
		out.checkQdrant(),
		out.checkRerank(),
		out.checkOCR(),
		out.checkTranscription(),
		out.checkAnswers(),
		out.checkMemory(),
		out.checkCache(),
		out.checkRedis(),
		out.checkBreakers(),
		out.checkCluster(),
		out.checkBackup(),
		out.checkBucket(),
		out.checkEncryption(),
	)
}

// setDefaultLimits fills in default durations and sizes. The number and size of parser processes stay unset,
// because they depend on the CPUs and on the container's memory.
func (c *Completed) setDefaultLimits() {
	c.Audit.CheckpointEvery = cmp.Or(c.Audit.CheckpointEvery, 10*time.Minute)
	c.Audit.MaxBacklogBytes = cmp.Or(c.Audit.MaxBacklogBytes, audit.DefaultMaxBytes)
	if len(c.Fetch.Ports) == 0 {
		c.Fetch.Ports = []uint16{80, 443, 8080, 8443}
	}
	c.Fetch.Timeout = cmp.Or(c.Fetch.Timeout, time.Minute)
	c.Fetch.MaxBytes = cmp.Or(c.Fetch.MaxBytes, maxSource)
	c.Parse.CPUTime = cmp.Or(c.Parse.CPUTime, time.Minute)
	c.Parse.WallTime = cmp.Or(c.Parse.WallTime, 2*time.Minute)
	c.OCR.Provider = cmp.Or(c.OCR.Provider, ocrAuto)
	c.OCR.PageTime = cmp.Or(c.OCR.PageTime, ocr.DefaultPageTime)
	c.OCR.DocumentTime = cmp.Or(c.OCR.DocumentTime, sandbox.DefaultOCRTime)
	c.Rerank.Timeout = cmp.Or(c.Rerank.Timeout, rerank.DefaultTimeout)
	c.defaultAnswers()
	c.defaultTranscription()
	c.Qdrant.Timeout = cmp.Or(c.Qdrant.Timeout, qdrant.DefaultTimeout)
	c.Embedding.Timeout = cmp.Or(c.Embedding.Timeout, embed.DefaultTimeout)
	c.Memory.TrimAfter = cmp.Or(c.Memory.TrimAfter, 5*time.Minute)
	c.Memory.PassivateAfter = cmp.Or(c.Memory.PassivateAfter, 30*time.Minute)
	c.Cache.MaxBytes = cmp.Or(c.Cache.MaxBytes, defaultCache)
	c.Cache.Keep = cmp.Or(c.Cache.Keep, 5*time.Minute)
}

func setDefault(s *string, v string) {
	if *s == "" {
		*s = v
	}
}

func configErrorf(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrConfig, fmt.Errorf(format, args...))
}

func (c *Completed) checkBasics() error {
	var errs []error
	if _, ok := settings.LimitsOf(settings.Tier(c.Tier)); !ok && c.Tier != "" {
		errs = append(errs, configErrorf("tier: %q must be starter, professional, enterprise or unlimited", c.Tier))
	}
	for _, pattern := range c.AllowedOrigins {
		if err := origin.Check(pattern); err != nil {
			errs = append(errs, configErrorf("allowed_origins: %w", err))
		}
	}
	if _, _, err := net.SplitHostPort(c.Listen); err != nil {
		errs = append(errs, configErrorf("listen: %w", err))
	} else if !transport.IsLoopback(c.Listen) && !c.encrypted() {
		errs = append(
			errs,
			configErrorf(
				"listen: the non-loopback address %q requires TLS; set tls.cert_file and tls.key_file, or tls.upstream if a "+
					"proxy terminates TLS",
				c.Listen,
			),
		)
	}
	if (c.TLS.CertFile == "") != (c.TLS.KeyFile == "") {
		errs = append(errs, configErrorf("tls: cert_file and key_file must be set together"))
	}
	errs = append(errs, c.checkAuth())
	if _, err := logLevel(c.LogLevel); err != nil {
		errs = append(errs, configErrorf("log_level: %w", err))
	}
	if c.LogFormat != "text" && c.LogFormat != "json" {
		errs = append(errs, configErrorf("log_format: %q must be text or json", c.LogFormat))
	}
	if !validPublicURL(c.PublicURL) {
		errs = append(errs, configErrorf("public_url: %q must be a URL such as https://kb.example.com", c.PublicURL))
	}
	c.PublicURL = strings.TrimSuffix(c.PublicURL, "/")
	if w := c.StopWait; w != nil && (*w < 0 || *w > maxStopWait) {
		errs = append(errs, configErrorf("stop_wait: %v must be between 0s and %v", *w, maxStopWait))
	}
	if c.Parse.Workers < 0 || c.Parse.MemoryBytes < 0 || c.Parse.CPUTime < 0 || c.Parse.WallTime < 0 ||
		c.Memory.TrimAfter < 0 || c.Memory.PassivateAfter < 0 {
		errs = append(errs, configErrorf("parse, memory: values must not be negative"))
	}
	return errors.Join(errs...)
}

func validPublicURL(s string) bool {
	if s == "" {
		return true
	}
	u, err := url.Parse(s)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Hostname() != "" && u.User == nil &&
		!strings.ContainsAny(s, "?# ")
}

// encrypted reports whether the API may listen beyond loopback, which requires TLS. A development server never
// may, because its tokens are long-lived files.
func (c *Completed) encrypted() bool {
	return !c.Dev && (c.TLS.Upstream || c.TLS.CertFile != "")
}

const maxSource = 64 << 20 // as uploads

func (c *Completed) checkFetch() error {
	for _, s := range c.Fetch.AllowNetworks {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return configErrorf("fetch.allow_networks: %w", err)
		}
		c.networks = append(c.networks, p)
	}
	for _, s := range c.Fetch.AllowAddresses {
		address, err := fetch.ParseAllowedAddress(s)
		if err != nil {
			return configErrorf("fetch.allow_addresses: %w", err)
		}
		c.addresses = append(c.addresses, address)
	}
	for _, s := range c.Fetch.NAT64Prefixes {
		p, err := netip.ParsePrefix(s)
		if err != nil || !fetch.ValidNAT64(p) {
			return configErrorf("fetch.nat64_prefixes: %q must be an IPv6 prefix of 32, 40, 48, 56, 64 or 96 bits", s)
		}
		c.nat64 = append(c.nat64, p)
	}
	if c.Fetch.Proxy != "" {
		u, err := url.Parse(string(c.Fetch.Proxy))
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
			return configErrorf("fetch.proxy: it must be a URL such as http://proxy.example.com:3128")
		}
		c.proxy = u
	}
	for _, p := range c.Fetch.Ports {
		if p == 0 {
			return configErrorf("fetch.ports: %d is not a valid port", p)
		}
	}
	if len(c.Fetch.Contact) > 200 ||
		strings.ContainsFunc(
			c.Fetch.Contact,
			func(r rune) bool { return r <= ' ' || r > '~' || r == '(' || r == ')' },
		) {
		return configErrorf("fetch.contact: %q must be an email address or a URL", c.Fetch.Contact)
	}
	if c.Fetch.MaxBytes < 0 || c.Fetch.MaxBytes > maxSource || c.Fetch.Timeout < 0 {
		return configErrorf("fetch: max_bytes must be at most %d, and timeout must not be negative", maxSource)
	}
	return nil
}
