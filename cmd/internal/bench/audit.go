package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"

	"github.com/google/uuid"
	"github.com/jackc/pgx/v5"

	"granary.dev/granary/internal/domain/journal"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	auditChunks = 200
	auditUsers  = 1000
	auditRound  = 2000 // searches between two runs of VACUUM
)

// auditBench measures the audit log that searches leave in PostgreSQL (O3).
type auditBench struct {
	server *engineServer
	db     *pgx.Conn
	corpus *corpus
	users  []http.Header
}

func measureAudit(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("audit", flag.ContinueOnError)
	granary := flags.String("granary", "bin/granary", "the program")
	searches := flags.Int("searches", 40_000, "rounded up to a multiple of 2,000")
	if err := flags.Parse(args); err != nil {
		return err
	}
	return onPostgres(ctx, *granary, "audit: {checkpoint_every: 1s}\ntrusted_proxies: [127.0.0.1/32]\n", func(s *engineServer, db *pgx.Conn) error {
		b := &auditBench{server: s, db: db, corpus: newCorpus(5, 8, false)}
		if err := b.prepare(ctx); err != nil {
			return err
		}
		return b.measure(ctx, max(*searches, 1))
	})
}

// prepare starts the server, adds documents, and gives each user a token and an address.
func (b *auditBench) prepare(ctx context.Context) error {
	if err := b.server.start(ctx); err != nil {
		return err
	}
	for range auditUsers {
		token, err := issueToken(filepath.Join(b.server.dir, "dev-key"), uuid.NewString(), "viewer")
		if err != nil {
			return err
		}
		b.users = append(b.users, http.Header{"Authorization": {token}, "X-Forwarded-For": {fmt.Sprintf("10.%d.%d.%d", rand.N(256), rand.N(256), rand.N(256))}})
	}
	_, err := b.server.fill(ctx, b.corpus, auditChunks)
	return err
}

func (b *auditBench) measure(ctx context.Context, searches int) error {
	done := 0
	for ; done < searches; done += auditRound {
		err := inParallel(engineConnections, auditRound, func(i int) error { return b.search(ctx, done+i) })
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
	err := b.db.QueryRow(ctx, `SELECT rows + blocks + pg_total_relation_size('audit_streams') + pg_total_relation_size('audit_checkpoints'),
			rows, blocks, (SELECT sum(compacted)::bigint FROM audit_streams)
		FROM pg_total_relation_size('accesses') AS rows, pg_total_relation_size('access_blocks') AS blocks`).Scan(&all, &rows, &blocks, &compacted)
	if err != nil {
		return err
	}
	each := float64(all) / float64(done)
	row("O3: audit log of a search in PostgreSQL, after compaction",
		fmt.Sprintf("%.0f bytes: %.0f in blocks, and a share of %s for recent rows", each, float64(blocks)/float64(compacted), megabytes(rows)),
		"at most 100 bytes", fmt.Sprintf("%.2f of the limit", each/100),
		fmt.Sprintf("%d different searches by %d users with random ids, addresses and request ids; all audit tables with TOAST and indexes; plain VACUUM every %d",
			done, auditUsers, auditRound))
	return nil
}

func (b *auditBench) search(ctx context.Context, n int) error {
	r, err := b.server.request(ctx, "SearchService/Search", &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: b.corpus.question(n, auditChunks),
		Retrieval: &granaryv1.RetrievalConfig{Mode: new(byWords)}})
	if err != nil {
		return err
	}
	for name, values := range b.users[rand.N(len(b.users))] {
		r.Header[name] = values
	}
	r.Header.Set("X-Request-Id", uuid.NewString()) // compresses worse than the server's own ids
	res, err := manyConnections.RoundTrip(r)
	if err != nil {
		return err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("search: %w: %s", errRefused, body)
	}
	return err
}

// awaitCompaction waits until the store has the records of all searches, and no full block is left to compact.
func (b *auditBench) awaitCompaction(ctx context.Context, searches int) error {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for {
		var done bool
		err := b.db.QueryRow(ctx, `SELECT (SELECT coalesce(sum(searches), 0) FROM usage_days) >= $1
			AND NOT EXISTS (SELECT FROM audit_streams WHERE stream <> '' AND seq - compacted >= $2)`, searches, journal.AccessBlockRecords).Scan(&done)
		if err != nil || done {
			return err
		}
		if err := pause(ctx, pollEvery); err != nil {
			return err
		}
	}
}
