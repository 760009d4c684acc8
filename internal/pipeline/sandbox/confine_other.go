//go:build !linux

package sandbox

import "errors"

// confine does nothing: RLIMIT_DATA does not bind the mappings of the Go
// runtime elsewhere, and there is no seccomp. The deadline and GOMEMLIMIT hold.
func confine(hello) error { return nil }

// confinesPrograms is not so: they are started as they are.
const confinesPrograms = false

func become(hello) error { return errors.ErrUnsupported }
