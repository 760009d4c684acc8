package cluster

import "github.com/asynkron/protoactor-go/actor"

// registryBuckets is how many distinct maps the process registry keeps. Each has 32 shards with their own locks.
const registryBuckets = 32

// shrinkRegistry lets the buckets of a new actor system's process registry share a few maps. Proto.Actor has 1,024
// buckets, and their library shards each of them 32 times more, so every garbage collection would mark 65,000 objects.
// It must run before the system has actors.
func shrinkRegistry(system *actor.ActorSystem) {
	buckets := system.ProcessRegistry.LocalPIDs.LocalPIDs
	for i := registryBuckets; i < len(buckets); i++ {
		shared := buckets[i%registryBuckets]
		if !buckets[i].IsEmpty() { // the system has registered its own processes
			shared.MSet(buckets[i].Items())
		}
		buckets[i] = shared
	}
}
