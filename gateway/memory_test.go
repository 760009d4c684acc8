package gateway_test

import (
	"bytes"
	"compress/gzip"
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

const createDocumentPath = granaryv1connect.DocumentServiceCreateDocumentProcedure

// largeText takes half of the memory of [startWithLittleMemory], so a tenant can send one at a time.
var (
	largeText   = strings.Repeat("a", 512<<10)
	largeUpload = `{"spec": {"knowledgeBase": "handbook", "displayName": "a.txt"}, "text": "` + largeText + `"}`
)

// startWithLittleMemory starts a gateway whose grains take the given time for a call of the tenant acme.
func startWithLittleMemory(t *testing.T, took time.Duration) *testEnv {
	env := startInMemory(t, func(c *gateway.Config) { c.RequestMemory = 4 << 20 })
	env.grains.setScript(func(_ context.Context, call grainCall) (proto.Message, error) {
		if call.tenant == "acme" {
			time.Sleep(took)
		}
		return addReply(false), nil
	})
	return env
}

func (env *testEnv) wantUploaded(tenant string) {
	token := env.tokenOf(tenant, "ada", "admin")
	res, body := env.do("POST", createDocumentPath, largeUpload, "Authorization", "Bearer "+token)
	if res.StatusCode != http.StatusOK {
		env.Errorf("upload of %s: %d %s", tenant, res.StatusCode, body)
	}
}

func TestEveryRouteRefusesABodyWithoutMemory_B6(t *testing.T) {
	var packed bytes.Buffer
	packer := gzip.NewWriter(&packed)
	io.WriteString(packer, largeUpload)
	packer.Close()

	form := "--b\r\nContent-Disposition: form-data; name=file; filename=a.txt\r\n\r\n" + largeText + "\r\n--b--\r\n"
	asForm := []string{"Content-Type", "multipart/form-data; boundary=b"}

	for name, c := range map[string]struct {
		path, body string
		headers    []string
	}{
		"unary":  {createDocumentPath, largeUpload, nil},
		"gzip":   {createDocumentPath, packed.String(), []string{"Content-Encoding", "gzip"}},
		"form":   {createDocumentPath, form, asForm},
		"stream": {granaryv1connect.DocumentServiceUploadDocumentProcedure, largeUpload, nil},
		"openai": {"/v1/chat/completions", largeUpload, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			env := startWithLittleMemory(t, 20*time.Second)

			var first sync.WaitGroup
			first.Go(func() { env.wantUploaded("acme") })
			synctest.Wait()

			headers := append([]string{"Authorization", "Bearer " + env.token("admin")}, c.headers...)
			res, body := env.do("POST", c.path, c.body, headers...)
			if res.StatusCode != http.StatusTooManyRequests || res.Header.Get("Retry-After") == "" {
				t.Errorf("%s: %d %v %.200s", name, res.StatusCode, res.Header, body)
			}

			start := time.Now()
			if env.wantUploaded("globex"); time.Since(start) > time.Second {
				t.Errorf("%s: another tenant waited for %s", name, time.Since(start))
			}

			first.Wait()
			synctest.Wait()
			if reserved, waiting := env.gateway.RequestMemory(); reserved != 0 || waiting != 0 {
				t.Errorf("%s: %d bytes stay reserved, and %d requests wait", name, reserved, waiting)
			}
		})
	}
}

func TestWaitingUploadsDoNotStallTheirHTTP2Connection_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const count, each = 12, 100 * time.Millisecond
		env := startWithLittleMemory(t, each)
		documents := granaryv1connect.NewDocumentServiceClient(env.client(env.token("admin")))
		upload := func() {
			_, err := documents.CreateDocument(t.Context(), &v1.CreateDocumentRequest{
				Spec:   specMessage("handbook").GetSpec(),
				Source: &v1.CreateDocumentRequest_Data{Data: make([]byte, 2<<20)},
			})
			if err != nil {
				t.Error(err)
			}
		}
		upload() // opens the connection

		start := time.Now()
		var uploads sync.WaitGroup
		for range count {
			uploads.Go(upload)
		}
		if uploads.Wait(); time.Since(start) < count*each {
			t.Errorf("the uploads took only %s, so they did not take turns", time.Since(start))
		}
	})
}

func TestASlowSenderHoldsOnlyWhatItHasSent_B6(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const sent = 40 << 10
		env := startWithLittleMemory(t, 0)
		slow, err := network.DialContext(t.Context(), "tcp", env.address)
		if err != nil {
			t.Fatal(err)
		}
		defer slow.Close()

		fmt.Fprintf(slow, "POST %s HTTP/1.0\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s",
			createDocumentPath, env.token("admin"), len(largeUpload), largeUpload[:sent])
		synctest.Wait()
		env.wantUploaded("acme")

		time.Sleep(20 * time.Second)
		io.WriteString(slow, largeUpload[sent:])
		if response, _ := io.ReadAll(slow); !bytes.HasPrefix(response, []byte("HTTP/1.0 200")) {
			t.Errorf("the slow sender got %s", response)
		}
	})
}
