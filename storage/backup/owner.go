package backup

import (
	"crypto/sha256"
	"fmt"
)

// An incomplete backup is tagged with its owner: the cluster or server that writes it. An owner writes one backup
// at a time, under its [Lock]. So when it holds the lock and finds its own tag, that backup was interrupted, and
// can be discarded at once. Any other incomplete backup may still be written, by a copy of the database or by an
// earlier release, and counts as running until it has not changed for activeFor.

// ownerTag returns the tag of an owner. It is safe in file names.
func ownerTag(owner string) string {
	sum := sha256.Sum256([]byte(owner))
	return fmt.Sprintf("owner-%x", sum[:8])
}
