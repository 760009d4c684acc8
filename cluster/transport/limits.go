package transport

import "time"

const (
	// partBytes is the size above which a request or reply is split, and the size of its parts.
	partBytes = 64 << 10
	// batchBytes is the size at which a batch is full.
	batchBytes = 256 << 10
	// wireBytes is the largest message that is read: a full batch, one more entry and one more part, with headroom for
	// later versions.
	wireBytes = 1 << 20
	// entryBytes bounds the fields of a call or reply other than its payload: names, and an error's text.
	entryBytes = 256 << 10

	// streamWindow and connWindow let a stream carry 4 Gbit/s at a round trip
	// of 1 ms. They are fixed because grpc-go's estimator costs pings, and grows
	// windows until small messages wait behind megabytes of large ones.
	streamWindow = 512 << 10
	connWindow   = 1 << 20

	// requestCopies is the memory for a byte of a large request: its parts, the joined message and the decoded one.
	requestCopies = 3

	maxHeaderBytes = 64 << 10
	// maxStreams bounds a peer's other streams: pings and operators' requests.
	maxStreams = 64

	defaultInFlight    = 1024
	defaultMessage     = 64 << 20
	defaultHeld        = 256 << 20
	defaultMemory      = 4 << 30
	defaultDialTimeout = time.Second
	defaultKeepAlive   = 1500 * time.Millisecond

	// idleTicks is the number of ticks in Config.KeepAlive.
	idleTicks = 6
	// firstBackoff and maxBackoff bound the backoff after a failed dial, during which calls fail fast.
	firstBackoff = 10 * time.Millisecond
	maxBackoff   = 200 * time.Millisecond
	// redialTimeout is how long a call waits for a dial after the last one failed. A healthy node answers in
	// milliseconds.
	redialTimeout = 200 * time.Millisecond
	// busyRetry is the retry-after hint for a peer with too many calls in flight.
	busyRetry = 20 * time.Millisecond
	// memoryRetry is that for a request without memory. It reaches the client, which has to send all of it again.
	memoryRetry = time.Second
	// maxMemoryWait is how long a request queues for memory, as it does at a gateway.
	maxMemoryWait = 10 * time.Second
	// resendTime is how long memory stays reserved for a request that has queued.
	resendTime = 2 * time.Second

	// HTTP/2 pings detect dead idle connections, and on the server those of vanished clients.
	idlePing       = 10 * time.Second
	idlePingAnswer = 3 * time.Second
	servePing      = 2 * time.Second
	servePingMin   = 5 * time.Second
	handshakeTime  = 5 * time.Second
)

func orElse[T int | int64 | time.Duration](v, otherwise T) T {
	if v <= 0 {
		return otherwise
	}
	return v
}
