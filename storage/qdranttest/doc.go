// Package qdranttest provides three kinds of Qdrant servers for tests:
//
//   - [New] starts an in-process fake, which speaks the gRPC protocol and searches by brute force.
//   - [NewEngine] puts Qdrant's own segment engine behind the fake's gRPC server.
//   - [Real] starts the real program.
//
// [Server] implements only the requests that storage/qdrant sends. The tests of that package compare its
// responses with recorded responses of a real server.
package qdranttest
