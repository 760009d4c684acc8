// Package mcp serves the Model Context Protocol at /mcp, for assistants such as ChatGPT and Claude, and at /mcp/ID for
// one knowledge base. The tools are in package tools.
//
// Authority: none. Tools call the API as their caller.
//
// Invariants:
//
//   - An unauthenticated caller learns only the URLs of the authorization servers.
//   - There are no sessions, so any node can serve any request.
package mcp
