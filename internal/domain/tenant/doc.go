// Package tenant is the domain model of a tenant: its lifecycle, list of knowledge bases, API keys, role bindings,
// workspaces, groups, files and webhooks, and the division of its quotas and rate limits. Like package kb it uses no
// clock, network, store or goroutine.
//
// A [Tenant] is the fold of its events ([Tenant.Apply]). A command validates a request and returns events without
// changing anything, and never returns an event that Apply rejects.
package tenant
