package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/domain/journal"
	"granary.dev/granary/internal/s3"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
	"granary.dev/granary/storage/backup"
	"granary.dev/granary/storage/pgtest"
	"granary.dev/granary/storage/postgres"
)

// bucketRig is a node with PostgreSQL, and rclone as its bucket.
type bucketRig struct {
	server   *engineServer
	settings string // of the server, without bucket.url
	store    *rcloneServer
	pg       *pgtest.Server
}

// measureBucket measures source files in a bucket (O3).
func measureBucket(ctx context.Context, args []string) (err error) {
	flags := flag.NewFlagSet("bucket", flag.ContinueOnError)
	granary := flags.String("granary", "bin/granary", "the program")
	rclone := flags.String("rclone", "rclone", "the S3 server")
	parent := flags.String("dir", "", "where the bucket's files go")
	size := flags.Int("mb", 500, "megabytes of PDFs; 0 skips them")
	kills := flags.Int("kills", 20, "how often the bucket is killed; 0 skips all faults")
	if err := flags.Parse(args); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(*parent, "granary-bucket-*")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	service := httptest.NewServer(newGivenVectors())
	defer service.Close()
	r := &bucketRig{store: &rcloneServer{program: *rclone, dir: filepath.Join(dir, "s3")}, server: &engineServer{granary: *granary, dir: filepath.Join(dir, "node")}}
	if r.pg, err = pgtest.Start(ctx, pgtest.Options{TCP: true}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.pg.Stop()) }()
	defer r.store.kill()
	defer r.server.stop()
	if err := r.start(ctx, service.URL, dir); err != nil {
		return err
	}
	if *kills > 0 {
		err = r.measureFaults(ctx, *kills)
	}
	if err == nil && *size > 0 {
		err = errors.Join(r.measurePDFs(ctx, int64(*size)*1e6), r.measureSnapshot(ctx))
	}
	return err
}

func (r *bucketRig) start(ctx context.Context, embedder, dir string) error {
	key := filepath.Join(dir, "access-key")
	if err := errors.Join(os.WriteFile(key, []byte(rcloneKey), 0o600), r.store.start(ctx)); err != nil {
		return err
	}
	gossip, _ := freeAddress(ctx) // the server reports an empty address
	actors, _ := freeAddress(ctx)
	r.settings = fmt.Sprintf("embedding: {provider: openai, url: %q, model: given, dims: %d}\nocr: {provider: none}\nstore: %q\nauth: {key_file: %q}\n"+
		"cluster: {gossip: %q, actors: %q}\nbucket:\n  name: granary\n  access_key_id_file: %[7]q\n  secret_access_key_file: %[7]q\n",
		embedder, dims, r.pg.URL("postgres"), filepath.Join(r.server.dir, "dev-key"), gossip, actors, key)
	if err := r.restart(ctx, r.store.url()); err != nil {
		return err
	}
	return r.server.call(ctx, "KnowledgeBaseService/CreateKnowledgeBase", &granaryv1.CreateKnowledgeBaseRequest{KnowledgeBaseId: "kb"},
		&granaryv1.CreateKnowledgeBaseResponse{})
}

func (r *bucketRig) restart(ctx context.Context, bucketURL string) error {
	r.server.stop()
	r.server.settings = r.settings + fmt.Sprintf("  url: %q\n", bucketURL)
	return r.server.start(ctx)
}

func (r *bucketRig) documents() (granaryv1connect.DocumentServiceClient, error) {
	c, err := client.New("http://"+r.server.address, client.Token(strings.TrimPrefix(r.server.token, "Bearer ")))
	if err != nil {
		return nil, err
	}
	return granaryv1connect.NewDocumentServiceClient(c.Conn()), nil
}

// largePDF returns a page with one sentence, and size random bytes that stand in for images.
func largePDF(n, size int) []byte {
	text, random := fmt.Sprintf("BT /F1 11 Tf 72 700 Td (Report number %d describes the harvest of barley.) Tj ET", n), make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(text))).Read(random) // never fails
	pdf, xref := bytes.NewBuffer(append(make([]byte, 0, size+1000), "%PDF-1.4\n"...)), "xref\n0 7\n0000000000 65535 f \n"
	for i, object := range []string{"<< /Type /Catalog /Pages 2 0 R >>", "<< /Type /Pages /Count 1 /Kids [4 0 R] >>", "<< /Type /Font /Subtype /Type1 /BaseFont /Helvetica >>",
		"<< /Type /Page /Parent 2 0 R /MediaBox [0 0 612 792] /Contents 5 0 R /Resources << /Font << /F1 3 0 R >> >> >>"} {
		xref += fmt.Sprintf("%010d 00000 n \n", pdf.Len())
		fmt.Fprintf(pdf, "%d 0 obj\n%s\nendobj\n", i+1, object)
	}
	for i, stream := range [][]byte{[]byte(text), random} {
		xref += fmt.Sprintf("%010d 00000 n \n", pdf.Len())
		fmt.Fprintf(pdf, "%d 0 obj\n<< /Length %d >>\nstream\n", i+5, len(stream))
		pdf.Write(stream)
		pdf.WriteString("\nendstream\nendobj\n")
	}
	fmt.Fprintf(pdf, "%strailer\n<< /Size 7 /Root 1 0 R >>\nstartxref\n%d\n%%%%EOF\n", xref, pdf.Len())
	return pdf.Bytes()
}

// uploadPDF makes one attempt.
func uploadPDF(ctx context.Context, docs granaryv1connect.DocumentServiceClient, n, size int) error {
	stream, err := docs.UploadDocument(ctx)
	if err != nil {
		return err
	}
	err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{
		Spec: &granaryv1.DocumentSpec{KnowledgeBase: "kb", DocumentId: fmt.Sprint("d", n), MediaType: "application/pdf"}}})
	for data := range slices.Chunk(largePDF(n, size), 512<<10) {
		if err == nil { // the response has the reason
			err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Data{Data: data}})
		}
	}
	_, err = stream.CloseAndReceive()
	return err
}

// measurePDFs adds PDFs of 4 MB, and every 20th of 24 MB, which takes a multipart upload.
func (r *bucketRig) measurePDFs(ctx context.Context, total int64) error {
	const round, first, roundBytes = 20, 1_000_000, 100e6
	db, err := pgx.Connect(ctx, r.pg.URL("postgres"))
	if err != nil {
		return err
	}
	defer func() { _ = db.Close(ctx) }() // read-only
	var before, after int64
	docs, err := r.documents()
	k, stateErr := r.server.state(ctx)
	if err := errors.Join(err, stateErr, db.QueryRow(ctx, `SELECT pg_database_size('postgres')`).Scan(&before)); err != nil {
		return err
	}
	rounds := int(max(1, total/roundBytes))
	peaks := make([]atomic.Int64, 5) // of each fifth of the run
	for i := range rounds {
		err := inParallel(4, round, func(j int) error {
			err := uploadPDF(ctx, docs, first+i*round+j, 4e6+20e6*(1-min(j, 1)))
			memory, _ := r.server.resident() // zero without /proc
			if peak := &peaks[i*len(peaks)/rounds]; memory.own > peak.Load() {
				peak.Store(memory.own)
			}
			return err
		})
		if err := errors.Join(err, r.server.awaitReady(ctx, int(k.GetDocumentCounts()["READY"])+(i+1)*round)); err != nil {
			return err
		}
		note("%d of %d MB", (i+1)*100, rounds*100)
	}
	if err := db.QueryRow(ctx, `SELECT pg_database_size('postgres')`).Scan(&after); err != nil {
		return err
	}
	var memory []string
	for i := range peaks {
		memory = append(memory, megabytes(peaks[i].Load()))
	}
	setting := fmt.Sprintf("%d PDFs of 4 or 24 MB with one sentence each, 4 uploads at a time, rclone, %s", rounds*round, machine())
	row(fmt.Sprintf("O3: %d MB of PDFs with a bucket", rounds*100), megabytes(after-before)+" in PostgreSQL, with text and vectors", "at most 5 %",
		fmt.Sprintf("%.2f %%", 100*float64(after-before)/(float64(rounds)*roundBytes)), setting)
	row("O3: the node's memory in each fifth of that run", strings.Join(memory, ", "), "flat", "", "highest anonymous resident memory after an upload")
	return nil
}

// measureSnapshot compares where an index snapshot of 100,000 chunks loads faster.
func (r *bucketRig) measureSnapshot(ctx context.Context) error {
	if err := r.pg.Do(ctx, "postgres", `CREATE DATABASE snapshots`); err != nil {
		return err
	}
	store, err := postgres.Open(ctx, postgres.Config{URL: postgres.Secret(r.pg.URL("snapshots"))})
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // it is discarded
	bucket, err := r.store.client()
	if err != nil {
		return err
	}
	defer bucket.Close()
	snapshot := largePDF(0, 68e6)
	f, _, err := store.Acquire(ctx, journal.Identity{Kind: "kb", Tenant: "t", ID: "kb"}, journal.Claim{Node: "n"})
	err = errors.Join(err, store.SaveIndex(ctx, f, snapshot), backup.Upload(ctx, bucket, "snapshot", func(w io.Writer) error {
		_, err := w.Write(snapshot)
		return err
	}))
	open := []func() (io.ReadCloser, error){func() (io.ReadCloser, error) { return store.OpenIndex(ctx, f.Identity) }, func() (io.ReadCloser, error) {
		body, _, err := bucket.Get(ctx, "snapshot")
		return body, err
	}}
	var took [2][]int64
	for i := 0; err == nil && i < 10; i++ {
		var body io.ReadCloser
		start := time.Now()
		if body, err = open[i%2](); err == nil {
			_, err = io.Copy(io.Discard, body)
			err, took[i%2] = errors.Join(err, body.Close()), append(took[i%2], time.Since(start).Milliseconds())
		}
	}
	if err == nil {
		row("O3: reading an index snapshot of 68 MB", fmt.Sprint(median(took[0]), " ms from PostgreSQL"), fmt.Sprint(median(took[1]), " ms from the bucket"),
			fmt.Sprintf("%.2f", float64(median(took[0]))/float64(median(took[1]))), "both on loopback, medians of 5, in turns")
	}
	return err
}

func (s *rcloneServer) client() (*s3.Client, error) {
	return s3.New(s3.Config{Endpoint: s.url(), Bucket: "granary",
		Credentials: func() s3.Credentials { return s3.Credentials{AccessKeyID: rcloneKey, SecretAccessKey: rcloneKey} }})
}
