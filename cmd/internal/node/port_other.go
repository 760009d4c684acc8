//go:build !linux

package node

import "net/netip"

// listener: this system is not asked who listens on an address.
func listeningProcess(netip.AddrPort) string { return "" }
