package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/storage/pgtest"
)

// wantedRecall is what the peer is tuned to reach.
const wantedRecall = 0.95

// nearestTexts is the result of sequential top-10 vector searches that return texts.
type nearestTexts struct {
	loadResult
	recall float64
}

func (n nearestTexts) String() string {
	return fmt.Sprintf("p50 %s, %s CPU, recall@10 %.3f", ms(n.p50), ms(n.cpu), n.recall)
}

func (r engineRun) nearest(
	t *groundTruth,
	cpu func() (time.Duration, error),
	find func(string) ([]string, error),
) (out nearestTexts, err error) {
	if out.recall, err = t.recall(find); err != nil {
		return out, err
	}
	out.loadResult, err = underLoad(1, r.questions/4, cpu, func() error {
		_, err := find(r.request(vectorMode).GetQuery())
		return err
	})
	return out, err
}

// compareWithPgvector compares semantic search with pgvector, which searches only by vectors.
func (r engineRun) compareWithPgvector(ctx context.Context) error {
	hasGroundTruth := r.model == serviceModel && r.docs == nil
	if !hasGroundTruth || r.chunks > max(r.recallTo, r.peerUpTo) {
		return nil
	}
	t := newGroundTruth(r.synthetic, r.corpus, r.chunks, func(int) bool { return true })
	ours, err := r.nearest(t, r.server.cpu, func(question string) ([]string, error) {
		req := r.request(vectorMode)
		req.Query, req.Retrieval.Diversity = question, new(0.0)
		req.Retrieval.TypoTolerance = new(false) // a corrected query would not match the ground truth's vector
		return textsOf(r.server.search(ctx, req))
	})
	if err != nil {
		return err
	}
	peer, ratio := "–", "–"
	if r.chunks <= r.peerUpTo {
		theirs, how, err := r.pgvector(ctx, t)
		switch {
		case errors.Is(err, pgx.ErrNoRows):
			note("No peer: set %s to the programs of a PostgreSQL that has pgvector.", pgtest.EnvBinaries)
		case err != nil:
			return err
		default:
			peer, ratio = how+": "+theirs.String(), times(ours.cpu, theirs.cpu)+" its CPU"
		}
	}
	r.row("semantic search, one connection", ours.String(), peer, ratio)
	return nil
}

// pgvector measures a private PostgreSQL that holds all data in memory, with the smallest ef_search that reaches
// wantedRecall. Without the extension, it returns [pgx.ErrNoRows].
func (r engineRun) pgvector(ctx context.Context, t *groundTruth) (out nearestTexts, how string, err error) {
	room := fmt.Sprintf("%dMB", 128+r.chunks/150)
	server, err := pgtest.Start(ctx, pgtest.Options{
		TCP: true,
		Settings: []string{"shared_buffers=" + room, "maintenance_work_mem=" + room,
			"max_parallel_workers=0", "enable_seqscan=off", "jit=off"},
	}) // no parallel workers, because only one process's CPU time is read
	if err != nil {
		return out, "", err
	}
	defer func() { err = errors.Join(err, server.Stop()) }()
	conn, err := pgx.Connect(ctx, server.URL("postgres"))
	if err != nil {
		return out, "", err
	}
	defer func() { err = errors.Join(err, conn.Close(ctx)) }()
	version, err := r.fillPeer(ctx, conn)
	if err != nil {
		return out, "", err
	}
	cpu := func() (time.Duration, error) { return cpuOfProcess(int(conn.PgConn().PID())) }
	built, err := cpu()
	find := func(question string) ([]string, error) {
		rows, _ := conn.Query(ctx, "SELECT text FROM chunks ORDER BY embedding <=> $1 LIMIT 10",
			string(appendVector(nil, r.synthetic.of(question))))
		return pgx.CollectRows(rows, pgx.RowTo[string])
	}
	width := 0
	for next := 20; err == nil && out.recall < wantedRecall && width < 1000; next += next / 2 {
		width = min(next, 1000) // pgvector's maximum
		if _, err = conn.Exec(ctx, fmt.Sprintf("SET hnsw.ef_search = %d", width)); err == nil {
			out.recall, err = t.recall(find)
		}
	}
	if err == nil {
		out, err = r.nearest(t, cpu, find)
	}
	return out, fmt.Sprintf("pgvector %s (HNSW, filled in %.1f s CPU, ef_search %d)",
		version, built.Seconds(), width), err
}

// fillPeer stores the same passages and vectors, and builds the HNSW index.
func (r engineRun) fillPeer(ctx context.Context, conn *pgx.Conn) (version string, err error) {
	if err := conn.QueryRow(ctx,
		"SELECT default_version FROM pg_available_extensions WHERE name = 'vector'").Scan(&version); err != nil {
		return "", err
	}
	_, err = conn.Exec(ctx, fmt.Sprintf(`CREATE EXTENSION vector; CREATE TABLE chunks (text text, embedding vector(%d));
		ALTER TABLE chunks ALTER text SET STORAGE PLAIN, ALTER embedding SET STORAGE PLAIN`, dims))
	if err != nil {
		return "", err
	}
	from, to := io.Pipe()
	defer func() { _ = from.Close() }()
	go func() {
		var err error
		for n := 0; n < r.chunks && err == nil; n++ {
			text := r.corpus.passage(n)
			_, err = fmt.Fprintf(to, "%s\t%s\n", text, appendVector(nil, r.synthetic.of(text)))
		}
		_ = to.CloseWithError(err)
	}()
	if _, err := conn.PgConn().CopyFrom(ctx, from, "COPY chunks FROM STDIN"); err != nil {
		return "", err
	}
	_, err = conn.Exec(ctx, "CREATE INDEX ON chunks USING hnsw (embedding vector_cosine_ops); ANALYZE chunks")
	return version, err
}
