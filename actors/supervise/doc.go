// Package supervise restarts the failed children of a grain with exponential backoff and
// jitter, and stops a child after its last retry.
//
// # Authority
//
// A [Backoff] belongs to one parent and supervises only that parent's children. It considers
// only the time and the number of failures. The parent decides whether the work is worth a retry.
//
// # Invariants
//
//   - The parent never blocks. A delay is a timer, during which the child's mailbox is suspended.
//   - A child is restarted at most MaxRetries times, and its next failure stops it. The count
//     resets after ResetAfter without a failure.
//   - After Close no timer remains and no child is restarted.
//
// protoactor's own "exponential" strategy does not fit: it grows linearly, jitters by
// nanoseconds, never gives up and cannot be canceled.
package supervise
