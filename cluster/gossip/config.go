package gossip

import (
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"granary.dev/granary/cluster/protocol"
)

// ErrConfig is wrapped by every error about a [Config].
var ErrConfig = errors.New("gossip configuration is not valid")

// Config configures [Start]. Zero durations mean the default.
type Config struct {
	ID        string   // name#boot, see [protocol.NodeID]
	Bind      string   // host:port for TCP and UDP; without a host: all addresses; port 0: a free one
	Advertise string   // host or host:port to advertise; default: the listen address
	Join      []string // host:port of seeds; may include this node
	// Cluster separates clusters that share a network: messages with another value are ignored. The empty value is a
	// cluster too.
	Cluster string
	// Keys are AES keys of 16, 24 or 32 bytes. The first encrypts, all decrypt. Without keys, gossip is plaintext.
	Keys [][]byte
	// KeysNow, if set, is polled every Retry for rotated keys.
	KeysNow func() [][]byte

	Meta   Meta
	Logger *slog.Logger // required

	Probe    time.Duration // probe interval; detection times are multiples of it: 200 ms
	Retry    time.Duration // interval between retries of seeds and lost members: 2 s
	Announce time.Duration // minimum interval between announcements of changed metadata: 500 ms

	// Reach, if set, reports whether packets and streams reach an address (host:port). Tests use it to partition the
	// network.
	Reach func(addr string) bool
}

// completed is a validated Config with defaults applied.
type completed struct {
	Config
	keyring *memberlist.Keyring
	seeds   []*seed
}

func (c Config) complete() (completed, error) {
	out := completed{Config: c}
	if c.Logger == nil {
		return out, fmt.Errorf("%w: a logger is required", ErrConfig)
	}
	if _, err := protocol.ParseNodeID(c.ID); err != nil {
		return out, fmt.Errorf("%w: id %q: %w", ErrConfig, c.ID, err)
	}
	if _, _, err := net.SplitHostPort(c.Bind); err != nil {
		return out, fmt.Errorf("%w: bind: %w", ErrConfig, err)
	}
	if len(c.Cluster) > memberlist.LabelMaxSize {
		return out, fmt.Errorf("%w: cluster: at most %d bytes", ErrConfig, memberlist.LabelMaxSize)
	}
	if _, err := (announcement{Meta: c.Meta, started: time.Now()}).encode(); err != nil {
		return out, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	for _, s := range c.Join {
		seed, err := parseSeed(s)
		if err != nil {
			return out, fmt.Errorf("%w: join: %w", ErrConfig, err)
		}
		out.seeds = append(out.seeds, seed)
	}
	out.Meta.Roles = slices.Clone(c.Meta.Roles)
	setDefault(&out.Probe, 200*time.Millisecond)
	setDefault(&out.Retry, 2*time.Second)
	setDefault(&out.Announce, 500*time.Millisecond)
	return out, out.makeKeyring()
}

// makeKeyring builds the keyring. Its errors name a key by position, never by content.
func (c *completed) makeKeyring() error {
	for i, key := range c.Keys {
		if err := memberlist.ValidateKey(key); err != nil {
			return fmt.Errorf("%w: key %d: %w", ErrConfig, i+1, err)
		}
	}
	if len(c.Keys) == 0 {
		return nil
	}
	ring, err := memberlist.NewKeyring(c.Keys, c.Keys[0])
	if err != nil {
		return fmt.Errorf("%w: keys: %w", ErrConfig, err)
	}
	c.keyring = ring
	return nil
}

func setDefault(d *time.Duration, v time.Duration) {
	if *d <= 0 {
		*d = v
	}
}

const (
	// suspicionMult is how many probe intervals a suspected member has to refute it.
	suspicionMult = 3
	// suspicionMaxMult multiplies that timeout until other nodes confirm the suspicion, in clusters of more than 3.
	suspicionMaxMult = 2
	// awarenessMaxMult is how far a node that is itself slow may stretch its probe interval.
	awarenessMaxMult = 4
	// gossipToDeadTime is how long a dead member is still gossiped to, so that it can refute its death. Until then it
	// counts among the nodes that could confirm a suspicion.
	gossipToDeadTime = 5 * time.Second
	// exchangeTimeout bounds each step of a full state sync (push/pull) with one peer.
	exchangeTimeout = 3 * time.Second
	exchangeEvery   = 15 * time.Second
)

// memberlist returns the library's configuration.
func (c *completed) memberlist(t *transport, m *members, d memberlist.Delegate, l *libraryLog) *memberlist.Config {
	return &memberlist.Config{
		Name:            c.ID,
		Label:           c.Cluster,
		Transport:       t,
		BindPort:        int(t.advertise.Port()),
		AdvertisePort:   int(t.advertise.Port()),
		ProtocolVersion: protocolVersion,
		Logger:          log.New(l, "", 0),

		ProbeInterval:           c.Probe,
		ProbeTimeout:            c.Probe / 2,
		IndirectChecks:          3,
		SuspicionMult:           suspicionMult,
		SuspicionMaxTimeoutMult: suspicionMaxMult,
		AwarenessMaxMultiplier:  awarenessMaxMult,
		GossipInterval:          c.Probe / 2,
		GossipNodes:             3,
		RetransmitMult:          4,
		GossipToTheDeadTime:     gossipToDeadTime,
		PushPullInterval:        exchangeEvery,
		TCPTimeout:              exchangeTimeout,
		HandoffQueueDepth:       4096,
		UDPBufferSize:           1400,
		QueueCheckInterval:      time.Minute,

		Keyring:              c.keyring,
		GossipVerifyIncoming: true,
		GossipVerifyOutgoing: true,
		Delegate:             d,
		Events:               m,
		Ping:                 m,
		Alive:                m,
	}
}
