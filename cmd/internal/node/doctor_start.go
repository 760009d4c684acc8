package node

import (
	"context"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"granary.dev/granary/cmd/internal/clusterops"
	"granary.dev/granary/cmd/internal/devserver"
	"granary.dev/granary/cmd/internal/doctor"
	"granary.dev/granary/cmd/internal/nodekeys"
	"granary.dev/granary/cmd/internal/ports"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/storage/embedded"
)

// The checks in this file predict whether a node would start. They use the same code as the start wherever that
// writes nothing. A start step that can fail needs a check here, and a case in doctor_start_test.go.

// checksBeforeStart returns the checks that a running node has passed already, or has better ones for.
func (c *Completed) checksBeforeStart(store *doctor.Store) []doctor.Check {
	subdirectories := []string{"blobs", "tmp", "audit", "parse", "spool", "cache", filepath.Join("cache", "vectors")}
	checks := []doctor.Check{
		doctor.DataDirectory(c.Data, []string{"granary.db", "LOCK"}, subdirectories),
		doctor.MasterKey(store, c.masterSource()),
	}
	if c.Dev && c.hasRole(clusterops.RoleGateway) {
		checks = append(checks, c.devTokenCheck())
	}
	if !c.Dev && !c.schedulesBackups() {
		checks = append(checks, doctor.UnscheduledBackups(c.isCluster(), c.hasExternalBackups))
	}
	if !c.isCluster() {
		checks = append(checks, doctor.EmbeddedStore(store))
	} else if embedded.Exists(c.Data) {
		checks = append(checks, c.abandonedStoreCheck(store))
	}

	var openBucket func() (*s3.Client, error)
	if c.Bucket.Name != "" {
		checks = append(checks, bucketCheck(c.newBucketClient, "bucket", c.Bucket.Name, c.Bucket.Prefix))
		openBucket = func() (*s3.Client, error) {
			return c.newBucketClient(s3.Config{Bucket: c.Bucket.Name, Prefix: c.Bucket.Prefix})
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

func (c *Completed) signingKeyChecks() (checks []doctor.Check) {
	// The only directory that a start creates before its keys is that of the embedded store.
	var createdDir string
	if !c.isCluster() {
		createdDir = filepath.Clean(c.Data)
	}

	add := func(setting, path string, isGenerated bool, load func(path string) error) {
		if path != "" {
			file := doctor.KeyFile{Setting: setting, Path: path, IsGenerated: isGenerated, CreatedDir: createdDir}
			checks = append(checks, doctor.SigningKey(file, load))
		}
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
		_, err := nodekeys.ReadAuditSigner(path)
		return err
	})
	return checks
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
