package node

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"granary.dev/granary/cmd/internal/certs"
	"granary.dev/granary/storage/qdrant"
	"granary.dev/granary/storage/qdranttest"
	"granary.dev/granary/storage/redis"
	"granary.dev/granary/storage/redistest"
)

// authority makes a certificate for a server on this machine, signed by an authority of its own.
func authority(t *testing.T) (ca, cert, key string) {
	t.Helper()
	dir := t.TempDir()
	cmd := certs.Command()
	cmd.SetArgs([]string{"dev", "--out", dir, "--nodes", "n1"})
	cmd.SetOut(io.Discard)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "ca.pem"), filepath.Join(dir, "n1.pem"), filepath.Join(dir, "n1-key.pem")
}

// wantReached checks that a server is reached, or else what is said of it. The machine may be too busy
// for a handshake.
func wantReached(t *testing.T, with string, ping func(context.Context) error, why string) {
	t.Helper()
	for {
		err := ping(t.Context())
		if (err == nil) == (why == "") && (err == nil || strings.Contains(err.Error(), why)) {
			return
		}
		if late, ok := errors.AsType[net.Error](err); !ok || !late.Timeout() {
			t.Errorf("%s: %v, want %q", with, err, why)
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// I2, A9: connections to Redis are encrypted, with a server that the settings trust, and that
// trusts this node. Else an operator hears which setting is wrong.
func TestRedisIsTrustedByItsAuthority_I2(t *testing.T) {
	t.Parallel()
	ca, cert, key := authority(t)
	other, _, _ := authority(t)
	server := redistest.Start(t, redistest.Options{Cert: cert, Key: key, CA: ca})
	password := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(password, []byte(server.Password), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		edit func(*RedisConfig)
		want string
	}{
		"trusted":                {func(*RedisConfig) {}, ""},
		"another authority":      {func(c *RedisConfig) { c.CAFile = other }, "check redis.ca_file"},
		"no certificate to show": {func(c *RedisConfig) { c.CertFile, c.KeyFile = "", "" }, "check redis.cert_file"},
		"TLS to a plain port":    {func(c *RedisConfig) { c.Addresses = []string{server.Addr()} }, "check redis.tls"},
		"in plain to a TLS port": {func(c *RedisConfig) { c.TLS, c.CAFile, c.CertFile, c.KeyFile = false, "", "", "" }, "check redis.tls"},
	} {
		r := RedisConfig{
			Addresses:    []string{server.TLSAddr()},
			PasswordFile: password,
			TLS:          true,
			CAFile:       ca,
			CertFile:     cert,
			KeyFile:      key,
		}
		c.edit(&r)
		full, err := Config{Dev: true, Redis: r}.Complete()
		if err != nil {
			t.Fatal(name, err)
		}
		client, err := redis.Open(full.redis)
		if err != nil {
			t.Fatal(name, err)
		}
		wantReached(t, name, client.Reach, c.want)
		if err := client.Close(); err != nil {
			t.Error(err)
		}
	}
}

// I2, A9: the same for Qdrant, which asks nobody for a certificate.
func TestQdrantIsTrustedByItsAuthority_I2(t *testing.T) {
	t.Parallel()
	ca, cert, key := authority(t)
	other, _, _ := authority(t)
	own, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	server := qdranttest.NewTLS(t, "", &tls.Config{Certificates: []tls.Certificate{own}})
	for want, file := range map[string]string{"": ca, "Check qdrant.url and qdrant.ca_file": other} {
		full, err := Config{
			Dev:    true,
			Qdrant: QdrantConfig{URL: "https://" + server.Addr(), CAFile: file, Timeout: time.Minute},
		}.Complete()
		if err != nil {
			t.Fatal(err)
		}
		store, err := qdrant.Open(full.qdrant)
		if err != nil {
			t.Fatal(err)
		}
		wantReached(t, file, store.Ping, want)
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestHalfACertificateIsNamed(t *testing.T) {
	for want, r := range map[string]RedisConfig{
		"must be set together": {TLS: true, CertFile: "cert.pem"},
		"redis.cert_file":      {TLS: true, CertFile: "/none", KeyFile: "/none"},
		"require tls: true":    {CertFile: "cert.pem", KeyFile: "key.pem"},
	} {
		r.Addresses = []string{"127.0.0.1:1"}
		if _, err := (Config{Dev: true, Redis: r}).Complete(); !errors.Is(err, ErrConfig) ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("%v, want %q", err, want)
		}
	}
}
