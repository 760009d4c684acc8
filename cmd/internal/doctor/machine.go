package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"granary.dev/granary/cluster/transport"
	"granary.dev/granary/storage/embedded"
)

const (
	renewWithin = 30 * 24 * time.Hour
	// A disk is nearly full with less than a tenth free, unless that is more than ampleSpace.
	ampleSpace  = 20 << 30
	dialTimeout = 5 * time.Second
)

// Certificate checks a key pair and the validity period of its chain. If caFile is set, it also checks that
// other nodes would accept the certificate.
func Certificate(certFile, keyFile, caFile string) Check {
	const fix = "Install a valid certificate with its key; the server reloads them. See docs/runbooks/certificate-expiring.md."
	return Check{"certificates", certFile, func(_ context.Context, r *Report) {
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if r.Failed(fix, err) {
			return
		}
		chain := readCertificates(certFile)
		if caFile != "" {
			verified, err := pair.Leaf.Verify(x509.VerifyOptions{
				Roots:         poolOf(readCertificates(caFile)),
				Intermediates: poolOf(chain),
				DNSName:       transport.NodeName,
			})
			if r.Failed(
				"Have cluster.ca_file issue a current certificate for the name "+transport.NodeName+`, for example with "granary cert dev".`,
				err,
			) {
				return
			}
			chain = verified[0]
		}
		for _, c := range chain {
			switch end := c.NotAfter.Format(time.RFC3339); {
			case time.Until(c.NotAfter) < 0 || time.Until(c.NotBefore) > 0:
				r.Errorf(fix, "%s: %q is valid only from %s to %s",
					certFile, c.Subject.CommonName, c.NotBefore.Format(time.RFC3339), end)
			case time.Until(c.NotAfter) < renewWithin:
				r.Warnf(fix, "%s: %q expires at %s", certFile, c.Subject.CommonName, end)
			}
		}
	}}
}

// readCertificates returns the certificates in a PEM file. It skips unreadable ones, which makes verification
// fail.
func readCertificates(file string) (out []*x509.Certificate) {
	text, _ := os.ReadFile(file)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			out = append(out, c)
		}
	}
	return out
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool
}

// Disk checks that a directory is writable or can be created, and has space.
func Disk(name, dir string) Check {
	return Check{name, "directory " + dir, func(_ context.Context, r *Report) {
		existing := dir
		f, err := os.CreateTemp(existing, ".doctor-")
		for errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing) {
			existing = filepath.Dir(existing)
			f, err = os.CreateTemp(existing, ".doctor-")
		}
		if err == nil {
			_, err = f.WriteString(probeText)
			err = errors.Join(err, f.Close(), os.Remove(f.Name()))
		}
		if r.Failed("Mount the directory, let the server's user write to it, and free some space.", err) {
			return
		}
		if free, all := embedded.DiskSpace(existing); free < min(all/10, ampleSpace) {
			r.Warnf("Free space or enlarge the disk; see docs/runbooks/disk-full.md.",
				"the disk of %s has %d of %d MiB free", dir, free>>20, all>>20)
		}
	}}
}

// Listen checks that a server could listen on the address of a setting.
func Listen(setting, addr string) Check {
	return Check{"ports", setting + " " + addr, func(ctx context.Context, r *Report) {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", addr)
		if errors.Is(err, syscall.EADDRINUSE) {
			r.Warnf("Unless this server is running already, stop the other process or change "+setting+".",
				"%s is in use", r.Subject)
		} else if !r.Failed("Set "+setting+" to an address of this machine.", err) {
			_ = l.Close() // it was never used
		}
	}}
}

// Seed checks an address of cluster.join.
func Seed(addr string) Check {
	return Check{"ports", "cluster.join " + addr, func(ctx context.Context, r *Report) {
		if err := dial(ctx, addr); err != nil {
			r.Warnf("Start that node, or open its gossip port for TCP and UDP. The first node needs no seed.",
				"%s: %v", r.Subject, err)
		}
	}}
}

func dial(ctx context.Context, addr string) error {
	conn, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	return conn.Close()
}
