package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/doctor"
	"granary.dev/granary/cmd/internal/ports"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/embedded"
	"granary.dev/granary/storage/sealed"
)

// The checks in this file predict whether a node would start. They use the same code as the start wherever that
// writes nothing. A start step that can fail needs a check here, and a case in doctor_start_test.go.

// checksBeforeStart returns the checks that a running node has passed already, or has better ones for.
func (c *Completed) checksBeforeStart(store *doctor.Store) []doctor.Check {
	subdirectories := []string{"blobs", "tmp", "audit", "parse", "spool", "cache", filepath.Join("cache", "vectors")}
	checks := []doctor.Check{
		doctor.DataDirectory(c.Data, []string{"granary.db", "LOCK"}, subdirectories),
		c.masterKeyCheck(store),
	}
	if c.Dev && c.hasRole(clusterops.RoleGateway) {
		checks = append(checks, c.devTokenCheck())
	}
	if !c.isCluster() {
		checks = append(checks, doctor.EmbeddedStore(store))
	} else if embedded.Exists(c.Data) {
		checks = append(checks, c.abandonedStoreCheck(store))
	}

	var openBucket func() (*s3.Client, error)
	if c.Bucket.Name != "" {
		checks = append(checks, c.bucketCheck("bucket", c.Bucket.Name, c.Bucket.Prefix))
		openBucket = func() (*s3.Client, error) {
			return c.Bucket.newClient(s3.Config{Bucket: c.Bucket.Name, Prefix: c.Bucket.Prefix})
		}
	}
	checks = append(checks, doctor.SourceFiles(store, openBucket))

	return slices.Concat(checks, c.signingKeyChecks(), c.portChecks())
}

func (c *Completed) devTokenCheck() doctor.Check {
	return doctor.Probe("disk", "development tokens in "+c.Data,
		"Remove the directory. The server writes a token file there when it starts.",
		func(context.Context) error { return devserver.CheckTokenFiles(c.Data) })
}

func (c *Completed) abandonedStoreCheck(store *doctor.Store) doctor.Check {
	return doctor.Probe("database", "the unused embedded store in "+c.Data,
		"Migrate the embedded store, or use another data directory.",
		func(ctx context.Context) error {
			if state, ok := store.State(ctx); ok && len(state.Keys) == 0 {
				return c.abandonedStoreError()
			}
			return nil
		})
}

func (c *Completed) masterKeyCheck(store *doctor.Store) doctor.Check {
	return doctor.Probe("keys", "master key",
		"Configure the master key that the data was encrypted with; see docs/concepts/encryption.md.",
		func(ctx context.Context) error {
			// If the store cannot be read, the key is checked as for a new one.
			state, _ := store.State(ctx)
			keys := &sealed.DryRunKeys{State: state}

			master, err := c.configuredMasterKey(ctx, keys, c.keyService())
			if master == nil && err == nil {
				master, err = c.defaultMasterKey(ctx, store, keys)
			}
			if err != nil {
				return err
			}
			return keys.Check(ctx, master)
		})
}

// defaultMasterKey loads the key that an earlier start generated. If there is none, it returns a new one, as the
// next start would.
func (c *Completed) defaultMasterKey(
	ctx context.Context,
	store *doctor.Store,
	keys storeapi.KeyStore,
) (*sealed.Master, error) {
	if c.isCluster() {
		if text := store.DevMasterKey(ctx); text != nil {
			return sealed.FixedMaster(text)
		}
	} else if path := c.defaultMasterKeyFile(); !isMissing(path) {
		return sealed.OpenMaster(ctx, masterKeyFile(path))
	} else if err := checkStoreHasNoKeys(ctx, keys, path); err != nil {
		return nil, err
	}

	text, err := sealed.NewMasterKey()
	if err != nil {
		return nil, err
	}
	return sealed.FixedMaster(text)
}

func (c *Completed) signingKeyChecks() (checks []doctor.Check) {
	// A start generates some of these keys if they are missing.
	add := func(setting, path string, isGenerated bool, load func(path string) error) {
		if path == "" {
			return
		}
		fix := "Restore the key, or correct " + setting + " and the file's permissions."
		checks = append(checks, doctor.Probe("keys", setting, fix, func(context.Context) error {
			switch {
			case !isMissing(path):
				return load(path)
			case isGenerated:
				return c.checkCreatable(path)
			}
			return fmt.Errorf("%s does not exist", path)
		}))
	}

	loadTokenKey := func(path string) error {
		_, err := auth.Open(path)
		return err
	}
	add("auth.key_file", c.Auth.KeyFile, true, loadTokenKey)
	for _, path := range c.Auth.OldKeyFiles {
		add("auth.old_key_files", path, false, loadTokenKey)
	}

	add("receipts.key_file", c.Receipts.KeyFile, true, func(path string) error {
		text, err := os.ReadFile(path)
		if err == nil {
			_, err = parseReceiptKey(text)
		}
		return err
	})
	add("audit.key_file", c.Audit.KeyFile, false, func(path string) error {
		_, err := readAuditSigner(path)
		return err
	})
	return checks
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// checkCreatable checks that a start could create a file. The only directory that it creates first is that of
// the embedded store.
func (c *Completed) checkCreatable(path string) error {
	dir := filepath.Dir(path)
	if !c.isCluster() && dir == filepath.Clean(c.Data) {
		return nil
	}
	if err := doctor.CheckWritable(dir); err != nil {
		return fmt.Errorf("%s does not exist, and cannot be created: %w", path, err)
	}
	return nil
}

// listenAddresses returns the TCP addresses that the node would listen on.
func (c *Completed) listenAddresses() (addresses []doctor.Address) {
	add := func(applies bool, setting, value string) {
		if applies {
			addresses = append(addresses, doctor.Address{Setting: setting, Value: value})
		}
	}
	add(c.hasRole(clusterops.RoleGateway), "listen", c.Listen)
	add(c.Metrics.Listen != noMetrics, "metrics.listen", c.Metrics.Listen)
	add(c.isCluster(), "cluster.actors", c.Cluster.Actors)
	add(c.isCluster(), "cluster.gossip", c.Cluster.Gossip)
	return addresses
}

func (c *Completed) portChecks() (checks []doctor.Check) {
	addresses := c.listenAddresses()
	checks = append(checks, doctor.DistinctPorts(addresses))
	for _, a := range addresses {
		checks = append(checks, doctor.Listen(a.Setting, "tcp", a.Value, c.mayBeListening))
	}
	if !c.isCluster() {
		return checks
	}

	checks = append(checks, doctor.Listen("cluster.gossip", "udp", c.Cluster.Gossip, c.mayBeListening))
	if c.Cluster.Advertise != "" {
		checks = append(checks, doctor.Resolve("cluster.advertise", c.Cluster.Advertise))
	}
	for _, seed := range c.Cluster.Join {
		if seed != c.Cluster.Gossip {
			checks = append(checks, doctor.Seed(seed))
		}
	}
	return checks
}

// mayBeListening reports whether a port that is in use may belong to the server of this configuration.
func (c *Completed) mayBeListening(addr netip.AddrPort) bool {
	if !c.isCluster() {
		return embedded.IsLocked(c.Data)
	}
	process := ports.ListeningProcess(addr)
	return process == "" || strings.Contains(process, "granary")
}
