package gateway_test

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"granary.dev/granary/gateway"
	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

func specMessage(knowledgeBase string) *v1.UploadDocumentRequest {
	return &v1.UploadDocumentRequest{Part: &v1.UploadDocumentRequest_Spec{Spec: &v1.DocumentSpec{
		KnowledgeBase: knowledgeBase,
		RequestId:     "u1",
	}}}
}

func dataMessage(b []byte) *v1.UploadDocumentRequest {
	return &v1.UploadDocumentRequest{Part: &v1.UploadDocumentRequest_Data{Data: b}}
}

// upload sends messages until one fails, as a client does.
func (env *testEnv) upload(messages ...*v1.UploadDocumentRequest) (*v1.UploadDocumentResponse, error) {
	env.Helper()
	c := granaryv1connect.NewDocumentServiceClient(env.client(env.token("editor")))
	stream, err := c.UploadDocument(env.Context())
	if err != nil {
		env.Fatal(err)
	}
	for _, m := range messages {
		if err := stream.Send(m); err != nil {
			if !errors.Is(err, io.EOF) {
				env.Logf("send: %v", err)
			}
			break
		}
	}
	return stream.CloseAndReceive()
}

func TestStreamedUpload_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	out, err := env.upload(specMessage("handbook"), dataMessage([]byte("one ")), dataMessage([]byte("two")))
	if err != nil || out.GetDocument().GetName() == "" {
		t.Fatal(out, err)
	}
	a := env.grains.last(t)
	add := a.kb().GetAddDocument()
	if got := env.blobs.body(
		t,
		"acme",
		add.GetSource().GetBlob(),
	); got != "one two" ||
		add.GetSource().GetSizeBytes() != 7 {
		t.Errorf("blob %q, source %v", got, add.GetSource())
	}
	if h := a.kb().GetHeader(); h.GetIdempotencyKey() != "u1" ||
		h.GetMethod() != "granary.v1.DocumentService/UploadDocument" {
		t.Errorf("header %v", h)
	}
	if out, err = env.upload(specMessage("handbook")); err != nil {
		t.Errorf("an empty file: %v %v", out, err)
	}
}

func TestInvalidUploadStreams_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	data := dataMessage([]byte("x"))
	for name, c := range map[string]struct {
		messages []*v1.UploadDocumentRequest
		reason   string
	}{
		"nothing":            {nil, apierror.ReasonUploadInvalid},
		"data first":         {[]*v1.UploadDocumentRequest{data}, apierror.ReasonUploadInvalid},
		"two specs":          {[]*v1.UploadDocumentRequest{specMessage("handbook"), data, specMessage("handbook")}, apierror.ReasonUploadInvalid},
		"spec not valid":     {[]*v1.UploadDocumentRequest{specMessage("No Name"), data}, apierror.ReasonRequestInvalid},
		"empty message":      {[]*v1.UploadDocumentRequest{specMessage("handbook"), {}}, apierror.ReasonRequestInvalid},
		"message over 1 MiB": {[]*v1.UploadDocumentRequest{specMessage("handbook"), dataMessage(make([]byte, 1<<20+1))}, apierror.ReasonRequestInvalid},
		"message over 3 MiB": {[]*v1.UploadDocumentRequest{specMessage("handbook"), dataMessage(make([]byte, 4<<20))}, apierror.ReasonRequestInvalid},
	} {
		_, err := env.upload(c.messages...)
		if connect.CodeOf(err) != connect.CodeInvalidArgument || detailsOf(t, err).info.GetReason() != c.reason {
			t.Errorf("%s: %v", name, err)
		}
	}
	if len(env.grains.all()) != 0 || env.blobs.count() != 0 {
		t.Errorf("%d calls to grains, %d blobs kept", len(env.grains.all()), env.blobs.count())
	}
}

// TestAnUploadOverTheCapIsStoppedAndHeldInNoMemory_C3 sends 64 MiB + 1 byte by gRPC.
func TestAnUploadOverTheCapIsStoppedAndHeldInNoMemory_C3(t *testing.T) {
	testsize.Large(t)
	env := start(t)
	env.blobs.discard = true
	const usual = 64 << 20
	limits := &v1.TenantLimits{}
	defer debug.SetGCPercent(debug.SetGCPercent(20)) // so that the heap shows what is held, not what is garbage
	env.grains.setScript(func(_ context.Context, a grainCall) (proto.Message, error) {
		if a.kind == "tenant" {
			return &nodev1.TenantReply{Result: &nodev1.TenantReply_Tenant{Tenant: &v1.Tenant{Limits: limits}}}, nil
		}
		return addReply(false), nil
	})
	chunk := make([]byte, 1<<20)
	send := func(total int) (grown uint64, err error) {
		runtime.GC()
		var before, now runtime.MemStats
		runtime.ReadMemStats(&before)
		var peak uint64
		ctx := metadata.AppendToOutgoingContext(t.Context(), "authorization", "Bearer "+env.token("editor"))
		stream, err := dialGRPC(
			t,
			env,
		).NewStream(
			ctx,
			&grpc.StreamDesc{ClientStreams: true},
			"/granary.v1.DocumentService/UploadDocument",
		)
		if err != nil {
			t.Fatal(err)
		}
		err = stream.SendMsg(specMessage("handbook"))
		for sent := 0; err == nil && sent < total; sent += len(chunk) {
			err = stream.SendMsg(dataMessage(chunk[:min(len(chunk), total-sent)]))
			runtime.ReadMemStats(&now)
			peak = max(peak, now.HeapInuse)
		}
		if err == nil {
			err = stream.CloseSend()
		}
		if err != nil && err != io.EOF {
			t.Fatal(err)
		}
		err = stream.RecvMsg(&v1.UploadDocumentResponse{})
		return peak - min(peak, before.HeapInuse), err
	}
	grown, err := send(usual)
	if err != nil {
		t.Fatalf("64 MiB: %v", err)
	}
	t.Logf("64 MiB: heap of client and server together grew by %d KiB at most", grown>>10)
	if grown > 32<<20 {
		t.Errorf("heap grew by %d MiB", grown>>20)
	}
	if got := env.grains.last(t).kb().GetAddDocument().GetSource().GetSizeBytes(); got != usual {
		t.Errorf("size %d", got)
	}
	additions := func() (n int) {
		for _, a := range env.grains.all() {
			if m, ok := a.msg.(*nodev1.KnowledgeBaseCall); ok && m.GetAddDocument() != nil {
				n++
			}
		}
		return n
	}
	asked := additions()
	grown, err = send(usual + 1)
	if status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "67108864") {
		t.Errorf("64 MiB + 1: %v", err)
	}
	if grown > 32<<20 {
		t.Errorf("heap grew by %d MiB", grown>>20)
	}
	env.blobs.mu.Lock()
	aborted := env.blobs.aborted
	env.blobs.mu.Unlock()
	if additions() != asked || aborted != 1 {
		t.Errorf("grains asked: %v, aborted %d", additions() != asked, aborted)
	}
	limits.FileBytes = usual + 1 // of another tier
	if _, err := send(usual + 1); err != nil {
		t.Errorf("64 MiB + 1 for a tenant that may: %v", err)
	}
	if _, err := send(usual + 2); !strings.Contains(fmt.Sprint(err), "67108865") {
		t.Errorf("64 MiB + 2: %v", err)
	}
}

func TestCancelledUploadLeavesNothing_C3(t *testing.T) {
	env := start(t)
	c := granaryv1connect.NewDocumentServiceClient(env.client(env.token("editor")))
	ctx, cancel := context.WithCancel(t.Context())
	stream, err := c.UploadDocument(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []*v1.UploadDocumentRequest{specMessage("handbook"), dataMessage([]byte("x"))} {
		if err := stream.Send(m); err != nil {
			t.Fatal(err)
		}
	}
	<-env.blobs.onBegin // otherwise the cancellation may precede the blob
	cancel()
	select {
	case <-env.blobs.onAbort:
	case <-time.After(5 * time.Second):
		t.Fatal("the blob was not discarded")
	}
	if env.blobs.count() != 0 || len(env.grains.all()) != 0 {
		t.Error("something was left")
	}
}

// append sends one part, and returns the next upload token.
func (env *testEnv) append(token, credential string, data []byte) (string, string) {
	env.Helper()
	raw, err := json.Marshal(map[string]any{"uploadToken": token, "data": data})
	if err != nil {
		env.Fatal(err)
	}
	res, body := env.post(credential, "/granary.v1.DocumentService/AppendUpload", string(raw))
	var out struct{ UploadToken string }
	if err := json.Unmarshal([]byte(body), &out); err != nil {
		env.Fatal(err)
	}
	if res.StatusCode != 200 {
		return "", body
	}
	return out.UploadToken, body
}

func (env *testEnv) createFrom(token, credential, more string) (int, string) {
	env.Helper()
	res, body := env.post(
		credential,
		createDocument,
		`{"spec":{"knowledgeBase":"handbook"},"uploadToken":"`+token+`"`+more+`}`,
	)
	return res.StatusCode, body
}

func TestUploadInParts_C3(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	ada := env.token("editor")
	a, b := bytes.Repeat([]byte("a"), 64<<10), []byte("the end")
	token, _ := env.append("", ada, a)
	token, body := env.append(token, ada, b)
	if !strings.Contains(body, `"65543"`) {
		t.Errorf("size: %s", body)
	}
	if _, body := env.append(token, ada, b); !strings.Contains(body, apierror.ReasonUploadInvalid) {
		t.Errorf("after a last part: %s", body)
	}
	if code, body := env.createFrom(token, ada, `,"validateOnly":true`); code != 200 {
		t.Fatal(body)
	}
	if env.blobs.count() != 2 {
		t.Fatalf("%d blobs after validation", env.blobs.count())
	}
	if code, body := env.createFrom(token, ada, ""); code != 200 {
		t.Fatal(body)
	}
	source := env.grains.last(t).kb().GetAddDocument().GetSource()
	if got := env.blobs.body(t, "acme", source.GetBlob()); got != string(a)+string(b) {
		t.Errorf("%d bytes", len(got))
	}
	if env.blobs.count() != 1 {
		t.Errorf("%d blobs are left, want the document's alone", env.blobs.count())
	}
	if code, body := env.createFrom(
		token,
		ada,
		"",
	); code != 400 ||
		!strings.Contains(body, apierror.ReasonUploadInvalid) {
		t.Errorf("used twice: %d %s", code, body)
	}
}

func TestAKeyedCreateFromPartsCanBeRepeated_INV5(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	ada := env.token("editor")
	token, _ := env.append("", ada, []byte("all"))
	for range 2 {
		res, body := env.post(
			ada,
			createDocument,
			`{"spec":{"knowledgeBase":"handbook","requestId":"r1"},"uploadToken":"`+token+`"}`,
		)
		if res.StatusCode != 200 {
			t.Fatal(body)
		}
	}
	calls := env.grains.all()
	if one, two := calls[0].kb().GetAddDocument().GetSource(), calls[1].kb().GetAddDocument().GetSource(); one.GetSha256() != two.GetSha256() {
		t.Errorf("%v and %v", one, two)
	}
}

func TestARefusedCreateKeepsTheParts_C3(t *testing.T) {
	env := start(t)
	ada := env.token("editor")
	token, _ := env.append("", ada, []byte("all"))
	env.grains.answer(errorReply(5, apierror.ReasonKnowledgeBaseNotFound, "no such knowledge base"))
	if code, _ := env.createFrom(token, ada, ""); code != 404 || env.blobs.count() != 1 {
		t.Errorf("%d, %d blobs", code, env.blobs.count())
	}
	env.grains.answer(addReply(false))
	if code, body := env.createFrom(token, ada, ""); code != 200 {
		t.Error(body)
	}
}

func TestInvalidUploadTokens_B1(t *testing.T) {
	env := start(t)
	env.grains.answer(addReply(false))
	ada := env.token("editor")
	good, _ := env.append("", ada, []byte("x"))
	payload, mac, _ := strings.Cut(good, ".")
	raw, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil {
		t.Fatal(err)
	}
	forged := base64.RawURLEncoding.EncodeToString(bytes.Replace(raw, []byte(`"s":1`), []byte(`"s":2`), 1))
	h := hmac.New(sha256.New, []byte(strings.Repeat("x", 32)))
	h.Write([]byte("granary upload v1\x00" + payload))
	for name, token := range map[string]string{
		"changed":             forged + "." + mac,
		"no mac":              payload,
		"empty mac":           payload + ".",
		"garbage":             "garbage",
		"other key":           payload + "." + base64.RawURLEncoding.EncodeToString(h.Sum(nil)),
		"long":                strings.Repeat("a", 60000) + ".b",
		"mac in another form": payload + "." + mac + "=",
	} {
		if code, body := env.createFrom(
			token,
			ada,
			"",
		); code != 400 ||
			!strings.Contains(body, apierror.ReasonUploadInvalid) {
			t.Errorf("%s: %d %s", name, code, body)
		}
		if next, body := env.append(
			token,
			ada,
			[]byte("y"),
		); next != "" ||
			!strings.Contains(body, apierror.ReasonUploadInvalid) {
			t.Errorf("%s: appended", name)
		}
	}
	for name, other := range map[string]string{
		"another tenant": env.tokenOf("umbrella", "ada", "editor"), "another subject": env.tokenOf("acme", "eve", "editor"),
	} {
		if code, body := env.createFrom(
			good,
			other,
			"",
		); code != 400 ||
			!strings.Contains(body, apierror.ReasonUploadInvalid) {
			t.Errorf("%s: %d %s", name, code, body)
		}
	}
	if code, body := env.createFrom(good, ada, ""); code != 200 {
		t.Errorf("the good one: %s", body)
	}
}

func TestPartsAreCappedTogether_C3(t *testing.T) {
	env := start(t, func(c *gateway.Config) { c.MaxUpload = 100 << 10 })
	ada := env.token("editor")
	token, _ := env.append("", ada, make([]byte, 64<<10))
	if next, body := env.append(
		token,
		ada,
		make([]byte, 36<<10+1),
	); next != "" ||
		!strings.Contains(body, apierror.ReasonUploadTooLarge) {
		t.Errorf("over the cap: %s", body)
	}
	if next, body := env.append(token, ada, make([]byte, 36<<10)); next == "" {
		t.Errorf("to the cap: %s", body)
	}
}
