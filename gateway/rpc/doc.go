// Package rpc holds the conventions that all RPCs share: resource names, page tokens, errors, connection deadlines
// and the interface to grains. It imports no other package of the gateway.
package rpc
