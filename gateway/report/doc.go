// Package report produces usage reports, for analytics and billing (F2).
//
// The store keeps the sums, and updates them in the transactions that store audit records and commits; see
// [storeapi.UsageStore]. A [Keeper] reads them for the whole cluster. It adds what no record contains: its node's
// minutes of uptime, and the relevance of search results.
//
// A node reports these as cumulative totals of its incarnation, so that repeated reports count nothing twice. A killed
// node loses their last minute, but no calls, users, documents or ratings.
package report
