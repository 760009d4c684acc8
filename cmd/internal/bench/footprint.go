package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/storage/pgtest"
)

// footprint measures what a text takes in PostgreSQL and in its write-ahead log (O3).
func footprint(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("footprint", flag.ContinueOnError)
	granary := flags.String("granary", "bin/granary", "the program")
	docs := flags.String("docs", "", "a folder of Markdown files; without it, the text is generated")
	perDoc := flags.Int("per-document", 5, "chunks of a generated document")
	size := flags.Int("mb", 20, "megabytes of text")
	if err := flags.Parse(args); err != nil {
		return err
	}
	texts, kind, err := footprintTexts(*docs, *perDoc, *size*1e6)
	if err != nil {
		return err
	}
	return onPostgres(ctx, *granary, "", func(s *engineServer, db *pgx.Conn) error { return measureFootprint(ctx, s, db, texts, kind) })
}

// onPostgres calls measure with a new database and a server for it, which is not started yet.
func onPostgres(ctx context.Context, granary, settings string, measure func(*engineServer, *pgx.Conn) error) (err error) {
	dir, err := os.MkdirTemp("", "granary-footprint-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	service := httptest.NewServer(newGivenVectors())
	defer service.Close()
	pg, err := pgtest.Start(ctx, pgtest.Options{TCP: true, Fsync: true, Settings: defaultWAL()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, pg.Stop()) }()
	gossip, _ := freeAddress(ctx) // the server reports an empty address
	actors, _ := freeAddress(ctx)
	server := &engineServer{granary: granary, dir: filepath.Join(dir, "node"), settings: settings + fmt.Sprintf(
		"embedding: {provider: openai, url: %q, model: given, dims: %d, batch: 512}\nstore: %q\nauth: {key_file: %q}\ncluster: {gossip: %q, actors: %q}\n",
		service.URL, dims, pg.URL("postgres"), filepath.Join(dir, "node", "dev-key"), gossip, actors)}
	defer server.stop()
	db, err := pgx.Connect(ctx, pg.URL("postgres"))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close(ctx)) }()
	return measure(server, db)
}

// defaultWAL returns PostgreSQL's defaults for the settings that decide the size of the log.
func defaultWAL() []string {
	return []string{"wal_level=replica", "full_page_writes=on", "max_wal_size=1GB", "checkpoint_timeout=5min"}
}

// footprintTexts returns documents of at least size bytes in all, or all of a smaller folder, and describes them.
func footprintTexts(folder string, perDoc, size int) (texts []string, kind string, err error) {
	if folder == "" {
		for c := newCorpus(perDoc, 8, false); size > 0; size -= len(texts[len(texts)-1]) {
			texts = append(texts, c.document(len(texts), (len(texts)+1)*perDoc))
		}
		return texts, "generated text", nil
	}
	docs := os.DirFS(folder)
	err = fs.WalkDir(docs, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(name, ".md") || size <= 0 {
			return err
		}
		text, err := fs.ReadFile(docs, name)
		if len(text) > 0 {
			texts, size = append(texts, strings.ToValidUTF8(string(text), "")), size-len(text)
		}
		return err
	})
	if err == nil && len(texts) == 0 {
		err = fmt.Errorf("%s has no Markdown files", folder)
	}
	return texts, "documentation", err
}

func measureFootprint(ctx context.Context, s *engineServer, db *pgx.Conn, texts []string, kind string) error {
	const totals = `SELECT pg_database_size(current_database()), (pg_current_wal_insert_lsn() - '0/0')::bigint`
	var empty, emptyWAL, full, fullWAL, text int64
	if err := s.start(ctx); err != nil {
		return err
	}
	if err := db.QueryRow(ctx, totals).Scan(&empty, &emptyWAL); err != nil {
		return err
	}
	if err := addTexts(ctx, s, texts); err != nil {
		return err
	}
	k, err := s.state(ctx)
	s.stop() // saves the index
	if err := errors.Join(err, db.QueryRow(ctx, totals).Scan(&full, &fullWAL), noteTableSizes(ctx, db)); err != nil {
		return err
	}
	for _, t := range texts {
		text += int64(len(t))
	}
	row(fmt.Sprintf("O3: %s of %s in PostgreSQL", megabytes(text), kind),
		fmt.Sprintf("%s, and %s of WAL", megabytes(full-empty), megabytes(fullWAL-emptyWAL)), "at most 3 times the text",
		fmt.Sprintf("%.2f times the text", float64(full-empty)/float64(text)),
		fmt.Sprintf("%d documents, %d chunks, %d dimensions, with originals and the index snapshot, no VACUUM", len(texts), k.GetChunkCount(), dims))
	return measureReads(ctx, s, excerpts(texts, 1000))
}

// measureReads reports what the stored forms cost a search: the first after a restart, and later ones.
func measureReads(ctx context.Context, s *engineServer, queries []string) error {
	const restarts = 5
	if len(queries) <= restarts {
		return errors.New("the texts are too short to take queries from")
	}
	search := func() error {
		_, err := s.search(ctx, &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: queries[0]})
		queries = queries[1:]
		return err
	}
	var first []time.Duration
	for range restarts {
		s.stop()
		if err := s.start(ctx); err != nil {
			return err
		}
		began := time.Now()
		if err := search(); err != nil {
			return err
		}
		first = append(first, time.Since(began))
	}
	n, began := len(queries), time.Now()
	for len(queries) > 0 {
		if err := search(); err != nil {
			return err
		}
	}
	row("O3: hybrid search of that text", ms(time.Since(began)/time.Duration(n)), "first after a restart: "+ms(quantile(first, 0.5)), "–",
		fmt.Sprintf("mean latency of %d queries on one connection; median of %d restarts; %s", n, restarts, machine()))
	return nil
}

// addTexts creates the knowledge base, and waits until the texts are indexed in it.
func addTexts(ctx context.Context, s *engineServer, texts []string) error {
	const round = 32
	err := s.call(ctx, "KnowledgeBaseService/CreateKnowledgeBase", &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "kb"},
		&granaryv1.CreateKnowledgeBaseResponse{})
	for from := 0; err == nil && from < len(texts); from += round {
		err = inParallel(engineConnections, min(round, len(texts)-from), func(i int) error {
			return s.call(ctx, "DocumentService/CreateDocument", &granaryv1.CreateDocumentRequest{
				Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "kb", DocumentId: fmt.Sprint("d", from+i), MediaType: "text/markdown"},
				Source: &granaryv1.CreateDocumentRequest_Text{Text: texts[from+i]}}, &granaryv1.CreateDocumentResponse{})
		})
		err = errors.Join(err, s.awaitReady(ctx, from-round))
	}
	if err != nil {
		return err
	}
	return errors.Join(s.awaitReady(ctx, len(texts)), s.calm(ctx))
}

// noteTableSizes reports where the bytes are.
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
