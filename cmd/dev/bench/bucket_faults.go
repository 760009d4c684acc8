package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"time"

	"connectrpc.com/connect/v2"
	"golang.org/x/sync/errgroup"

	"granary.dev/granary/internal/ctxtime"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/s3"
	"granary.dev/granary/internal/testkit/childproc"
	"granary.dev/granary/internal/testkit/porttest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	rcloneKey = "bench-key"
	// faultPDF is the size of the PDFs that are uploaded during faults.
	faultPDF = 600_000
)

// rcloneServer serves a directory as S3, at the same address after each start.
type rcloneServer struct {
	program, dir string
	port         *porttest.Reservation
	process      *childproc.Process
}

func (s *rcloneServer) url() string { return "http://" + s.port.Addr() }

func (s *rcloneServer) start(ctx context.Context) (err error) {
	cmd := exec.CommandContext(
		ctx,
		s.program,
		"serve",
		"s3",
		s.dir,
		"--addr",
		s.port.Addr(),
		"--auth-key",
		rcloneKey+","+rcloneKey,
		"--config",
		"",
		"--etag-hash",
		"",
	)
	cmd.Env = []string{"HOME=" + s.dir}
	if err := os.MkdirAll(filepath.Join(s.dir, "granary"), 0o700); err != nil {
		return err
	}
	if s.process, err = childproc.Start(cmd, ""); err != nil {
		return err
	}
	return s.process.Await(ctx, startTime, func(ctx context.Context) bool {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.port.Addr())
		return err == nil && conn.Close() == nil
	})
}

// objects counts the files on its disk, except markers.
func (s *rcloneServer) objects() (int, error) {
	n, _, err := filesIn(filepath.Join(s.dir, "granary"), "marker")
	return n, err
}

// faultLoad uploads and searches while the bucket is killed.
type faultLoad struct {
	*bucketRig
	started, acknowledged, refused, searches atomic.Int64
	over                                     atomic.Bool
}

func (r *bucketRig) measureFaults(ctx context.Context, kills int) error {
	l := &faultLoad{bucketRig: r}
	if err := errors.Join(l.upload(ctx), r.server.awaitReady(ctx, 1)); err != nil {
		return err
	}
	g, running := errgroup.WithContext(ctx)
	once := r.server.api
	once.retryFor = 0
	search := func() error {
		l.searches.Add(1)
		query := &granaryv1.SearchRequest{KnowledgeBase: "kb", Query: fmt.Sprint("barley ", l.searches.Load())}
		return once.call(running, "SearchService/Search", query, nil)
	}
	upload := func() error { return l.upload(running) }
	for _, call := range []func() error{upload, upload, upload, search} {
		g.Go(func() (err error) {
			for ; err == nil && !l.over.Load(); err = errors.Join(err, ctxtime.Sleep(running, 100*time.Millisecond)) {
				err = call()
			}
			return err
		})
	}
	err := l.killBucket(ctx, running, kills)
	l.over.Store(true)
	if err := errors.Join(g.Wait(), err); err != nil {
		return err
	}
	if err := errors.Join(r.server.awaitReady(ctx, int(l.acknowledged.Load())), r.killNode(ctx)); err != nil {
		return err
	}
	return l.report(ctx, kills)
}

// upload adds one document, and retries while the bucket is unavailable. Any other rejection is an error.
func (l *faultLoad) upload(ctx context.Context) error {
	for n := int(l.started.Add(1)); ; l.refused.Add(1) {
		err := l.uploadPDF(ctx, n, faultPDF)
		if err == nil {
			l.acknowledged.Add(1)
		}
		if !isBucketOutage(err) || ctxtime.Sleep(ctx, 300*time.Millisecond) != nil {
			return err
		}
	}
}

func isBucketOutage(err error) bool {
	e, ok := errors.AsType[*connect.Error](err)
	return ok && e.Code() == connect.CodeUnavailable && e.Message() == apierror.BucketUnavailableError().Message
}

// killBucket waits for new documents before each kill, and for a rejected upload before each restart.
func (l *faultLoad) killBucket(ctx, running context.Context, kills int) (err error) {
	await := func(counter *atomic.Int64, more int64) error {
		goal := counter.Load() + more
		return poll(running, 10*time.Millisecond, func() (bool, error) { return counter.Load() >= goal, nil })
	}
	for i := 0; err == nil && i < kills; i++ {
		err = errors.Join(await(&l.acknowledged, 5), ctxtime.Sleep(running, rand.N(200*time.Millisecond)))
		l.store.process.Kill()
		err = errors.Join(err, await(&l.refused, 1), l.store.start(ctx))
		note("kill %d of %d", i+1, kills)
	}
	return err
}

// killNode kills the node after the bucket has stored an object, and again after it has stored the first
// part of one. The node never gets the bucket's answer.
func (r *bucketRig) killNode(ctx context.Context) error {
	var victim atomic.Pointer[os.Process]
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: r.store.port.Addr()})
	proxy.ModifyResponse = func(res *http.Response) error {
		if res.StatusCode == http.StatusOK && res.Request.ContentLength > faultPDF {
			return victim.Load().Kill()
		}
		return nil
	}
	front := httptest.NewServer(proxy)
	defer front.Close()
	for _, size := range []int{faultPDF, 20e6} {
		if err := r.restart(ctx, front.URL); err != nil {
			return err
		}
		victim.Store(r.server.cmd.Process)
		if r.uploadPDF(ctx, 0, size) == nil {
			return errors.New("an upload was acknowledged by a node that should have been killed")
		}
	}
	return r.restart(ctx, r.store.url())
}

// report sweeps the bucket, and compares its files and each download with what was acknowledged.
func (l *faultLoad) report(ctx context.Context, kills int) error {
	acknowledged, lost := int(l.acknowledged.Load()), 0
	before, err := l.store.objects()
	command := l.server.operator("cluster", "bucket", "sweep", "--now")
	sweep := exec.CommandContext(ctx, command[0], command[1:]...)
	sweep.Stdout, sweep.Stderr = os.Stderr, os.Stderr
	err = errors.Join(err, sweep.Run())
	after, countErr := l.store.objects()
	bucket, clientErr := s3.New(s3.Config{
		Endpoint:    l.store.url(),
		Bucket:      "granary",
		Credentials: s3.FixedKey(rcloneKey, rcloneKey),
	})
	if err := errors.Join(err, countErr, clientErr); err != nil {
		return err
	}
	defer bucket.Close()
	uploads, err := bucket.Uploads(ctx, "")
	for n := 1; n <= acknowledged; n++ {
		if data, err := l.download(ctx, n); err != nil || !bytes.Equal(data, largePDF(n, faultPDF)) {
			lost++
			note("document %d is lost: %v", n, err)
		}
	}
	orphans := after - acknowledged + len(uploads)
	row(fmt.Sprintf("O3: the bucket killed %d times under load, and a node twice between upload and commit", kills),
		fmt.Sprintf("%d of %d acknowledged documents lost, %d orphans after the sweep (%d before)",
			lost, acknowledged, orphans, before-acknowledged), "0 and 0", "",
		fmt.Sprintf("rclone, PostgreSQL; %d uploads were refused and retried, and none of %d searches failed",
			l.refused.Load(), l.searches.Load()))
	if lost != 0 || orphans != 0 {
		err = errors.Join(err, errors.New("documents were lost, or orphans are left"))
	}
	return err
}

func (r *bucketRig) download(ctx context.Context, n int) (data []byte, err error) {
	stream, err := r.docs.DownloadDocument(ctx, &granaryv1.DownloadDocumentRequest{Name: r.server.documentName(n)})
	if err != nil {
		return nil, err
	}
	defer func() { _ = stream.Close() }() // read-only
	for {
		part, err := stream.Receive()
		if errors.Is(err, io.EOF) {
			return data, nil
		}
		if err != nil {
			return nil, err
		}
		data = append(data, part.GetData()...)
	}
}
