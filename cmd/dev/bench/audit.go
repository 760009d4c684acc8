package main

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/storeapi"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	auditChunks = 200
	auditUsers  = 1000
	auditRound  = 2000 // searches between two runs of VACUUM
)

// auditBench measures the audit log that searches leave in PostgreSQL (O3).
type auditBench struct {
	server *server
	db     *pgx.Conn
	corpus *corpus
	users  []api
}

func auditMode(fs *flag.FlagSet) measurement {
	var searches int
	intVar(fs, &searches, "searches", 40_000, 1, "rounded up to a multiple of 2,000")
	return func(ctx context.Context, e *env) error {
		f, err := e.newFleet(
			ctx,
			"audit",
			e.embedding+"audit: {checkpoint_every: 1s}\ntrusted_proxies: [127.0.0.1/32]\n",
			defaultWAL()...)
		if err != nil {
			return err
		}
		b := &auditBench{server: f.add(), db: f.db, corpus: newCorpus(5, 8, false)}
		if err := b.prepare(ctx); err != nil {
			return err
		}
		return b.measure(ctx, searches)
	}
}

// prepare starts the server, adds documents, and gives each user a token and an address.
func (b *auditBench) prepare(ctx context.Context) error {
	if err := b.server.start(ctx); err != nil {
		return err
	}
	for range auditUsers {
		user, err := b.server.user(uuid.NewString())
		if err != nil {
			return err
		}
		b.users = append(
			b.users,
			user.with("X-Forwarded-For", fmt.Sprintf("10.%d.%d.%d", rand.N(256), rand.N(256), rand.N(256))),
		)
	}
	_, err := b.server.fill(ctx, b.corpus, auditChunks)
	return err
}

func (b *auditBench) measure(ctx context.Context, searches int) error {
	done := 0
	for ; done < searches; done += auditRound {
		err := inParallel(connections, auditRound, func(i int) error { return b.search(ctx, done+i) })
		if err == nil {
			err = b.awaitCompaction(ctx, done+auditRound)
		}
		if err != nil {
			return err
		}
		if _, err := b.db.Exec(ctx, `VACUUM accesses`); err != nil { // autovacuum would come within a minute
			return err
		}
	}
	var all, rows, blocks, compacted int64
	err := b.db.QueryRow(
		ctx,
		`SELECT rows + blocks + pg_total_relation_size('audit_streams') + pg_total_relation_size('audit_checkpoints'),
			rows, blocks, (SELECT sum(compacted)::bigint FROM audit_streams)
		FROM pg_total_relation_size('accesses') AS rows, pg_total_relation_size('access_blocks') AS blocks`,
	).Scan(
		&all,
		&rows,
		&blocks,
		&compacted,
	)
	if err != nil {
		return err
	}
	each := float64(all) / float64(done)
	row(
		"O3: audit log of a search in PostgreSQL, after compaction",
		fmt.Sprintf("%.0f bytes: %.0f in blocks, and a share of %s for recent rows",
			each, float64(blocks)/float64(compacted), megabytes(rows)),
		"at most 100 bytes",
		fmt.Sprintf("%.2f of the limit", each/100),
		fmt.Sprintf(
			"%d different searches by %d users with random ids, addresses and request ids; all audit tables with TOAST and indexes; plain VACUUM every %d",
			done,
			auditUsers,
			auditRound,
		),
	)
	return nil
}

func (b *auditBench) search(ctx context.Context, n int) error {
	// A random request id compresses worse than the server's own ids.
	user := b.users[rand.N(len(b.users))].with("X-Request-Id", uuid.NewString())
	return user.call(ctx, "SearchService/Search", &granaryv1.SearchRequest{
		KnowledgeBase: "kb",
		Query:         b.corpus.question(n, auditChunks),
		Retrieval:     &granaryv1.RetrievalConfig{Mode: new(keywordMode)},
	}, nil)
}

// awaitCompaction waits until the store has the records of all searches, and no full block is left to compact.
func (b *auditBench) awaitCompaction(ctx context.Context, searches int) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	return poll(ctx, pollEvery, func() (done bool, err error) {
		err = b.db.QueryRow(ctx, `SELECT (SELECT coalesce(sum(searches), 0) FROM usage_days) >= $1
			AND NOT EXISTS (SELECT FROM audit_streams WHERE stream <> '' AND seq - compacted >= $2)`, searches, storeapi.AccessBlockRecords).Scan(&done)
		return done, err
	})
}
