// Package wire converts between domain types and protobuf messages, and formats resource names
// and page tokens. It has no state and does no I/O.
//
// A function named XProto converts to the wire form, and XOf converts from it. Clients keep
// resource names and page tokens, so their formats must not change.
package wire
