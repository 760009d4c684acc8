// Package report produces usage reports, for analytics and billing (F2, O5).
//
// The store keeps the sums; see [storeapi.UsageStore]. They get there in three ways, none of which counts anything twice:
//
//   - Calls, users, documents, ratings and storage change in the transactions that store audit records and commits. A
//     killed node loses none of them.
//   - A [Recorder] sends what its node has done for tenants, such as LLM calls and embedding, in numbered batches. A killed
//     node loses what it has not sent.
//   - A [Keeper] writes its node's minutes of uptime and the relevance of search results, as cumulative totals of its
//     incarnation. A killed node loses their last minute.
//
// A Keeper also reads the sums of the whole cluster.
package report
