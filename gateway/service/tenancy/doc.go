// Package tenancy implements the RPCs on a tenant: settings, keys, roles, groups, webhooks, erasure receipts and the
// audit log.
package tenancy
