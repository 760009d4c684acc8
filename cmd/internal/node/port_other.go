//go:build !linux

package node

import "net/netip"

// listeningProcess is only implemented on Linux.
func listeningProcess(netip.AddrPort) string { return "" }
