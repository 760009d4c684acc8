package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/jackc/pgx/v5"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"granary.dev/granary/cluster/protocol"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
)

// fleet is a private PostgreSQL and the servers that share it, all on loopback addresses.
type fleet struct {
	env            *env
	name, settings string
	pg             *pgtest.Server
	db             *pgx.Conn
	store          *postgres.Store // reads the view
	members        []*server
}

func (e *env) newFleet(ctx context.Context, name, settings string, postgresSettings ...string) (f *fleet, err error) {
	f = &fleet{env: e, name: name, settings: settings}
	options := pgtest.Options{TCP: true, Fsync: true, Settings: postgresSettings}
	if e.kept {
		options.Home = filepath.Join(e.dir, name, "postgres")
	}
	if f.pg, err = pgtest.Start(ctx, options); err != nil {
		return nil, err
	}
	e.onExit(f.pg.Stop)
	if f.db, err = pgx.Connect(ctx, f.pg.URL("postgres")); err != nil {
		return nil, err
	}
	e.onExit(func() error { return f.db.Close(ctx) })
	return f, nil
}

// add returns one more member, which is not started yet.
func (f *fleet) add() *server {
	m := f.env.newServer(filepath.Join(f.name, fmt.Sprint("n", len(f.members)+1)), f.settings)
	f.members = append(f.members, m)
	m.store, m.join = f.pg.URL("postgres"), f.members[0]
	f.env.onExit(func() error { m.kill(); return nil }) // kill it, because a drain would only waste time
	return m
}

// grow starts members until there are n, and waits until each has its partitions.
func (f *fleet) grow(ctx context.Context, n int) (err error) {
	for len(f.members) < n {
		if err := f.add().start(ctx); err != nil {
			return err
		}
	}
	if f.store == nil {
		f.store, err = postgres.Open(ctx, postgres.Config{
			URL:    postgres.Secret(f.pg.URL("postgres")),
			Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			return err
		}
		f.env.onExit(f.store.Close)
	}
	_, err = f.settle(ctx)
	return err
}

// settle waits until all members are live and no partition moves.
func (f *fleet) settle(ctx context.Context) (v protocol.View, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	err = poll(ctx, pollEvery, func() (bool, error) {
		v, err = f.store.View(ctx)
		live := slices.DeleteFunc(slices.Clone(v.Members), func(m protocol.Member) bool {
			return m.State != protocol.Live
		})
		return len(live) == len(f.members) && !v.Moving(), err
	})
	if err != nil {
		err = fmt.Errorf("wait for %d live members: %w", len(f.members), err)
	}
	return v, err
}

// restart stops all members together, and starts them again.
func (f *fleet) restart(ctx context.Context) error {
	err := inParallel(len(f.members), len(f.members), func(i int) error { f.members[i].stop(); return nil })
	for _, m := range f.members {
		err = errors.Join(err, m.start(ctx))
	}
	_, settleErr := f.settle(ctx)
	return errors.Join(err, settleErr)
}

// cpu returns the CPU time that the members have used.
func (f *fleet) cpu() (sum time.Duration, err error) {
	for _, m := range f.members {
		used, readErr := m.cpu()
		sum, err = sum+used, errors.Join(err, readErr)
	}
	return sum, err
}

// size returns the bytes of the database, and those written to its write-ahead log so far.
func (f *fleet) size(ctx context.Context) (database, wal int64, err error) {
	err = f.db.QueryRow(
		ctx,
		`SELECT pg_database_size(current_database()), (pg_current_wal_insert_lsn() - '0/0')::bigint`,
	).Scan(
		&database,
		&wal,
	)
	return database, wal, err
}

// fill creates knowledge bases of several tenants, with documents. The callers that it returns do not retry.
func (f *fleet) fill(ctx context.Context, kbs, docs int) ([]api, error) {
	const tenants = 8
	out := make([]api, kbs)
	text := newDocuments(6, 2<<10).document(0)
	return out, inParallel(tenants, kbs, func(i int) error {
		a, err := f.env.login(fmt.Sprint("tenant-", i%tenants), "bench", "admin")
		if err != nil {
			return err
		}
		a.kb = fmt.Sprint("kb-", i)
		out[i] = a
		out[i].retryFor = 0
		return a.at(f.members[0]).addAll(ctx, docs, 1, func(n int) string {
			return fmt.Sprintf("%s, part %d\n\n%s", a.kb, n, text)
		})
	})
}

// describe is the smallest write: it changes the description.
func (a api) describe(ctx context.Context, text, key string) error {
	return a.with(
		"Idempotency-Key",
		key,
	).call(
		ctx,
		"KnowledgeBaseService/UpdateKnowledgeBase",
		&granaryv1.UpdateKnowledgeBaseRequest{
			KnowledgeBase: &granaryv1.KnowledgeBase{Name: "knowledgeBases/" + a.kb, Description: text},
			UpdateMask:    &fieldmaskpb.FieldMask{Paths: []string{"description"}}},
		nil,
	)
}
