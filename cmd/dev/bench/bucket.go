package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"

	"granary.dev/granary/client"
	"granary.dev/granary/internal/testkit/porttest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// bucketRig is a node with PostgreSQL, and rclone as its bucket.
type bucketRig struct {
	server   *server
	settings string // the server's settings, without bucket.url
	store    *rcloneServer
	fleet    *fleet
	docs     granaryv1connect.DocumentServiceClient // for streams
}

// bucketMode measures source files in a bucket (O3).
func bucketMode(fs *flag.FlagSet) measurement {
	rclone := fs.String("rclone", "rclone", "the S3 server")
	size := fs.Int("mb", 500, "megabytes of PDFs; 0 skips them")
	kills := fs.Int("kills", 20, "how often the bucket is killed; 0 skips all faults")
	return func(ctx context.Context, e *env) error {
		r := &bucketRig{store: &rcloneServer{program: *rclone, dir: filepath.Join(e.dir, "s3")}}
		err := r.start(ctx, e)
		if err == nil && *kills > 0 {
			err = r.measureFaults(ctx, *kills)
		}
		if err == nil && *size > 0 {
			err = r.measurePDFs(ctx, int64(*size)*1e6)
		}
		return err
	}
}

func (r *bucketRig) start(ctx context.Context, e *env) (err error) {
	if r.store.port, err = porttest.Reserve(ctx, 1); err != nil {
		return err
	}
	e.onExit(func() error { r.store.process.Kill(); r.store.port.Release(); return nil })
	key := filepath.Join(e.dir, "access-key")
	r.settings = fmt.Sprintf(
		"%socr: {provider: none}\nbucket:\n  name: granary\n  access_key_id_file: %[2]q\n  secret_access_key_file: %[2]q\n",
		e.embedding,
		key,
	)
	r.fleet, err = e.newFleet(ctx, "bucket", "")
	if err := errors.Join(err, os.WriteFile(key, []byte(rcloneKey), 0o600), r.store.start(ctx)); err != nil {
		return err
	}
	r.server = r.fleet.add()
	if err := r.restart(ctx, r.store.url()); err != nil {
		return err
	}
	c, err := client.New(
		"http://"+r.server.address,
		client.Token(strings.TrimPrefix(r.server.header.Get("Authorization"), "Bearer ")),
	)
	if err != nil {
		return err
	}
	r.docs = granaryv1connect.NewDocumentServiceClient(c.Conn())
	return r.server.create(ctx)
}

func (r *bucketRig) restart(ctx context.Context, bucketURL string) error {
	r.server.settings = r.settings + fmt.Sprintf("  url: %q\n", bucketURL)
	return r.server.restart(ctx)
}

// largePDF returns a page with one sentence, and size random bytes that stand in for images.
func largePDF(n, size int) []byte {
	text := fmt.Sprintf("BT /F1 11 Tf 72 700 Td (Report number %d describes the harvest of barley.) Tj ET", n)
	random := make([]byte, size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(text))).Read(random) // never fails
	pdf := bytes.NewBuffer(append(make([]byte, 0, size+1000), "%PDF-1.4\n"...))
	xref := "xref\n0 7\n0000000000 65535 f \n"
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
func (r *bucketRig) uploadPDF(ctx context.Context, n, size int) error {
	stream, err := r.docs.UploadDocument(ctx)
	if err != nil {
		return err
	}
	err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Spec{
		Spec: &granaryv1.DocumentSpec{
			KnowledgeBase: "kb",
			DocumentId:    fmt.Sprint("d", n),
			MediaType:     "application/pdf",
		}}})
	for data := range slices.Chunk(largePDF(n, size), 512<<10) {
		if err == nil { // after a failed Send, the response has the reason
			err = stream.Send(&granaryv1.UploadDocumentRequest{Part: &granaryv1.UploadDocumentRequest_Data{Data: data}})
		}
	}
	_, err = stream.CloseAndReceive()
	return err
}

// measurePDFs adds PDFs of 4 MB, and every 20th of 24 MB, which takes a multipart upload.
func (r *bucketRig) measurePDFs(ctx context.Context, total int64) error {
	const round, first, roundBytes = 20, 1_000_000, 100e6
	before, _, err := r.fleet.size(ctx)
	k, stateErr := r.server.state(ctx)
	if err := errors.Join(err, stateErr); err != nil {
		return err
	}
	rounds := int(max(1, total/roundBytes))
	peaks := make([]atomic.Int64, 5) // peak memory in each fifth of the run
	for i := range rounds {
		err := inParallel(4, round, func(j int) error {
			err := r.uploadPDF(ctx, first+i*round+j, 4e6+20e6*(1-min(j, 1)))
			memory := r.server.resident()
			if peak := &peaks[i*len(peaks)/rounds]; memory.own > peak.Load() {
				peak.Store(memory.own)
			}
			return err
		})
		if err := errors.Join(
			err,
			r.server.awaitReady(ctx, int(k.GetDocumentCounts()["READY"])+(i+1)*round),
		); err != nil {
			return err
		}
		note("%d of %d MB", (i+1)*100, rounds*100)
	}
	after, _, err := r.fleet.size(ctx)
	if err != nil {
		return err
	}
	var memory []string
	for i := range peaks {
		memory = append(memory, megabytes(peaks[i].Load()))
	}
	setting := fmt.Sprintf("%d PDFs of 4 or 24 MB with one sentence each, 4 uploads at a time, rclone, %s",
		rounds*round, machine())
	row(fmt.Sprintf("O3: %d MB of PDFs with a bucket",
		rounds*100), megabytes(after-before)+" in PostgreSQL, with text and vectors", "at most 5 %",
		fmt.Sprintf("%.2f %%", 100*float64(after-before)/(float64(rounds)*roundBytes)), setting)
	row("O3: the node's memory in each fifth of that run",
		strings.Join(memory, ", "), "flat", "", "highest anonymous resident memory after an upload")
	return nil
}
