package node_test

import (
	"bytes"
	"context"
	"database/sql"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/pipeline/transformer"
	"granary.dev/granary/internal/pipeline/transformer/transformertest"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/storage/sealed"
)

// installation is a configuration, and the data that a server with it has left.
type installation struct {
	*testing.T
	data     string
	store    string // URL; empty for the embedded store
	settings map[string]string
}

func newInstallation(t *testing.T, data, store string) *installation {
	in := &installation{T: t, data: data, store: store, settings: map[string]string{
		"dev":       "true",
		"data":      data,
		"listen":    "127.0.0.1:0",
		"metrics":   "{listen: none}",
		"ocr":       "{provider: none}",
		"embedding": "{provider: builtin, second_model: none}",
	}}
	if store != "" {
		in.settings["store"] = `"` + store + `"`
		in.settings["cluster"] = `{gossip: "127.0.0.1:0", actors: "127.0.0.1:0"}`
	}
	return in
}

func (in *installation) configFile() string {
	var text strings.Builder
	for name, value := range in.settings {
		text.WriteString(name + ": " + value + "\n")
	}
	return fileWith(in.T, text.String())
}

// start starts a server and stops it again.
func (in *installation) start() error {
	cfg := ok(ok(node.ReadFile(in.configFile()))(in.T).Complete())(in.T)
	ctx, cancel := context.WithTimeout(in.Context(), time.Minute)
	defer cancel()

	n, err := node.Start(ctx, cfg, io.Discard)
	if err != nil {
		return err
	}
	return n.Stop(in.Context())
}

// expectFailure checks that doctor reports an error, and that the server indeed does not start.
func (in *installation) expectFailure(finding string) {
	in.Helper()
	expectFindings(in.T, runDoctor(in.T, nil, "--config", in.configFile()), "error "+finding)
	if err := in.start(); err == nil {
		in.Error("the server starts")
	}
}

func (in *installation) expectNoError() {
	in.Helper()
	if out := runDoctor(in.T, nil, "--config", in.configFile()); !strings.Contains(out, "0 errors") {
		in.Errorf("doctor reports errors for a server that starts:\n%s", out)
	}
}

func (in *installation) write(name, text string) {
	ok(0, os.RemoveAll(filepath.Join(in.data, name)))(in.T)
	ok(0, os.WriteFile(filepath.Join(in.data, name), []byte(text), 0o600))(in.T)
}

func (in *installation) remove(name string) { ok(0, os.Remove(filepath.Join(in.data, name)))(in.T) }

// linkToNothing creates a symbolic link whose target does not exist, and returns its path.
func (in *installation) linkToNothing(name string) string {
	link := filepath.Join(in.data, name)
	ok(0, os.Symlink(filepath.Join(in.data, "unmounted", name), link))(in.T)
	return link
}

func (in *installation) exec(statement string) {
	driver, source := "pgx", in.store
	if in.store == "" {
		driver, source = "sqlite", filepath.Join(in.data, "granary.db")
	}
	db := ok(sql.Open(driver, source))(in.T)
	defer db.Close()
	ok(db.ExecContext(in.Context(), statement))(in.T)
}

func (in *installation) occupy(network string) string {
	if network == "udp" {
		conn := ok((&net.ListenConfig{}).ListenPacket(in.Context(), network, nodetest.FreeAddr(in.T)))(in.T)
		in.Cleanup(func() { conn.Close() })
		return conn.LocalAddr().String()
	}
	listener := ok((&net.ListenConfig{}).Listen(in.Context(), network, "127.0.0.1:0"))(in.T)
	in.Cleanup(func() { listener.Close() })
	return listener.Addr().String()
}

func newMasterKeyFile(t *testing.T) string { return fileWith(t, string(ok(sealed.NewMasterKey())(t))) }

// readFiles returns the contents of the files below dir, except for the large reserve of disk space.
func readFiles(t *testing.T, dir string) map[string][]byte {
	files := make(map[string][]byte)
	ok(0, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && name != "reserve" {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	}))(t)
	return files
}

// copyInstallation returns a new installation with the database and the keys in files.
func copyInstallation(t *testing.T, files map[string][]byte) *installation {
	in := newInstallation(t, t.TempDir(), "")
	for _, name := range []string{"granary.db", "master-key", "dev-key"} {
		in.write(name, string(files[name]))
	}
	return in
}

func TestO4_DoctorFailsWhenASingleServerWouldNotStart(t *testing.T) {
	t.Parallel()
	s := nodetest.Start(t)
	s.CreateKB(t, "farm")
	used := newInstallation(t, s.Data, "")
	used.settings["listen"] = strings.TrimPrefix(s.URL, "http://")
	expectFindings(t, runDoctor(t, nil, "--config", used.configFile()),
		"warning database a running server", "warning ports listen .* is in use", "ok keys master key")

	s.Stop()
	used.settings["listen"] = "127.0.0.1:0"
	files := readFiles(t, s.Data)
	used.expectNoError()
	if !maps.EqualFunc(files, readFiles(t, s.Data), bytes.Equal) {
		t.Error("doctor has changed the data directory")
	}
	newInstallation(t, filepath.Join(t.TempDir(), "new"), "").expectNoError()

	for finding, breakIt := range map[string]func(in *installation){
		"keys different master key": func(in *installation) {
			in.settings["encryption"] = "{master_key_file: " + newMasterKeyFile(in.T) + "}"
		},
		"keys is encrypted, but .*master-key does not exist": func(in *installation) { in.remove("master-key") },
		"keys master key":              func(in *installation) { in.write("master-key", "not a key") },
		"keys encrypted without a KMS": func(in *installation) { in.settings["encryption"] = "{kms_uri: 'hcvault://key'}" },
		"keys no-such-helper": func(in *installation) {
			in.remove("granary.db")
			in.settings["encryption"] = "{kms_uri: 'hcvault://key', kms_helper: " + in.data + "/no-such-helper}"
		},
		"keys has data but no encryption keys": func(in *installation) { in.exec("DELETE FROM tenant_keys") },

		"keys auth.key_file": func(in *installation) { in.write("dev-key", "not a key") },
		"keys auth.key_file.*other users": func(in *installation) {
			ok(0, os.Chmod(filepath.Join(in.data, "dev-key"), 0o666))(in.T)
		},
		"keys auth.key_file.*cannot be created": func(in *installation) {
			in.settings["auth"] = "{key_file: " + in.data + "/missing/key}"
		},
		"keys auth.old_key_files.*does not exist": func(in *installation) {
			in.settings["auth"] = "{old_key_files: [" + in.data + "/missing]}"
		},
		"keys receipts.key_file": func(in *installation) { in.settings["receipts"] = "{key_file: " + fileWith(in.T, "x") + "}" },
		"keys audit.key_file":    func(in *installation) { in.settings["audit"] = "{key_file: " + fileWith(in.T, "x") + "}" },

		"database newer version": func(in *installation) {
			in.exec("INSERT INTO schema_version (version_id, is_applied) VALUES (9999, 1)")
		},
		"database migration":      func(in *installation) { in.exec("UPDATE schema_sums SET sum = 'changed'") },
		"database not a database": func(in *installation) { in.write("granary.db", strings.Repeat("garbage ", 999)) },
		"database restore .* was interrupted": func(in *installation) {
			in.remove("granary.db")
			ok(0, os.Mkdir(filepath.Join(in.data, "restoring"), 0o700))(in.T)
		},
		"disk audit":                          func(in *installation) { in.write("audit", "") },
		"disk tmp":                            func(in *installation) { in.write("tmp", "") },
		"disk cache":                          func(in *installation) { in.write("cache", "") },
		"disk blobs is a link to .*unmounted": func(in *installation) { in.linkToNothing("blobs") },
		"disk dev-token is a directory": func(in *installation) {
			ok(0, os.Mkdir(filepath.Join(in.data, "dev-token"), 0o700))(in.T)
		},
		"disk volume is a link to .*unmounted": func(in *installation) {
			in.settings["data"] = filepath.Join(in.linkToNothing("volume"), "data")
		},

		"ports listen .* is in use":         func(in *installation) { in.settings["listen"] = in.occupy("tcp") },
		"ports metrics.listen .* is in use": func(in *installation) { in.settings["metrics"] = `{listen: "` + in.occupy("tcp") + `"}` },
		"ports listen .* and metrics.listen .* share a port": func(in *installation) {
			in.settings["listen"] = nodetest.FreeAddr(in.T)
			in.settings["metrics"] = `{listen: "` + in.settings["listen"] + `"}`
		},
		"certificates PEM": func(in *installation) {
			in.settings["tls"] = "{cert_file: " + fileWith(in.T, "x") + ", key_file: " + fileWith(in.T, "x") + "}"
		},
		"issuers": func(in *installation) {
			in.settings["auth"] = "{issuers: [{issuer: idp, audiences: [api], algorithms: [EdDSA], tenant: acme, jwks_file: " +
				fileWith(in.T, "x") + "}]}"
		},
		"models needs the kind embedder": func(in *installation) {
			in.settings["embedding"] = "{provider: local, model: " + transformertest.Write(in.T, "bert", transformer.CrossEncoder) + "}"
		},
		"models needs the kind cross-encoder": func(in *installation) {
			in.settings["rerank"] = "{provider: local, model: " + transformertest.Write(in.T, "bert", transformer.Embedder) + "}"
		},
	} {
		t.Run(finding, func(t *testing.T) {
			in := copyInstallation(t, files)
			breakIt(in)
			in.expectFailure(finding)
		})
	}

	// The server starts, but cannot read or write such a tenant.
	in := copyInstallation(t, files)
	in.exec("UPDATE tenant_keys SET master = 'retired' WHERE tenant = 'dev'")
	expectFindings(t, runDoctor(t, nil, "--config", in.configFile()), "error keys some tenants need key retired")

	// The server starts, but has lost its data.
	in = copyInstallation(t, files)
	in.write("granary.db", "")
	expectFindings(t, runDoctor(t, nil, "--config", in.configFile()), "warning database has 0 bytes")
}

func TestO4_DoctorFailsIfBackupsWouldGoToAFolderNamedLikeAURL(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, t.TempDir(), "")
	in.settings["backup"] = `{directory: "gs://acme/backups"}`
	expectFindings(t, runDoctor(t, nil, "--config", in.configFile()), "error configuration gs://")
}

func TestO4_DoctorFailsIfTheBucketLacksTheSourceFiles(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	settings := bucketSettings(t, server)
	s := nodetest.Start(t, func(c *node.Config) { c.Bucket = settings })
	s.Stop()

	in := newInstallation(t, s.Data, "")
	in.exec(`INSERT INTO objects (namespace, id, tenant, blob, state, size, changed)
		SELECT id, 'object', 'dev', 'blob', 1, 1, 0 FROM object_namespaces`)
	expectFindings(t, runDoctor(t, nil, "--config", in.configFile()), "error bucket no bucket is configured")

	usePrefix := func(prefix string) {
		in.settings["bucket"] = `{url: "` + server.URL + `", name: ` + s3test.Bucket + `, prefix: "` + prefix + `", ` +
			`access_key_id_file: ` + settings.AccessKeyIDFile + `, secret_access_key_file: ` + settings.AccessKeyIDFile + `}`
	}
	usePrefix("")
	in.expectNoError()
	usePrefix("mistyped")
	in.expectFailure("bucket lacks this cluster's source files")
}

func TestO4_DoctorFailsWhenANodeOfAClusterWouldNotStart(t *testing.T) {
	t.Parallel()
	in := newInstallation(t, t.TempDir(), pg.Database(t))
	in.expectNoError()
	ok(0, in.start())(t)
	in.expectNoError()

	for finding, breakIt := range map[string]func(in *installation){
		"keys different master key": func(in *installation) {
			in.settings["encryption"] = "{master_key_file: " + newMasterKeyFile(in.T) + "}"
		},
		"ports cluster.actors .* is in use": func(in *installation) {
			in.settings["cluster"] = `{gossip: "127.0.0.1:0", actors: "` + in.occupy("tcp") + `"}`
		},
		"database embedded store .* has data": func(in *installation) {
			in.write("granary.db", "")
			in.settings["store"] = `"` + pg.Database(in.T) + `"`
		},
		"database isolation roles": func(in *installation) {
			in.settings["store"] = `"` + databaseWithoutRoles(in.T) + `"`
		},
		"database newer": func(in *installation) {
			*in = *newInstallation(in.T, in.data, pg.Database(in.T))
			in.exec("DELETE FROM schema_floor; INSERT INTO schema_floor (version) VALUES (9999)")
		},
	} {
		t.Run(finding, func(t *testing.T) {
			broken := newInstallation(t, t.TempDir(), in.store)
			breakIt(broken)
			broken.expectFailure(finding)
		})
	}

	// Which process has a UDP port is not known, so it may be this node.
	in.settings["cluster"] = `{gossip: "` + in.occupy("udp") + `", actors: "127.0.0.1:0"}`
	expectFindings(t, runDoctor(t, nil, "--config", in.configFile()), "warning ports cluster.gossip .*udp.* is in use")

	// The resolver rejects this name without a lookup.
	in.settings["cluster"] = `{gossip: "` + nodetest.FreeAddr(
		t,
	) + `", actors: "127.0.0.1:0", advertise: "not..a..name"}`
	expectFindings(t, runDoctor(t, nil, "--config", in.configFile()), "error (ports|configuration) .*advertise")
}

// databaseWithoutRoles returns an empty database with a login that may create tables, but no roles.
func databaseWithoutRoles(t *testing.T) string {
	address := ok(url.Parse(pg.EmptyDatabase(t)))(t)
	database := strings.TrimPrefix(address.Path, "/")
	login := "doctor_" + database
	statement := "CREATE ROLE " + login + " LOGIN PASSWORD 'password'; GRANT ALL ON SCHEMA public TO " + login
	ok(0, pg.Server(t).Do(t.Context(), database, statement))(t)

	address.User = url.UserPassword(login, "password")
	return address.String()
}

func TestO4_DoctorAcceptsTheConfigurationOfADevelopmentServer(t *testing.T) {
	t.Parallel()
	config := fileWith(t, "listen: 127.0.0.1:0\nmetrics: {listen: none}\nocr: {provider: none}\n")
	data := t.TempDir()

	out := runDoctor(t, nil, "--config", config, "--dev", "--data", data)
	if expectFindings(t, out, "ok configuration", "ok disk "+data); !strings.Contains(out, "0 errors") {
		t.Error("doctor rejects what serve --dev accepts")
	}

	out = runDoctor(t, nil, "--config", config, "--data", data)
	if expectFindings(t, out, "error configuration no authentication"); !strings.Contains(out, "granary doctor --dev") {
		t.Error("doctor does not mention --dev")
	}
}
