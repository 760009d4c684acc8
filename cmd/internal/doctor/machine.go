package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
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

const (
	writableFix = "Mount the directory, let the server's user write to it, and free some space."
	diskFix     = "Free space or enlarge the disk; see docs/runbooks/disk-full.md."
)

// writeFix returns the fix for a failed write in the data directory.
func writeFix(err error) string {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "Give the server's user everything in the data directory, for example with chown -R."
	case errors.Is(err, syscall.ENOSPC):
		return diskFix
	case errors.Is(err, syscall.EROFS):
		return "Mount the file system for writing. If it became read-only by itself, check the disk for errors."
	}
	return "Mount the missing volume, or move away what is in the way of this path."
}

// CheckWritable writes and deletes a small file in an existing directory.
func CheckWritable(dir string) error {
	f, err := os.CreateTemp(dir, ".doctor-")
	if errors.Is(err, fs.ErrNotExist) {
		// A server creates a missing directory, but not the target of a link, such as one to an unmounted volume.
		if target, linkErr := os.Readlink(dir); linkErr == nil {
			return fmt.Errorf("%s is a link to %s, which does not exist", dir, target)
		}
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(probeText)
	return errors.Join(err, f.Close(), os.Remove(f.Name()))
}

// Disk checks that a directory is writable or can be created, and has space. isFull, if not nil, is called with
// the directory or its nearest existing parent. It reports whether the store rejects writes for lack of space.
func Disk(name, dir string, isFull func(dir string) bool) Check {
	return Check{name, "directory " + dir, func(_ context.Context, r *Report) {
		if strings.HasPrefix(dir, "~") {
			r.Warnf("Use an absolute path, and move the files that are already there.",
				"%s is inside the server's working directory, because only a shell expands ~", dir)
		}

		existing := dir
		err := CheckWritable(existing)
		for errors.Is(err, fs.ErrNotExist) && existing != filepath.Dir(existing) {
			existing = filepath.Dir(existing)
			err = CheckWritable(existing)
		}
		if r.Failed(writableFix, err) {
			return
		}

		free, all := embedded.DiskSpace(existing)
		switch {
		case isFull != nil && isFull(existing):
			r.Errorf(
				diskFix,
				"the disk of %s is full, so writes are rejected; it has %d of %d MiB free",
				dir,
				free>>20,
				all>>20,
			)
		case free < min(all/10, ampleSpace):
			r.Warnf(diskFix, "the disk of %s has %d of %d MiB free", dir, free>>20, all>>20)
		}
	}}
}

// DataDirectory checks that the server can write to those of the named files and subdirectories that exist. A
// start as another user, such as root, leaves some that it cannot.
func DataDirectory(dir string, files, subdirectories []string) Check {
	return Check{"disk", "files in " + dir, func(_ context.Context, r *Report) {
		report := func(err error) {
			if !errors.Is(err, fs.ErrNotExist) {
				r.Failed(writeFix(err), err)
			}
		}

		for _, name := range files {
			f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
			if err == nil {
				err = f.Close()
			}
			report(err)
		}
		for _, name := range subdirectories {
			report(CheckWritable(filepath.Join(dir, name)))
		}
	}}
}

// Listen checks that a server could listen on the address of a setting. network is "tcp" or "udp". A port in use
// is only a warning if mayBeOwn reports that the server itself may be running already.
func Listen(setting, network, addr string, mayBeOwn func(netip.AddrPort) bool) Check {
	subject := setting + " " + addr
	if network == "udp" {
		subject += " (udp)"
	}

	return Check{"ports", subject, func(ctx context.Context, r *Report) {
		err := tryListening(ctx, network, addr)
		op, _ := errors.AsType[*net.OpError](err)
		if !errors.Is(err, syscall.EADDRINUSE) || op == nil || op.Addr == nil {
			r.Failed("Set "+setting+" to an address of this machine.", err)
			return
		}

		if taken, _ := netip.ParseAddrPort(op.Addr.String()); mayBeOwn(taken) {
			r.Warnf("Unless this server is running already, stop the other process or change "+setting+".",
				"%s is in use", r.Subject)
		} else {
			r.Errorf("Stop the other process, or change "+setting+".", "%s is in use by another program", r.Subject)
		}
	}}
}

func tryListening(ctx context.Context, network, addr string) (err error) {
	var config net.ListenConfig
	var socket io.Closer
	if network == "udp" {
		socket, err = config.ListenPacket(ctx, network, addr)
	} else {
		socket, err = config.Listen(ctx, network, addr)
	}
	if err != nil {
		return err
	}
	return socket.Close()
}

// An Address is the value of a setting that names a TCP address to listen on.
type Address struct{ Setting, Value string }

// DistinctPorts checks that no two settings name the same port, which [Listen] misses because it frees each again.
func DistinctPorts(addresses []Address) Check {
	return Check{"ports", "no two settings share a port", func(_ context.Context, r *Report) {
		for i, a := range addresses {
			for _, b := range addresses[:i] {
				if overlap(a.Value, b.Value) {
					r.Errorf("Give each setting its own port.", "%s %s and %s %s share a port",
						b.Setting, b.Value, a.Setting, a.Value)
				}
			}
		}
	}}
}

// overlap reports whether listening on one address would block the other. [Listen] reports an invalid address.
func overlap(first, second string) bool {
	a, errA := net.ResolveTCPAddr("tcp", first)
	b, errB := net.ResolveTCPAddr("tcp", second)
	if errA != nil || errB != nil {
		return false
	}

	isWildcard := func(ip net.IP) bool { return ip == nil || ip.IsUnspecified() }
	shareHost := a.IP.Equal(b.IP) || isWildcard(a.IP) || isWildcard(b.IP)
	return shareHost && a.Port == b.Port && a.Port != 0
}

// Resolve checks that the host name of a setting has an address.
func Resolve(setting, host string) Check {
	return Probe(
		"ports",
		setting+" "+host,
		"Correct "+setting+", or add the name to DNS.",
		func(ctx context.Context) error {
			_, err := net.DefaultResolver.LookupHost(ctx, host)
			return err
		},
	)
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
