package sim

// Rules breaks the protocol on purpose. The zero value is the protocol as it is.
type Rules struct {
	NoFence            bool // writes check the sequence number only
	ExistsFence        bool // the fence is checked, then the events are inserted, at two instants
	SameEpoch          bool // a node that owned the grain last gets its epoch again, and no activation id
	ReadAnyway         bool // reads are answered from memory without lease or check
	LeaseFromReceipt   bool // the lease counts from the answer to a renewal
	GossipPlacement    bool // placement follows gossip's list of live members
	NoWait             bool // a grain is acquired as soon as the view names the new owner
	NoPostFilter       bool // searches show whatever points there are
	IdempotencyApart   bool // the key's record is written after the commit
	WakeupApart        bool // the wake-up is written after the commit
	DoubtAsFailed      bool // a commit without answer is answered as failed
	SwapAnyVersion     bool // the view is replaced whatever its version
	ClockStops         bool // the nodes' clocks stop during a suspend
	TrustAfterLapse    bool // after a lapse, a new lease is enough to read again
	AcquireUnlocked    bool // the view is checked, then the owner row is written, at two instants
	CommitUncounted    bool // an attempt is committed without counting its points
	EvictOnSuspicion   bool // a member that gossip suspects is evicted although its lease is valid
	ReleaseAndServe    bool // a grain keeps serving from memory after it was released
	ForgetDoubt        bool // after an in-doubt commit the activation continues as if it had failed
	TenureOverGaps     bool // views a node has missed do not end a tenure
	SeenBeforeActing   bool // a view is reported as acted on before its grains are handed off
	LoadUnfenced       bool // idempotency records are read without checking the fence
	IgnoreRewind       bool // nodes keep their memory when the store goes back in time
	CollectBeforeIndex bool // the points of the live attempt are collected before the next is committed

	SkipReadIndex      bool // a replica answers from what the heartbeats have announced
	JoinReadIndex      bool // a read uses a ReadIndex that was sent before it arrived
	SkipCatchUp        bool // a replica asks for the revision, but does not wait for it
	ServeUnannounced   bool // a replica shows whatever the store has, even before the owner knows of it
	AdoptWithoutReplay bool // a new owner takes a replica's state as it is
}
