package main

import (
	"context"
	"errors"
	"flag"
	"fmt"

	"github.com/jackc/pgx/v5"
)

// footprintMode measures what a text takes in PostgreSQL and in its write-ahead log (O3).
func footprintMode(fs *flag.FlagSet) measurement {
	docs := fs.String("docs", "", "a folder of Markdown files; without it, the text is generated")
	perDoc := fs.Int("per-document", 5, "chunks of a generated document")
	size := fs.Int("mb", 20, "megabytes of text")
	return func(ctx context.Context, e *env) (err error) {
		texts, kind := generateTexts(*perDoc, *size*1e6), "generated text"
		if *docs != "" {
			texts, err = readMarkdown(*docs, *size*1e6)
			kind = "documentation"
		}
		f, startErr := e.newFleet(ctx, "footprint", e.embedding, defaultWAL()...)
		if err := errors.Join(err, startErr); err != nil {
			return err
		}
		return measureFootprint(ctx, f, texts, kind)
	}
}

// defaultWAL returns PostgreSQL's defaults for the settings that decide the size of the log.
func defaultWAL() []string {
	return []string{"wal_level=replica", "full_page_writes=on", "max_wal_size=1GB", "checkpoint_timeout=5min"}
}

// generateTexts returns documents of at least size bytes in all.
func generateTexts(perDoc, size int) (texts []string) {
	for c := newCorpus(perDoc, 8, false); size > 0; size -= len(texts[len(texts)-1]) {
		texts = append(texts, c.document(len(texts), (len(texts)+1)*perDoc))
	}
	return texts
}

func measureFootprint(ctx context.Context, f *fleet, texts []string, kind string) error {
	s := f.add()
	if err := s.start(ctx); err != nil {
		return err
	}
	empty, emptyWAL, err := f.size(ctx)
	if err := errors.Join(
		err,
		s.addAll(ctx, len(texts), 32, func(i int) string { return texts[i] }),
		s.awaitIdle(ctx),
	); err != nil {
		return err
	}
	k, stateErr := s.state(ctx)
	s.stop() // saves the index
	full, fullWAL, err := f.size(ctx)
	if err := errors.Join(err, stateErr, noteTableSizes(ctx, f.db)); err != nil {
		return err
	}
	var text int64
	for _, t := range texts {
		text += int64(len(t))
	}
	row(fmt.Sprintf("O3: %s of %s in PostgreSQL", megabytes(text), kind),
		fmt.Sprintf("%s, and %s of WAL",
			megabytes(full-empty), megabytes(fullWAL-emptyWAL)), "at most 3 times the text",
		fmt.Sprintf("%.2f times the text", float64(full-empty)/float64(text)),
		fmt.Sprintf("%d documents, %d chunks, %d dimensions, with originals and the index snapshot, no VACUUM",
			len(texts), k.GetChunkCount(), dims))
	return nil
}

// noteTableSizes prints the sizes of the large tables.
func noteTableSizes(ctx context.Context, db *pgx.Conn) error {
	rows, err := db.Query(ctx, `
		SELECT relname, pg_table_size(relid), pg_indexes_size(relid), n_live_tup, n_dead_tup FROM pg_stat_user_tables
		WHERE pg_total_relation_size(relid) > 200000 ORDER BY pg_total_relation_size(relid) DESC`)
	if err != nil {
		return err
	}
	var name string
	var table, indexes, live, dead int64
	_, err = pgx.ForEachRow(rows, []any{&name, &table, &indexes, &live, &dead}, func() error {
		note("%-14s %9s, indexes %9s, %6d rows, %6d dead", name, megabytes(table), megabytes(indexes), live, dead)
		return nil
	})
	return err
}
