//go:build !linux

package ports

import "net/netip"

// ListeningProcess is only implemented on Linux.
func ListeningProcess(netip.AddrPort) string { return "" }
