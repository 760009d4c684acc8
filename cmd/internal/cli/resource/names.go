// Package resource converts between ids and resource names, and classifies document states.
package resource

import "strings"

// The fixed parts of resource names.
const (
	KBPrefix        = "knowledgeBases/"
	DocInfix        = "/documents/"
	NodePrefix      = "nodes/"
	WorkspacePrefix = "workspaces/"
	keyPrefix       = "apiKeys/"
	tenantPrefix    = "tenants/"
)

// KBName is the resource name of a knowledge base given by name or id.
func KBName(arg string) string { return KBPrefix + strings.TrimPrefix(arg, KBPrefix) }

// KBID returns the id of a knowledge base.
func KBID(name string) string { return strings.TrimPrefix(name, KBPrefix) }

// DocName is the resource name of a document given by id or name.
func DocName(kb, arg string) string {
	if strings.HasPrefix(arg, KBPrefix) {
		return arg
	}
	return KBName(kb) + DocInfix + arg
}

// DocID returns the id of a document.
func DocID(name string) string {
	if _, id, ok := strings.Cut(name, DocInfix); ok {
		return id
	}
	return name
}

// LastSegment returns the id at the end of a resource name.
func LastSegment(name string) string { return name[strings.LastIndexByte(name, '/')+1:] }

// KeyID returns the id of an API key.
func KeyID(name string) string { return strings.TrimPrefix(name, keyPrefix) }

// NodeID returns the id of a node.
func NodeID(name string) string { return strings.TrimPrefix(name, NodePrefix) }

// TenantID returns the id of a tenant.
func TenantID(name string) string { return strings.TrimPrefix(name, tenantPrefix) }

// GroupID returns the id of a group, given with or without "group:".
func GroupID(name string) string { return strings.TrimPrefix(name, "group:") }

// WorkspaceID returns the id of a workspace.
func WorkspaceID(name string) string { return strings.TrimPrefix(name, WorkspacePrefix) }
