// Package metrics exports a node's metrics to Prometheus (F1). It is the only package of the
// server that imports the Prometheus client.
//
// Each node has its own registry, so that several nodes can run in one process. Components keep
// their own counters, which a scrape reads without calling a store or another node.
//
// Label cardinality is bounded: methods, codes, reasons and causes are constants of this program.
// Tenants are not labels, because there may be a hundred thousand of them and the endpoint is
// unauthenticated. An operator may list up to [MaxTenants] that get their own series.
//
// The help texts are the source of the tables in docs/reference/metrics.md.
package metrics
