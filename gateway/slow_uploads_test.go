package gateway_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/admission"
	"granary.dev/granary/gateway/rpc"
	"granary.dev/granary/internal/fair"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// fakeSpool keeps its files in memory. Writes beyond maxFile bytes of a file fail halfway.
type fakeSpool struct {
	maxFile int
	files   atomic.Int64
}

func (*fakeSpool) HasRoom() bool { return true }

func (s *fakeSpool) Create() (admission.SpoolFile, error) {
	s.files.Add(1)
	return &fakeSpoolFile{spool: s}, nil
}

type fakeSpoolFile struct {
	spool *fakeSpool
	data  []byte
}

func (f *fakeSpoolFile) Writer() io.Writer { return f }

func (f *fakeSpoolFile) Write(p []byte) (int, error) {
	n := min(len(p), f.spool.maxFile-len(f.data))
	if f.data = append(f.data, p[:n]...); n < len(p) {
		return n, errors.New("no space left")
	}
	return n, nil
}

func (f *fakeSpoolFile) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(p, at)
}

func (f *fakeSpoolFile) Remove() error {
	f.spool.files.Add(-1)
	return nil
}

// spoolTestMemory holds three bodies of [numberedText].
const spoolTestMemory = 2 << 20

func startWithSpool(t *testing.T, spool *fakeSpool) *testEnv {
	env := startInMemory(t, func(c *gateway.Config) { c.RequestMemory, c.Spool = spoolTestMemory, spool })
	env.grains.answer(addReply(false))
	return env
}

// numberedText returns 140 kB in which no part can take the place of another.
func numberedText() string {
	var text strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&text, "%06d ", i)
	}
	return text.String()
}

type uploadRoute struct{ path, contentType, body string }

func uploadRoutes(text string) map[string]uploadRoute {
	frame := func(m proto.Message) string {
		data, _ := proto.Marshal(m)
		return string(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(data)))) + string(data)
	}

	const part = "--b\r\nContent-Disposition: form-data; name="
	form := part + "knowledgeBase\r\n\r\nhandbook\r\n" + part + "file; filename=a.txt\r\n\r\n" + text + "\r\n--b--\r\n"
	stream := frame(specMessage("handbook")) + frame(dataMessage([]byte(text)))

	return map[string]uploadRoute{
		"json":   {createDocumentPath, "application/json", strings.Replace(largeUpload, largeText, text, 1)},
		"form":   {createDocumentPath, "multipart/form-data; boundary=b", form},
		"stream": {granaryv1connect.DocumentServiceUploadDocumentProcedure, "application/connect+proto", stream},
	}
}

// writeSlowly writes a body in ten pieces, with a pause after each.
func writeSlowly(to io.WriteCloser, body string, pause time.Duration) {
	defer to.Close()
	for piece := range slices.Chunk([]byte(body), len(body)/10+1) {
		to.Write(piece)
		time.Sleep(pause)
	}
}

// sendSlowly sends a request with [writeSlowly], and returns the status or 0.
func (env *testEnv) sendSlowly(client *http.Client, route uploadRoute, hasLength bool, pause time.Duration) int {
	var sender sync.WaitGroup
	defer sender.Wait()

	from, to := io.Pipe()
	defer from.Close()
	sender.Go(func() { writeSlowly(to, route.body, pause) })

	req, _ := http.NewRequest(http.MethodPost, env.url+route.path, from)
	req.Header.Set("Content-Type", route.contentType)
	req.Header.Set("Authorization", "Bearer "+env.token("admin"))
	if hasLength {
		req.ContentLength = int64(len(route.body))
	}

	res, err := client.Do(req)
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	io.Copy(io.Discard, res.Body)
	return res.StatusCode
}

// wantStored checks how often a text has been stored, and that no request has left anything behind.
func (env *testEnv) wantStored(text string, want int, spool *fakeSpool) {
	env.Helper()
	synctest.Wait()

	stored := 0
	for _, blob := range env.blobs.kept {
		if string(blob) == text {
			stored++
		}
	}
	if reserved, _ := env.gateway.RequestMemory(); stored != want || reserved != 0 || spool.files.Load() != 0 {
		env.Errorf("%d of %d are stored; %d bytes and %d files are left", stored, want, reserved, spool.files.Load())
	}
}

func TestAnIdleServerAcceptsSlowUploadsOnEveryRoute_B6(t *testing.T) {
	const count = 12
	text := numberedText()

	for name, route := range uploadRoutes(text) {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				spool := &fakeSpool{maxFile: 1 << 20}
				env := startWithSpool(t, spool)

				var uploads sync.WaitGroup
				for i := range count {
					client := httpClient(t, i%2 == 0)
					uploads.Go(func() {
						if status := env.sendSlowly(client, route, i%3 > 0, 12*time.Second); status != http.StatusOK {
							t.Errorf("upload %d: %d", i, status)
						}
					})
				}

				time.Sleep(100 * time.Second)
				if reserved, _ := env.gateway.RequestMemory(); reserved > spoolTestMemory/2 {
					t.Errorf("slow senders hold %d bytes", reserved)
				}
				for _, tenant := range []string{"acme", "globex"} {
					start := time.Now()
					if env.wantUploaded(tenant); time.Since(start) > time.Second {
						t.Errorf("a fast upload of %s waited for %s", tenant, time.Since(start))
					}
				}

				uploads.Wait()
				env.wantStored(text, count, spool)
			})
		})
	}
}

func TestAFullSpoolLosesNoBytes_B6(t *testing.T) {
	text := numberedText()
	for _, maxFile := range []int{0, 50_000} {
		synctest.Test(t, func(t *testing.T) {
			spool := &fakeSpool{maxFile: maxFile}
			env := startWithSpool(t, spool)
			env.sendSlowly(httpClient(t, false), uploadRoutes(text)["form"], false, time.Second)
			env.wantStored(text, 1, spool)
		})
	}
}

func TestASpooledUploadThatStallsIsCutOff_E2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spool := &fakeSpool{maxFile: 1 << 20}
		env := startWithSpool(t, spool)
		env.sendSlowly(httpClient(t, false), uploadRoutes(largeText + largeText)["json"], true, 2*rpc.IdleReadTime)
		env.wantStored(largeText+largeText, 0, spool)
	})
}

func TestAnUploadThatHasArrivedGetsTheDeadlineOfOtherCalls_E2(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		env := startInMemory(t)
		env.grains.setScript(func(ctx context.Context, _ grainCall) (proto.Message, error) {
			if deadline, _ := ctx.Deadline(); time.Until(deadline) != rpc.DefaultUnaryTime {
				t.Errorf("the grain has %s", time.Until(deadline))
			}
			return addReply(false), nil
		})

		status := env.sendSlowly(httpClient(t, false), uploadRoutes(largeText)["json"], true, 10*time.Second)
		if status != http.StatusOK {
			t.Errorf("status %d", status)
		}
	})
}

func TestAnImportKeepsArrivingWhileItWaits_B6(t *testing.T) {
	text := numberedText()
	serve := func(_ http.ResponseWriter, r *http.Request) {
		admission.ExpectStream(r.Context(), "acme", 0)
		release, err := admission.ReserveBeforeBody(r.Context(), "acme", spoolTestMemory) // one at a time
		if err != nil {
			t.Error(err)
			return
		}
		defer release()

		if got, err := io.ReadAll(r.Body); string(got) != text {
			t.Errorf("read %d of %d bytes: %v", len(got), len(text), err)
		}
	}

	synctest.Test(t, func(t *testing.T) {
		controller := admission.New(spoolTestMemory, &fakeSpool{maxFile: 1 << 20}, fair.NewGate(2), nil)
		handler := controller.Handler(http.HandlerFunc(serve))

		var imports sync.WaitGroup
		for i := range time.Duration(3) {
			from, to := io.Pipe()
			imports.Go(func() { writeSlowly(to, text, (10+5*i)*time.Second) })
			imports.Go(func() {
				defer from.Close()
				handler.ServeHTTP(nil, httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/", from))
			})
			synctest.Wait()
		}
		imports.Wait()
	})
}
