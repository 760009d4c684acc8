package cluster

import cmap "github.com/orcaman/concurrent-map"

// Proto.Actor shards its process registry into 1,024 maps, and their library shards each of them 32 times more.
// Every garbage collection would mark those 65,000 objects. The only setting is a global variable, which must not
// change once a map exists.
func init() { cmap.SHARD_COUNT = 1 }
