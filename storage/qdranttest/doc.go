// Package qdranttest provides Qdrant servers for tests: an in-process fake, which speaks the gRPC protocol and
// searches by brute force, and the real program.
//
// [Server] implements only the requests that storage/qdrant sends. The tests of that package compare its
// responses with recorded responses of a real server.
package qdranttest
