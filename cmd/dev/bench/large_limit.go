package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	// minIndexMiB is the lowest memory.indexes that the server accepts.
	minIndexMiB = 16

	// ampleIndexMemory is a memory.indexes under which no index spills, so that its size is the full one.
	ampleIndexMemory = 1 << 40

	// Resident memory is read from /proc. The server is asked less often, because that adds to its CPU time.
	residentEvery    = 10 * time.Millisecond
	indexMemoryEvery = 250 * time.Millisecond
)

// indexLimit is the setting memory.indexes of a run whose index does not fit into it (P25).
type indexLimit struct {
	share float64 // of the loaded index; 0 if bytes is given, or there is no limit
	bytes int64
	full  int64 // memory of the loaded index, or 0 if it was not measured
}

func (l *indexLimit) defineFlags(fs *flag.FlagSet) {
	fs.Func("index-memory-share", "after the import, restart with memory.indexes at this share of the loaded index, "+
		"such as 0.25", func(text string) (err error) {
		if l.share, err = strconv.ParseFloat(text, 64); err != nil || l.share <= 0 {
			return fmt.Errorf("%q is not a number above 0", text)
		}
		return nil
	})

	fs.Func(
		"index-memory",
		"after the import, restart with this memory.indexes, such as 400MiB",
		func(text string) error {
			mebibytes, err := parseAtLeast(strings.TrimSuffix(text, "MiB"), minIndexMiB)
			l.bytes = int64(mebibytes) << 20
			return err
		},
	)
}

func (l *indexLimit) isSet() bool { return l.share > 0 || l.bytes > 0 }

func (l *indexLimit) String() string {
	text := "memory.indexes " + megabytes(l.bytes)
	if l.full > 0 {
		text += fmt.Sprintf(", %.2f of the loaded index's %s", float64(l.bytes)/float64(l.full), megabytes(l.full))
	}
	return text
}

// limitIndexMemory restarts the server with the limit.
func (b *largeBench) limitIndexMemory(ctx context.Context) (err error) {
	s, limit := b.server, &b.limit

	if limit.share > 0 {
		if err := s.restartWithIndexMemory(ctx, ampleIndexMemory); err != nil {
			return err
		}
		if limit.full, err = s.loadIndex(ctx, b.documents); err != nil {
			return err
		}
		limit.bytes = max(minIndexMiB<<20, int64(limit.share*float64(limit.full)))
	} else {
		// A kept store may have the index of an older binary. Converting it is no part of the measurement.
		if err := errors.Join(s.find(ctx, b.queries[0]), s.awaitIdle(ctx)); err != nil {
			return err
		}
	}

	note("Restarting with %s.", limit)
	return s.restartWithIndexMemory(ctx, limit.bytes)
}

func (s *server) restartWithIndexMemory(ctx context.Context, bytes int64) error {
	s.settings = s.env.embedding + fmt.Sprintf("memory: {indexes: %d}\n", bytes)
	return s.restart(ctx)
}

// memoryUse is the memory of a server during some work, and at its end.
type memoryUse struct {
	peak, final           resident
	peakIndex, finalIndex int64 // as the server reports it
}

func (u memoryUse) String() string {
	return fmt.Sprintf("resident at most %s, in the end %s; index memory at most %s, in the end %s",
		u.peak, u.final, megabytes(u.peakIndex), megabytes(u.finalIndex))
}

// watchMemory samples the server's memory while work runs.
func (s *server) watchMemory(ctx context.Context, work func() error) (use memoryUse, err error) {
	token, err := os.ReadFile(filepath.Join(s.dir, "dev-operator-token"))
	if err != nil {
		return use, err
	}
	operator := s.with("Authorization", "Bearer "+strings.TrimSpace(string(token)))

	sampleResident := func() {
		use.final = s.resident()
		use.peak = resident{all: max(use.peak.all, use.final.all), own: max(use.peak.own, use.final.own)}
	}
	var sampleErr error
	sampleIndex := func() {
		if sampleErr == nil {
			use.finalIndex, sampleErr = operator.indexMemory(ctx)
			use.peakIndex = max(use.peakIndex, use.finalIndex)
		}
	}

	done := make(chan error, 1)
	go func() { done <- work() }()

	residentTicks, indexTicks := time.Tick(residentEvery), time.Tick(indexMemoryEvery)
	for {
		select {
		case <-residentTicks:
			sampleResident()
		case <-indexTicks:
			sampleIndex()
		case err := <-done:
			sampleResident()
			sampleIndex()
			return use, errors.Join(err, sampleErr)
		}
	}
}

// indexMemory returns the memory that counts toward memory.indexes, on all nodes. The caller must be an operator.
func (a api) indexMemory(ctx context.Context) (bytes int64, err error) {
	var res granaryv1.GetClusterMapResponse
	err = a.call(ctx, "ClusterService/GetClusterMap", &granaryv1.GetClusterMapRequest{}, &res)
	for _, node := range res.GetNodes() {
		bytes += node.GetResources().GetIndexBytes()
	}
	return bytes, err
}
