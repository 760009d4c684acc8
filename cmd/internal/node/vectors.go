package node

import (
	"context"
	"net"
	"net/url"
	"regexp"
	"slices"
	"time"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/qdrant"
)

// QdrantConfig configures Qdrant, which stores the vectors of the knowledge bases that were created for it.
// See [EmbedderConfig.Vectors].
type QdrantConfig struct {
	// URL leads to its gRPC port: https://host:6334, or http:// without TLS.
	URL string `yaml:"url"`
	// HTTPURL leads to its REST port, which a repair needs to restore copies. Default: URL with port 6333, if that has 6334.
	HTTPURL string `yaml:"http_url"`
	// APIKeyFile holds the key; else the environment variable GRANARY_QDRANT_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// CAFile holds the authority of its certificate (PEM). Default: those that the machine trusts.
	CAFile string `yaml:"ca_file"`
	// Timeout is how long a search waits for it. Default 2s.
	Timeout time.Duration `yaml:"timeout"`
	// Quantization of vectors in its memory: none (default), scalar or binary.
	Quantization string `yaml:"quantization"`
	// OnDisk keeps the original vectors on Qdrant's disk instead of in memory.
	OnDisk bool `yaml:"on_disk"`
	// CollectionPrefix begins the names of its collections. Default granary.
	CollectionPrefix string `yaml:"collection_prefix"`
}

// embeddedVectors is the value of embedding.vectors that keeps vectors in Granary's own store.
const embeddedVectors = "embedded"

const (
	qdrantPort     = "6334"
	qdrantHTTPPort = "6333"
)

var collectionPrefix = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9-]{0,63}$`)

func (c *Completed) checkQdrant() (err error) {
	q := c.Qdrant
	switch c.Embedding.Vectors {
	case embeddedVectors, kb.VectorsQdrant:
	default:
		return configErrorf("embedding.vectors: %q must be embedded or qdrant", c.Embedding.Vectors)
	}
	if q.URL == "" {
		if c.Embedding.Vectors == kb.VectorsQdrant || q.APIKeyFile != "" || q.CAFile != "" || q.OnDisk {
			return configErrorf(
				"qdrant.url is required: set it to Qdrant's gRPC endpoint, such as https://qdrant.example.com:%s",
				qdrantPort,
			)
		}
		return nil
	}
	u, err := parseQdrantURL("qdrant.url", q.URL)
	if err != nil {
		return err
	}
	port := u.Port()
	setDefault(&port, qdrantPort)
	c.qdrant = qdrant.Config{
		Address:      net.JoinHostPort(u.Hostname(), port),
		Timeout:      q.Timeout,
		Prefix:       q.CollectionPrefix,
		Quantization: qdrant.Quantization(q.Quantization),
		OnDisk:       q.OnDisk,
	}
	if q.HTTPURL != "" {
		rest, err := parseQdrantURL("qdrant.http_url", q.HTTPURL)
		if err != nil {
			return err
		}
		c.qdrant.HTTPURL = rest.Scheme + "://" + rest.Host
	} else if port == qdrantPort {
		c.qdrant.HTTPURL = u.Scheme + "://" + net.JoinHostPort(u.Hostname(), qdrantHTTPPort)
	}

	if !slices.Contains(qdrant.Quantizations(), c.qdrant.Quantization) {
		return configErrorf(
			"qdrant.quantization: %q is not one of %s",
			q.Quantization,
			joinNames(qdrant.Quantizations()),
		)
	}
	if !collectionPrefix.MatchString(q.CollectionPrefix) {
		return configErrorf("qdrant.collection_prefix: %q must contain only letters, digits and hyphens",
			q.CollectionPrefix)
	}
	if q.Timeout < 0 {
		return configErrorf("qdrant.timeout: %v must not be negative", q.Timeout)
	}

	key, err := c.readSecret("qdrant.api_key_file", q.APIKeyFile, "GRANARY_QDRANT_API_KEY")
	if err != nil {
		return err
	}
	c.qdrant.APIKey = key.Current

	if u.Scheme == "https" {
		c.qdrant.TLS, err = clientTLS("qdrant.ca_file", q.CAFile)
		return err
	}
	if q.CAFile != "" {
		return configErrorf("qdrant.ca_file requires an https:// qdrant.url")
	}
	return nil
}

func parseQdrantURL(setting, text string) (*url.URL, error) {
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil ||
		u.Path != "" && u.Path != "/" ||
		u.RawQuery != "" {
		return nil, configErrorf("%s must be http(s)://host[:port] without credentials", setting)
	}
	return u, nil
}

// newVectors opens the external vector store, if there is one, and returns where new knowledge bases keep
// their vectors. The node starts without Qdrant too: searches fall back to keywords until it is back.
func (n *Node) newVectors() (store storeapi.VectorStore, forNew string, err error) {
	if n.cfg.Qdrant.URL == "" {
		return nil, "", nil
	}
	config := n.cfg.qdrant
	config.Breakers, config.Paused = n.breakers, n.pause.IsPaused
	config.Logger = n.log
	q, err := qdrant.Open(config)
	if err != nil {
		return nil, "", err
	}

	n.push("vector store", func(context.Context) error { return q.Close() })
	n.parts.Ping("check of the vector store", q.Ping, n.log,
		"the vector store is unavailable; ingestion is paused and searches fall back to keyword search")

	n.qdrant = q

	// A host uses Qdrant, so it also watches the shards for the alerts.
	monitor := &qdrant.Monitor{Store: q}
	if n.cfg.hasRole(clusterops.RoleHost) {
		n.spawn("monitor of the vector store", monitor.Run)
	}

	if n.cfg.Embedding.Vectors == kb.VectorsQdrant {
		forNew = kb.VectorsQdrant
	}
	return q, forNew, n.metrics.VectorStore(monitor.Status)
}
