package grain

import (
	"log/slog"
	"runtime/debug"
)

// Guard runs work, and turns a panic into a log entry and [InternalError]. Use it for work on users' input
// outside the mailbox, where a panic would end the node for all tenants.
func Guard[T any](log *slog.Logger, operation string, work func() (T, error)) (out T, err error) {
	defer func() {
		if p := recover(); p != nil {
			log.Error("operation panicked", "operation", operation, "reason", p, "stack", string(debug.Stack()))
			err = InternalError()
		}
	}()
	return work()
}
