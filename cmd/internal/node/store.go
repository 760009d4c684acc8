package node

import (
	"cmp"
	"context"
	"errors"
	"os"

	"granary.dev/granary/cmd/internal/lifecycle"
	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/reload"
	"granary.dev/granary/storage/bucket"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/postgres"
)

// Store combines the storage interfaces that a node uses.
type Store interface {
	storeapi.Store
	storeapi.BlobStore
	storeapi.ChunkStore
	storeapi.CounterStore
	storeapi.ReceiptStore
	storeapi.AuditStore
	storeapi.UsageStore
	storeapi.Directory
	storeapi.TTLStore
	storeapi.FileStore
	Close() error
}

// readStore finds the database's URL and password.
func (c *Completed) readStore() (err error) {
	var address reload.Secret
	if file := cmp.Or(c.StoreFile, os.Getenv("GRANARY_STORE_FILE")); file != "" && c.Store == "" {
		if address, err = c.secrets.ReadSecret(file, postgres.CheckRotation); err != nil {
			return configErrorf("store_file: %w", err)
		}

		// Without a URL, the node would start alone, with an empty embedded store.
		if c.Store = Secret(address.Current()); c.Store == "" {
			return configErrorf("store_file: %s is empty", file)
		}
	}

	c.Store = cmp.Or(c.Store, Secret(os.Getenv("GRANARY_STORE")))
	if c.Store == "" && c.StorePasswordFile != "" {
		return configErrorf("store_password_file requires store or store_file")
	}

	password, err := c.readSecret("store_password_file", c.StorePasswordFile, "")
	c.database = postgres.Config{
		URL:   c.Store,
		Login: func() (Secret, Secret) { return Secret(address.Current()), Secret(password.Current()) },
	}
	return err
}

// openStore opens PostgreSQL or the embedded store, adds the bucket and encryption, and loads the keys that
// the store holds.
func (n *Node) openStore(ctx context.Context) error {
	inner, err := n.openUnencryptedStore(ctx)
	if err != nil {
		return err
	}

	// The bucket lies below encryption, so that it only ever receives ciphertext.
	decorated, err := n.withBucket(inner)
	if err == nil {
		err = n.checkAbandonedStore(ctx, inner)
	}
	if err == nil {
		n.sealed, err = n.openSealedStore(ctx, decorated)
	}
	if err != nil {
		return errors.Join(err, inner.Close())
	}

	// From here on, closing the top layer closes all of them.
	n.store = n.sealed
	if wrap := n.cfg.Doubles.WrapStore; wrap != nil {
		n.store = wrap(n.store)
	}
	n.push("store", func(context.Context) error { return n.sealed.Close() })

	if err := n.instrumentStore(); err != nil {
		return err
	}

	n.secrets = nodekeys.NewSecrets(n.sealed, n.log)
	if err := n.openReceiptKey(ctx); err != nil {
		return err
	}
	return n.openAuthority(ctx)
}

// openUnencryptedStore opens the lowest layer of the store.
func (n *Node) openUnencryptedStore(ctx context.Context) (bucket.Inner, error) {
	if !n.cfg.isCluster() {
		own, err := embedded.Open(ctx, embedded.Config{Dir: n.cfg.Data, Logger: n.log})
		if err != nil {
			return nil, err
		}

		n.isDiskFull = own.Full
		n.shrink = own.Shrink
		n.pause.Store = own
		return own, nil
	}

	var err error
	n.database, err = n.openDatabase(ctx)
	if err != nil {
		return nil, err
	}
	n.pause.Store = n.database
	n.devSecrets = nodekeys.NewSecrets(n.database, n.log)

	// Later steps retry while the database is unreachable, which a replaced one stays for good.
	context.AfterFunc(n.database.Replaced(), n.cancelStart)
	return n.database, nil
}

// openDatabase waits for an unreachable database, so that a node that starts during an outage serves as soon
// as it ends.
func (n *Node) openDatabase(ctx context.Context) (db *postgres.Store, err error) {
	err = n.retryWhileUnreachable(ctx, func() error {
		db, err = postgres.Open(ctx, postgres.Config{
			URL:      n.cfg.Store,
			Login:    n.cfg.database.Login,
			Logger:   n.log,
			LeaseTTL: n.cfg.Cluster.Lease,
			MaxConns: n.cfg.StoreConnections,
			Breakers: n.breakers,
			After:    n.inherited.handover,
		})
		return err
	})
	return db, err
}

// retryWhileUnreachable waits for the database during the start.
func (n *Node) retryWhileUnreachable(ctx context.Context, do func() error) error {
	return lifecycle.RetryWhileUnreachable(ctx, n.log, do)
}
