package node

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"granary.dev/granary/actors/models"
	"granary.dev/granary/internal/pipeline/embed"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/service"
)

// EmbedderConfig names the embedding model.
type EmbedderConfig struct {
	// Provider: auto (default), builtin, local, or the kind of an embedding service; openai is any that is
	// compatible with it.
	Provider string `yaml:"provider"`
	// RescoringModel scores the best candidates of searches in English anew: builtin (default), or
	// none. With a service there is none.
	SecondModel string `yaml:"second_model"`
	// Vectors is where new knowledge bases have their vectors: embedded (default), with all
	// else that they have, or qdrant.
	Vectors string `yaml:"vectors"`
	// URL of the service. Needed unless the provider has one place or a usual one.
	URL string `yaml:"url"`
	// Model and Dims are needed for every service. With local, Model is a name on the hub or a folder.
	Model string `yaml:"model"`
	Dims  int    `yaml:"dims"`
	// APIKeyFile holds the key; else the environment variable GRANARY_EMBEDDING_API_KEY.
	APIKeyFile string `yaml:"api_key_file"`
	// APIVersion of Azure.
	APIVersion string `yaml:"api_version"`
	// QueryPrefix and PassagePrefix stand in front of texts. Default: what the model is known
	// to want, with openai nothing.
	QueryPrefix   *string `yaml:"query_prefix"`
	PassagePrefix *string `yaml:"passage_prefix"`
	// QueryTask and PassageTask are Jina's task parameter. Default: the model's retrieval task.
	QueryTask   string `yaml:"query_task"`
	PassageTask string `yaml:"passage_task"`
	// Batch is the most texts in a request. Default: what the service takes.
	Batch int `yaml:"batch"`
	// Timeout is the longest time for a request. Default 10m.
	Timeout time.Duration `yaml:"timeout"`
}

// builtin is the provider that is no service.
const builtin = "builtin"

// The providers that run a downloaded model in this process.
const (
	localProvider = "local" // embedding.model
	autoProvider  = "auto"  // the recommended model if it is in the cache, otherwise the built-in one
)

func (e EmbedderConfig) isService() bool {
	return e.Provider != builtin && e.Provider != localProvider && e.Provider != autoProvider
}

// noModel is for those who want no second model.
const noModel = "none"

func (c *Completed) checkEmbedding() (err error) {
	e := c.Embedding
	if e.SecondModel != builtin && e.SecondModel != noModel {
		return configErrorf("embedding.second_model: %q must be builtin or none", e.SecondModel)
	}
	if e.Provider == localProvider {
		setDefault(&c.Embedding.Model, hub.Recommended)
	}
	if !e.isService() {
		return nil
	}
	if !slices.Contains(embed.Services(), embed.Service(e.Provider)) {
		return configErrorf("embedding.provider: %q is not one of auto, builtin, local, %s",
			e.Provider, joinNames(embed.Services()))
	}
	if e.Model == "" || e.Dims <= 0 {
		return configErrorf("embedding: %s requires model and dims", e.Provider)
	}
	if c.apiKey, err = readSecret("embedding.api_key_file", e.APIKeyFile, "GRANARY_EMBEDDING_API_KEY"); err != nil {
		return err
	}
	if err := c.embedderConfig().Check(); err != nil {
		return configErrorf("embedding: %w", err)
	}
	return nil
}

// readSecret reads a key or password from the file that a setting names or, without one, from
// the environment.
func readSecret(setting, file, variable string) (string, error) {
	if file == "" {
		return os.Getenv(variable), nil
	}
	data, err := os.ReadFile(file)
	if err != nil {
		return "", configErrorf("%s: %w", setting, err)
	}
	return strings.TrimSpace(string(data)), nil
}

func joinNames[T ~string](kinds []T) string {
	names := make([]string, len(kinds))
	for i, k := range kinds {
		names[i] = string(k)
	}
	return strings.Join(names, ", ")
}

// embedderConfig is the embedding service as the embedder wants to be told.
func (c *Completed) embedderConfig() embed.RemoteConfig {
	e := c.Embedding
	return embed.RemoteConfig{
		Service:       embed.Service(e.Provider),
		BaseURL:       e.URL,
		APIVersion:    e.APIVersion,
		APIKey:        service.Secret(c.apiKey),
		Model:         e.Model,
		Dims:          e.Dims,
		Batch:         e.Batch,
		Timeout:       e.Timeout,
		QueryPrefix:   e.QueryPrefix,
		PassagePrefix: e.PassagePrefix,
		QueryTask:     e.QueryTask,
		PassageTask:   e.PassageTask,
	}
}

// newEmbedders returns the embedder of new knowledge bases, and that of those which were made
// with the former built-in model.
func (n *Node) newEmbedders() (embedder, former models.Embedder, err error) {
	if n.cfg.Embedding.isService() {
		config := n.cfg.embedderConfig()
		config.Log, config.Breakers = n.log, n.breakers
		remote, err := embed.NewRemote(config)
		if err != nil {
			return nil, nil, err
		}
		n.push("embedding service", func(context.Context) error { remote.Close(); return nil })
		return remote, nil, nil
	}
	return cmp.Or(n.cfg.Doubles.Embedder, embed.NewBuiltin(0)), embed.NewLegacy(0), nil
}
