package certs

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/internal/atomicfile"
)

const (
	caFile     = "ca.pem"
	caKeyFile  = "ca-key.pem"
	gossipFile = "gossip.key"
	// gossipKeyBytes selects AES-256.
	gossipKeyBytes = 32
	secretMode     = fs.FileMode(0o600)
	publicMode     = fs.FileMode(0o644)
)

func certFile(node string) string { return node + ".pem" }
func keyFile(node string) string  { return node + "-key.pem" }

// request describes what one run generates.
type request struct {
	dir   string
	nodes []string
	hosts []string
	until time.Time
	force bool // regenerate all files
}

// file is an output file that is not written yet.
type file struct {
	name string
	data []byte
	mode fs.FileMode
}

// generate creates and writes the files, and returns their paths. It writes nothing if a node's certificate
// already exists. It reuses an existing CA and gossip key, so that a cluster can grow. With force, it
// regenerates everything.
func (r request) generate() ([]string, error) {
	if !r.force {
		for _, n := range r.nodes {
			for _, name := range []string{certFile(n), keyFile(n)} {
				if found, err := r.exists(name); err != nil || found {
					return nil, errors.Join(err, existsError(found, filepath.Join(r.dir, name)))
				}
			}
		}
	}

	ca, files, err := r.authority()
	if err != nil {
		return nil, err
	}

	for _, n := range r.nodes {
		made, err := ca.node(n, r.hosts, r.until)
		if err != nil {
			return nil, err
		}
		files = append(files, file{certFile(n), made.cert, publicMode}, file{keyFile(n), made.key, secretMode})
	}

	gossip, err := r.gossipKey()
	if err != nil {
		return nil, err
	}
	return r.write(append(files, gossip...))
}

// authority loads the CA in the directory, or returns a new one with the files to write.
func (r request) authority() (*authority, []file, error) {
	cert, err := r.exists(caFile)
	if err != nil {
		return nil, nil, err
	}

	key, err := r.exists(caKeyFile)
	if err != nil {
		return nil, nil, err
	}

	switch {
	case r.force || !cert && !key:
		ca, err := newAuthority(r.until)
		if err != nil {
			return nil, nil, err
		}
		return ca, []file{{caFile, ca.cert, publicMode}, {caKeyFile, ca.key, secretMode}}, nil
	case cert != key:
		return nil, nil, fmt.Errorf("%s has only one of %s and %s; use --force to regenerate all files",
			r.dir, caFile, caKeyFile)
	}

	var p pair
	if p.cert, err = os.ReadFile(filepath.Join(r.dir, caFile)); err != nil {
		return nil, nil, err
	}
	if p.key, err = os.ReadFile(filepath.Join(r.dir, caKeyFile)); err != nil {
		return nil, nil, err
	}

	ca, err := parseAuthority(p)
	if err != nil {
		return nil, nil, fmt.Errorf("%s and %s in %s: %w; use --force to regenerate all files",
			caFile, caKeyFile, r.dir, err)
	}

	if left := time.Until(ca.parsed.NotAfter); left <= 0 {
		return nil, nil, fmt.Errorf("%s has expired; use --force to regenerate all files", filepath.Join(r.dir, caFile))
	}
	return ca, nil, nil
}

// gossipKey returns the file of a new gossip key, or nothing if the existing key is reused.
func (r request) gossipKey() ([]file, error) {
	found, err := r.exists(gossipFile)
	if err != nil || found && !r.force {
		return nil, err
	}
	key := make([]byte, gossipKeyBytes)
	_, _ = rand.Read(key) // never fails
	return []file{{gossipFile, []byte(base64.StdEncoding.EncodeToString(key) + "\n"), secretMode}}, nil
}

func (r request) exists(name string) (bool, error) {
	_, err := os.Lstat(filepath.Join(r.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func existsError(found bool, path string) error {
	if !found {
		return nil
	}
	return fmt.Errorf(
		"%s already exists; --force regenerates all files, but nodes with old and new certificates will not trust each other",
		path,
	)
}

// write writes each file atomically, so that a secret is never readable by others, even briefly.
func (r request) write(files []file) ([]string, error) {
	if err := os.MkdirAll(r.dir, 0o700); err != nil {
		return nil, err
	}
	var names []string
	for _, f := range files {
		path := filepath.Join(r.dir, f.name)
		if err := atomicfile.Write(path, f.data, f.mode); err != nil {
			return nil, err
		}
		names = append(names, path)
	}
	return names, nil
}
