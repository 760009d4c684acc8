//go:build crashpoints

package crashpoint

import (
	"os"
	"strconv"
	"strings"
	"sync"
)

var (
	file = os.Getenv("GRANARY_CRASHPOINTS")
	mu   sync.Mutex
	left int // steps until the crash; 0 if not armed
)

// Here marks a crash point, and kills the process if the countdown ends at it.
func Here(step string) {
	mu.Lock()
	defer mu.Unlock()
	switch n := armed(); {
	case n == 0:
		left = 0
		return
	case left == 0:
		left = n
	}
	left--
	if left > 0 {
		return
	}
	if self, err := os.FindProcess(os.Getpid()); err == nil && os.WriteFile(file+".died", []byte(step), 0o600) == nil {
		_ = self.Kill()
	}
	select {} // keep the lock, so that no other step runs before the process dies
}

// armed returns the number in the control file, or 0 if there is none.
func armed() int {
	if file == "" {
		return 0
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return 0
	}
	n, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	return max(n, 0)
}
