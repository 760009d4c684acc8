// Package transport carries calls to grains from one node to another over
// gRPC: one HTTP/2 connection and on it one stream per pair of nodes and
// direction, on which calls and their answers travel in batches.
//
// It knows addresses and encoded messages, never views or kinds. A
// node has one [Client], for all nodes it calls, and one [Server].
//
// # The client's states of a peer
//
//	          a call                   connected and greeted
//	(idle) ───────────▶ dialling ─────────────────────────────▶ up
//	   ▲                   │                                     │ broken, silent,
//	   │     failed        ▼                                     │ or the server ended it
//	   └─── waiting, at most 200 ms ◀────────────────────────────┘
//	         calls fail fast             (no backoff after a long-lived link)
//
// Connections are dialed on demand: an unused peer costs only its idle connection.
//
// # Errors
//
// After [ErrNotSent] and [ErrFull], no handler on the other node has received the call, and none will. After [ErrLost]
// and context errors, one may have. A [nodev1.Reply] is the other node's answer. The client knows that a call was not
// delivered if it had not begun to write its last byte, or if the server closed the stream gracefully, which it does
// only after answering every accepted call.
//
// # Invariants
//
//   - Each call has exactly one result, and no caller waits beyond its context.
//   - A handler receives a call at most once, complete, and not after its deadline.
//   - Whatever is queued is sent as one batch of about 256 KiB at most, without waiting for more. Requests and replies
//     above 64 KiB are sent in parts, round-robin, and small ones overtake them.
//   - A request or reply that is too large or cannot be encoded fails only its own call.
//   - Memory is bounded per peer: both sides limit calls in flight and buffered bytes. A peer that sends without
//     reading gets backpressure. The large requests of all peers also share one budget, and queue fairly for it.
//   - One tenant cannot use up those limits: its calls get [ErrFull] while there is still room for others.
//   - A peer with calls in flight is disconnected after Config.KeepAlive without data. That time is counted in local
//     ticks, so a process that was paused does not blame its peers.
//   - No input from a peer crashes the process; a handler's panic fails only its own call.
//   - After Close and Stop no goroutine and no connection is left.
//
// # Use of grpc-go
//
// A grpc.ClientConn is used for one connection only. It would otherwise redial with its own backoff, and a call could
// be sent on a connection whose failure went unnoticed. grpc-go's keepalive covers idle connections. Its minimum of ten
// seconds is too long for calls in flight, so the stream has its own pings.
package transport
