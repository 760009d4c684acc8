// Package scaling decides how many instances each part of a cluster should have,
// and why.
//
// It is pure: no clock, network, store or goroutine. The caller supplies readings, history and time, so a simulated
// month (package backtest) runs the same code as a cluster.
//
// # What decides
//
//   - Rules add several instances at once when a group exceeds one of its limits.
//   - The 15-minute load forecast ([Learn]) adds instances before they are needed, and removes surplus ones.
//
// # Invariants
//
//   - A group never scales out past its maximum, and is never left below its minimum.
//   - No instance is removed while anything asks for more, while the cluster is unsettled, during the cooldown, or if
//     the remaining ones would lack memory.
//   - Equal input gives an equal decision.
package scaling
