package certs

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"granary.dev/granary/internal/atomicfile"
)

// NodeFiles are what a node needs to join a cluster. All but the gossip key are in PEM.
type NodeFiles struct {
	CA, Cert, Key, GossipKey []byte
	// Expires is the end of the certificate's validity.
	Expires time.Time
}

// Ensure returns the files of "granary cert dev" for one node. It creates those that are missing, readable only by
// their owner, and replaces none.
func Ensure(dir, node string) (NodeFiles, error) {
	r := request{dir: dir, until: time.Now().AddDate(0, 0, defaultDays)}
	missing, err := r.missingFiles(node)
	if err != nil {
		return NodeFiles{}, err
	}

	for _, f := range missing {
		if err := atomicfile.Create(filepath.Join(dir, f.name), f.data); err != nil {
			return NodeFiles{}, err
		}
	}
	return readNodeFiles(dir, node)
}

// missingFiles generates what the directory lacks for a node.
func (r request) missingFiles(node string) ([]file, error) {
	gossip, err := r.gossipKey()
	if err != nil {
		return nil, err
	}

	// A node that has its certificate needs no CA key, which operators are advised to keep elsewhere.
	hasCert, certErr := r.exists(certFile(node))
	hasKey, keyErr := r.exists(keyFile(node))
	if err := errors.Join(certErr, keyErr); err != nil || hasCert || hasKey {
		return gossip, err
	}

	ca, files, err := r.authority()
	if err != nil {
		return nil, fmt.Errorf("granary cert dev: %w", err)
	}
	made, err := ca.node(node, nil, r.until)
	if err != nil {
		return nil, err
	}

	files = append(files, file{certFile(node), made.cert, secretMode}, file{keyFile(node), made.key, secretMode})
	return append(files, gossip...), nil
}

// readNodeFiles reads a node's files, and checks that they belong together.
func readNodeFiles(dir, node string) (NodeFiles, error) {
	var f NodeFiles
	contents := map[string]*[]byte{
		caFile:         &f.CA,
		certFile(node): &f.Cert,
		keyFile(node):  &f.Key,
		gossipFile:     &f.GossipKey,
	}
	remedy := fmt.Sprintf("restore the files from your backup, or remove %s and %s from %s to get a new certificate",
		certFile(node), keyFile(node), dir)

	for name, content := range contents {
		var err error
		if *content, err = os.ReadFile(filepath.Join(dir, name)); errors.Is(err, fs.ErrNotExist) {
			return NodeFiles{}, fmt.Errorf("%s is missing; %s", name, remedy)
		} else if err != nil {
			return NodeFiles{}, err
		}
	}

	pair, err := tls.X509KeyPair(f.Cert, f.Key)
	if err != nil {
		return NodeFiles{}, fmt.Errorf("%s and %s: %w; %s", certFile(node), keyFile(node), err, remedy)
	}
	f.Expires = pair.Leaf.NotAfter

	// Expiry is for the caller to judge, so the signature is checked as of the certificate's first day.
	options := x509.VerifyOptions{
		Roots:         x509.NewCertPool(),
		Intermediates: x509.NewCertPool(),
		CurrentTime:   pair.Leaf.NotBefore,
	}
	options.Roots.AppendCertsFromPEM(f.CA)
	options.Intermediates.AppendCertsFromPEM(f.Cert)
	if _, err := pair.Leaf.Verify(options); err != nil {
		return NodeFiles{}, fmt.Errorf("%s does not match %s: %w; %s", certFile(node), caFile, err, remedy)
	}
	return f, nil
}
