package node

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/cmd/internal/bridge"
	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/gateway/audit"
	"granary.dev/granary/internal/domain/auditchain"
	"granary.dev/granary/internal/domain/kb"
)

// auditStopTimeout bounds the wait for the store to take the remaining audit records. The next start ships
// what is left.
const auditStopTimeout = 5 * time.Second

func (c *Completed) checkAudit() error {
	setDefault(&c.Audit.KeyFile, os.Getenv("GRANARY_AUDIT_KEY_FILE"))

	for _, s := range c.TrustedProxies {
		p, err := netip.ParsePrefix(s)
		if address, addressErr := netip.ParseAddr(s); addressErr == nil {
			address = address.Unmap()
			p = netip.PrefixFrom(address, address.BitLen())
		} else if err != nil {
			return configErrorf("trusted_proxies: %q must be an IP address, or a range such as 10.0.0.0/24", s)
		}
		c.proxies = append(c.proxies, p)
	}
	if c.Audit.CheckpointEvery < 0 {
		return configErrorf("audit.checkpoint_every must not be negative")
	}
	if n := c.Audit.MaxBacklogBytes; n != 0 && n < audit.MinMaxBytes {
		return configErrorf("audit.max_backlog_bytes must be at least %d", audit.MinMaxBytes)
	}
	if k := c.Audit.Keep; k != 0 && k < 24*time.Hour {
		return configErrorf("audit.keep must be at least 24h, or 0 to keep records forever")
	}
	return nil
}

// openAudit opens the node's audit log. It stops after the gateway, which writes to it, and before the store,
// which receives its records.
func (n *Node) openAudit(ctx context.Context) error {
	signer, err := n.auditSigner(ctx)
	if err != nil {
		return err
	}

	checkpoints := bridge.Checkpoints{Bridge: n.asker, Node: n.cfg.Node, IsCluster: n.cfg.isCluster()}
	n.auditChain = &auditchain.Service{
		Store:      n.store,
		Signer:     signer,
		Logger:     n.log,
		Owns:       checkpoints.Owns,
		Retention:  n.cfg.Audit.Keep,
		MayCompact: func() bool { return n.allows(kb.FeatureAuditCompaction) },
	}
	nodekeys.WarnOfReplacedAuditKey(ctx, n.auditChain, n.sealed)

	if !n.cfg.hasRole(clusterops.RoleGateway) {
		return n.instrumentAudit()
	}
	users, err := n.secrets.Random(ctx, "usage-users")
	if err != nil {
		return err
	}
	n.audit, err = audit.Open(audit.Config{
		UserKey:  users,
		Dir:      filepath.Join(n.cfg.Data, "audit"),
		Node:     n.cfg.Node,
		Store:    n.store,
		Logger:   n.log,
		MaxBytes: n.cfg.Audit.MaxBacklogBytes,
		Renew:    n.cfg.Audit.Keep / 8,
	})
	if err != nil {
		return err
	}
	n.push("audit", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, auditStopTimeout)
		defer cancel()
		return n.audit.Close(ctx)
	})
	return n.instrumentAudit()
}

// auditSigner loads the key that signs checkpoints, from audit.key_file or else from the encrypted store.
func (n *Node) auditSigner(ctx context.Context) (*auditchain.Signer, error) {
	if path := n.cfg.Audit.KeyFile; path != "" {
		return nodekeys.ReadAuditSigner(path)
	}
	return n.secrets.StoredAuditSigner(ctx, n.cfg.isCluster() && !n.cfg.Dev)
}

// startCheckpoints makes checkpoints at an interval, and compacts the records that they cover.
func (n *Node) startCheckpoints() {
	n.spawn("checkpoints", func(ctx context.Context) { n.auditChain.Run(ctx, n.cfg.Audit.CheckpointEvery) })
	n.spawn(
		"audit compaction",
		func(ctx context.Context) { n.auditChain.RunCompaction(ctx, n.cfg.Audit.CheckpointEvery) },
	)
}
