package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"strings"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"granary.dev/granary/cmd/internal/buildversion"
	"granary.dev/granary/cmd/internal/devllm"
	"granary.dev/granary/internal/pipeline/hub"
	"granary.dev/granary/internal/pipeline/sandbox"
	"granary.dev/granary/internal/tracing"
)

// ServeCommand is `granary serve`.
func ServeCommand() *cobra.Command {
	var flags Config
	var file string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run a Granary server",
		Long: `Runs one node, standalone or as a member of a cluster. Flags override the configuration file.

--dev starts a development server that needs no configuration: a single node on loopback with the
embedded store, a local signing key and the tenant "dev". It writes an admin token to dev-token and
an operator token to dev-operator-token, both in the data directory. It takes the LLM for chat from
the --llm flags, from OPENAI_API_KEY, OPENAI_BASE_URL and OPENAI_MODEL, or from OLLAMA_HOST and
OLLAMA_MODEL.`,
		Example: `  granary serve --dev
  granary serve --dev --allow-loopback
  granary serve --dev --llm-provider ollama --llm-model llama3.1
  granary serve --dev --data /var/lib/granary --listen 127.0.0.1:9090
  granary serve --config /etc/granary.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := mergeConfig(cmd, file, flags)
			if err != nil {
				return usage(err)
			}
			return serve(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.BoolVar(&flags.Dev, "dev", false, "development mode: local signing key, tenant dev, loopback only")
	f.StringVar(&flags.Node, "node", "", "stable name of this node (default: the host name)")
	f.StringVar((*string)(&flags.Store), "store", "",
		"PostgreSQL URL shared by the cluster, or set GRANARY_STORE (default: the embedded store in --data)")
	f.StringVar(&flags.Cluster.Gossip, "gossip", "", "listen address for gossip between nodes (default 127.0.0.1:7946)")
	f.StringVar(&flags.Cluster.Actors, "actors", "", "listen address for RPCs between nodes (default 127.0.0.1:7947)")
	f.StringSliceVar(&flags.Cluster.Join, "join", nil, "gossip addresses of seed nodes; one reachable node is enough")
	f.StringVar(&flags.Cluster.Advertise, "advertise", "",
		"host name or IP address that other nodes use to reach this node")
	f.StringSliceVar(&flags.Cluster.Roles, "roles", nil,
		"node roles: gateway (serves the API), host (owns knowledge bases), worker (parses and embeds for hosts) "+
			"(default: gateway,host)")
	f.StringVar(&flags.Cluster.Zone, "zone", "", "availability zone, shown to operators")
	f.StringVar(&flags.Cluster.CAFile, "cluster-ca", "", "CA certificate file for mutual TLS between nodes")
	f.StringVar(&flags.Cluster.CertFile, "cluster-cert", "", "this node's certificate file for mutual TLS")
	f.StringVar(&flags.Cluster.KeyFile, "cluster-key", "", "private key file of --cluster-cert")
	f.StringVar(&flags.Cluster.GossipKeyFile, "gossip-key-file", "", "file with the gossip encryption keys")
	f.StringVar(&flags.Data, "data", "", "data directory (default ./data)")
	f.StringVar(&flags.Tier, "tier", "",
		"default tier of tenants: starter, professional, enterprise (default of new installations), or unlimited")
	f.StringVar(&flags.Listen, "listen", "", "listen address of the API and console (default 127.0.0.1:8080)")
	f.StringVar(&flags.Metrics.Listen, "metrics", "",
		"listen address of the Prometheus endpoint /metrics, or none (default 127.0.0.1:9464)")
	f.BoolVar(&flags.PullModel, "pull-model", false,
		"download the embedding model at startup if the cache lacks it, unless HF_HUB_OFFLINE=1")
	f.StringVar(&flags.Embedding.Revision, "model-revision", "", "commit of the embedding model on the hub")
	f.StringSliceVar(&flags.Fetch.AllowAddresses, "allow-address", nil,
		"let tenants reach this private HOST:PORT, such as localhost:11434")
	f.BoolVar(&flags.Fetch.AllowLoopback, "allow-loopback", false,
		"let tenants' websites, connectors, webhooks and LLMs reach any port of this machine")
	f.StringVar(&flags.Answers.Provider, "llm-provider", "",
		"LLM service for chat: openai (and compatible ones), anthropic or ollama")
	f.StringVar(&flags.Answers.Model, "llm-model", "", "name of the LLM")
	f.StringVar(&flags.Answers.URL, "llm-url", "",
		"base URL of the LLM service; its key is read from GRANARY_ANSWERS_API_KEY")
	f.StringVar(&file, "config", "", "YAML configuration file")
	f.StringVar(&flags.LogLevel, "log-level", "", "log level: debug, info, warn or error (default info)")
	f.StringVar(&flags.LogFormat, "log-format", "", "log format: text or json (default text)")
	return cmd
}

// mergeConfig applies the flags on top of the configuration file, and completes the result.
func mergeConfig(cmd *cobra.Command, file string, flags Config) (Completed, error) {
	var cfg Config
	if file != "" {
		var err error
		if cfg, err = ReadFile(file); err != nil {
			return Completed{}, err
		}
	}

	if cmd.Flags().Changed("dev") {
		cfg.Dev = flags.Dev
	}
	if cmd.Flags().Changed("pull-model") {
		cfg.PullModel = flags.PullModel
	}
	if cmd.Flags().Changed("allow-loopback") {
		cfg.Fetch.AllowLoopback = flags.Fetch.AllowLoopback
	}
	overrideWithFlags(&cfg, &flags)
	return CompleteForServe(cfg)
}

// CompleteForServe adds the defaults that come from the environment, and completes the configuration.
func CompleteForServe(cfg Config) (Completed, error) {
	setDefault(&cfg.ModelsDir, hub.DefaultDir(os.Getenv))

	var llm devllm.LLM
	if a := &cfg.Answers; cfg.Dev {
		llm = devllm.Complete(devllm.LLM{Provider: a.Provider, URL: a.URL, Model: a.Model}, os.Getenv)
		a.Provider, a.URL, a.Model = llm.Provider, llm.URL, llm.Model
	}

	out, err := cfg.Complete()
	if out.answerKey.Current() == "" && llm.APIKey != "" {
		out.answerKey = out.secrets.Fixed(llm.APIKey)
	}
	return out, err
}

// overrideWithFlags copies the text and list flags that are set.
func overrideWithFlags(cfg, flags *Config) {
	cfg.Data = cmp.Or(flags.Data, cfg.Data)
	cfg.Listen = cmp.Or(flags.Listen, cfg.Listen)
	cfg.Tier = cmp.Or(flags.Tier, cfg.Tier)
	cfg.LogLevel = cmp.Or(flags.LogLevel, cfg.LogLevel)
	cfg.LogFormat = cmp.Or(flags.LogFormat, cfg.LogFormat)
	cfg.Node = cmp.Or(flags.Node, cfg.Node)
	cfg.Store = cmp.Or(flags.Store, cfg.Store)
	cfg.Embedding.Revision = cmp.Or(flags.Embedding.Revision, cfg.Embedding.Revision)
	cfg.Metrics.Listen = cmp.Or(flags.Metrics.Listen, cfg.Metrics.Listen)

	cfg.Cluster.Gossip = cmp.Or(flags.Cluster.Gossip, cfg.Cluster.Gossip)
	cfg.Cluster.Actors = cmp.Or(flags.Cluster.Actors, cfg.Cluster.Actors)
	cfg.Cluster.Advertise = cmp.Or(flags.Cluster.Advertise, cfg.Cluster.Advertise)
	cfg.Cluster.Zone = cmp.Or(flags.Cluster.Zone, cfg.Cluster.Zone)
	cfg.Cluster.CAFile = cmp.Or(flags.Cluster.CAFile, cfg.Cluster.CAFile)
	cfg.Cluster.CertFile = cmp.Or(flags.Cluster.CertFile, cfg.Cluster.CertFile)
	cfg.Cluster.KeyFile = cmp.Or(flags.Cluster.KeyFile, cfg.Cluster.KeyFile)
	cfg.Cluster.GossipKeyFile = cmp.Or(flags.Cluster.GossipKeyFile, cfg.Cluster.GossipKeyFile)

	cfg.Answers.Provider = cmp.Or(flags.Answers.Provider, cfg.Answers.Provider)
	cfg.Answers.Model = cmp.Or(flags.Answers.Model, cfg.Answers.Model)
	cfg.Answers.URL = cmp.Or(flags.Answers.URL, cfg.Answers.URL)

	if len(flags.Fetch.AllowAddresses) > 0 {
		cfg.Fetch.AllowAddresses = flags.Fetch.AllowAddresses
	}
	if len(flags.Cluster.Join) > 0 {
		cfg.Cluster.Join = flags.Cluster.Join
	}
	if len(flags.Cluster.Roles) > 0 {
		cfg.Cluster.Roles = flags.Cluster.Roles
	}
}

// usageError is an error in how the command was called.
type usageError struct{ error }

// ExitCode returns the exit code for wrong usage.
func (usageError) ExitCode() int { return 2 }

func usage(err error) error { return usageError{err} }

// serve runs a node until ctx ends.
func serve(ctx context.Context, cfg Completed, stdout, stderr io.Writer) error {
	level, _ := logLevel(cfg.LogLevel)
	cfg.fitContainer(newLogger(stderr, cfg.LogFormat, level, false))

	n, err := Start(ctx, cfg, stderr)
	if err != nil && ctx.Err() != nil && errors.Is(err, ctx.Err()) {
		return nil // stopped during the start, which has cleaned up
	}
	if err != nil {
		return err
	}

	if err = n.Welcome(stdout); err == nil {
		n.notifySystemd(daemon.SdNotifyReady)
		if n, err = n.run(ctx); n == nil {
			return nil // stopped while rejoining, which has cleaned up
		}
	}

	// ctx has usually ended by now, and the parts have their own timeouts.
	n.log.Info("stopping")
	n.notifySystemd(daemon.SdNotifyStopping)
	if stopErr := n.Stop(context.WithoutCancel(ctx)); err == nil {
		err = stopErr
	}
	return err
}

// run waits until ctx ends or the gateway fails, and rejoins whenever the database is replaced. It
// returns the node that is running then, if any.
func (n *Node) run(ctx context.Context) (*Node, error) {
	for {
		select {
		case <-ctx.Done():
			if !errors.Is(context.Cause(ctx), ErrInterrupted) {
				n.linger = n.cfg.stopWait()
			}
			return n, nil
		case err := <-n.Served():
			return n, err
		case <-n.Replaced():
			var err error
			if n, err = n.Rejoin(ctx); err != nil {
				return nil, err
			}
		}
	}
}

// notifySystemd reports a state to the service manager, if one started this process.
func (n *Node) notifySystemd(state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		n.log.Warn("failed to notify the service manager", "state", state, "error", err)
	}
}

// ParseWorkerCommand is `granary parse-worker`. The server runs it to parse untrusted sources in a process
// that it can kill.
func ParseWorkerCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "parse-worker",
		Short:  "Parse documents in a sandbox (started by the server)",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return sandbox.WorkerMain(cmd.Context(), os.Stdin, os.Stdout)
		},
	}
}

func logLevel(name string) (slog.Level, error) {
	var l slog.Level
	return l, l.UnmarshalText([]byte(strings.ToUpper(name)))
}

func newLogger(w io.Writer, format string, level slog.Level, traced bool) *slog.Logger {
	opt := &slog.HandlerOptions{Level: level}
	var h slog.Handler = slog.NewTextHandler(w, opt)
	if format == "json" {
		h = slog.NewJSONHandler(w, opt)
	}
	if traced {
		h = tracing.LogHandler(h)
	}
	return slog.New(h)
}

func version() string { return buildversion.Current() }
