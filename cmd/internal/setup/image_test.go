package setup

import "testing"

func TestKeysInAnImageNeedAVolume_H4(t *testing.T) {
	const root = "overlay / overlay rw 0 0\n/dev/sda1 /var/lib/granary ext4 rw 0 0\n"
	for mount, want := range map[string]bool{
		"":                                   false,
		"/dev/sda1 /etc/granary ext4 rw 0 0": true,
		"/dev/sda1 /etc ext4 rw 0 0":         true,
		"/dev/sda1 /etc/granary/granary.yaml ext4 rw 0 0": false,
		"tmpfs /etc/granary tmpfs rw 0 0":                 false,
	} {
		if got := isOnVolume(root+mount, "/etc/granary"); got != want {
			t.Errorf("with %q: %v", mount, got)
		}
	}
}
