package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/cluster/protocol"
	"granary.dev/granary/internal/tracing"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// Identity names a grain; see [protocol.Identity].
type Identity = protocol.Identity

// Kind is a type of grain that this node can host.
type Kind struct {
	// Name is the Kind of its identities.
	Name string
	// New creates the grain of an identity. It runs on the grain's goroutine just before the grain receives
	// *actor.Started, and must not block. A panic or a nil result counts as a panic of the grain.
	New func(kind, tenant, id string) actor.Actor
	// Request and Reply create empty messages for decoding remote calls and replies. They are required with
	// Config.Shared.
	Request, Reply func() proto.Message
	// Preload, if not nil, loads a grain that this node is expected to own soon, without acquiring it. It returns when
	// the grain is loaded. If ctx ends first, the load goes on.
	Preload func(ctx context.Context, tenant, id string) error
	// IsReplica marks actors that own nothing, so that each node can have one of an identity. They are called with
	// [Node.AskOn], are neither handed off nor listed, and stop themselves.
	IsReplica bool
}

// Config configures a [Node]. Zero durations and sizes mean the default.
type Config struct {
	Name   string       // stable name of the node in the partition table: a-z, A-Z, 0-9, '.', '_', '-'
	Kinds  []Kind       // the kinds that the node hosts; names must be unique
	Logger *slog.Logger // required; protoactor's Info is logged as Debug, without message content

	MailboxSize   int           // calls that may wait in a grain's mailbox: 256
	AskTimeout    time.Duration // deadline of an Ask whose context has none: 30 s
	TrimAfter     time.Duration // idle time after which a grain is asked to release memory: 1 min
	IdleTimeout   time.Duration // idle time after which a grain is asked to passivate: 10 min
	SweepInterval time.Duration // resolution of both idle times: 5 s, and never above half of TrimAfter
	DrainTimeout  time.Duration // how long Stop and a hand-off wait for grains to finish: 10 s

	// Tracer continues the traces of calls from other nodes. It may be nil.
	Tracer *tracing.Tracer

	// DropCache clears the node's caches for an operator. It may be nil.
	DropCache func(*nodev1.DropCache) *nodev1.CacheDropped
	// Diagnose runs the node's checks for an operator. It may be nil.
	Diagnose func(context.Context, *nodev1.DiagnoseNode) *nodev1.NodeDiagnosis
	// RunBackup writes the node's next scheduled backup for an operator. It may be nil.
	RunBackup func(context.Context, *v1.RunBackupRequest) *nodev1.BackupOutcome

	Shared *Shared // nil in single-node mode
}

// ErrConfig is wrapped by every error of [New].
var ErrConfig = errors.New("cluster configuration is not valid")

// completed is a validated Config with defaults applied.
type completed struct {
	Config
	kinds map[string]*Kind
	table *protocol.Table // in single-node mode
}

func (c Config) complete() (completed, error) {
	if c.Logger == nil {
		return completed{}, fmt.Errorf("%w: a logger is required", ErrConfig)
	}
	kinds := make(map[string]*Kind, len(c.Kinds))
	for _, k := range c.Kinds {
		if !protocol.ValidKind(k.Name) || k.New == nil {
			return completed{}, fmt.Errorf("%w: kind %q needs a valid name and New", ErrConfig, k.Name)
		}
		if _, twice := kinds[k.Name]; twice {
			return completed{}, fmt.Errorf("%w: kind %q appears twice", ErrConfig, k.Name)
		}
		kinds[k.Name] = &k
	}
	table, err := protocol.NewTable(protocol.DefaultTableConfig(), []string{c.Name})
	if err != nil {
		return completed{}, fmt.Errorf("%w: name: %w", ErrConfig, err)
	}
	if err := c.setDefaults(); err != nil {
		return completed{}, err
	}
	if c.Shared != nil {
		s := *c.Shared
		if err := s.complete(c.Name, kinds); err != nil {
			return completed{}, err
		}
		c.Shared = &s
	}
	return completed{Config: c, kinds: kinds, table: table}, nil
}

func (c *Config) setDefaults() error {
	if c.MailboxSize < 0 {
		return fmt.Errorf("%w: mailbox size %d is negative", ErrConfig, c.MailboxSize)
	}
	if c.MailboxSize == 0 {
		c.MailboxSize = 256
	}
	for _, d := range []struct {
		name string
		at   *time.Duration
		def  time.Duration
	}{
		{"ask timeout", &c.AskTimeout, 30 * time.Second},
		{"idle timeout", &c.IdleTimeout, 10 * time.Minute},
		{"trim time", &c.TrimAfter, time.Minute},
		{"sweep interval", &c.SweepInterval, 5 * time.Second},
		{"drain timeout", &c.DrainTimeout, 10 * time.Second},
	} {
		if *d.at < 0 {
			return fmt.Errorf("%w: %s %v is negative", ErrConfig, d.name, *d.at)
		}
		if *d.at == 0 {
			*d.at = d.def
		}
	}
	c.TrimAfter = min(c.TrimAfter, c.IdleTimeout)
	c.SweepInterval = max(min(c.SweepInterval, c.TrimAfter/2), time.Millisecond)
	return nil
}
