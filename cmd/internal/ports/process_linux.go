package ports

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// ListeningProcess names the process that listens on an address, or returns "" if it is not visible.
func ListeningProcess(addr netip.AddrPort) string {
	for _, table := range []string{"/proc/net/tcp", "/proc/net/tcp6"} {
		text, err := os.ReadFile(table)
		if err != nil {
			continue
		}

		for line := range strings.Lines(string(text)) {
			// 0: 0100007F:1F90 00000000:0000 0A … inode
			f := strings.Fields(line)
			if len(f) > 9 && f[3] == "0A" && listensOn(f[1], addr) {
				return processWithFile("socket:[" + f[9] + "]")
			}
		}
	}
	return ""
}

// listensOn reports whether an address from /proc/net/tcp conflicts with addr.
func listensOn(listed string, addr netip.AddrPort) bool {
	ip, port, _ := strings.Cut(listed, ":")
	if port != fmt.Sprintf("%04X", addr.Port()) {
		return false
	}
	return addr.Addr().IsUnspecified() || strings.Trim(ip, "0") == "" || ip == procNetAddress(addr.Addr())
}

// procNetAddress formats an address as /proc/net/tcp does: in 32-bit words of native byte order.
func procNetAddress(a netip.Addr) string {
	var out strings.Builder
	for word := range slices.Chunk(a.AsSlice(), 4) {
		fmt.Fprintf(&out, "%08X", binary.NativeEndian.Uint32(word))
	}
	return out.String()
}

// processWithFile names the process that has a file open. Only the user's own processes are visible.
func processWithFile(file string) string {
	open, err := filepath.Glob("/proc/[0-9]*/fd/*")
	if err != nil {
		return ""
	}

	for _, fd := range open {
		if to, err := os.Readlink(fd); err != nil || to != file {
			continue
		}

		process := filepath.Dir(filepath.Dir(fd))
		name, err := os.ReadFile(filepath.Join(process, "comm"))
		if err != nil {
			return ""
		}
		return fmt.Sprintf("process %s (%s)", filepath.Base(process), strings.TrimSpace(string(name)))
	}
	return ""
}
