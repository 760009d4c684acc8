package gateway_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"granary.dev/granary/gateway"
	"granary.dev/granary/gateway/caller"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	v1 "granary.dev/granary/proto/gen/granary/v1"
	"granary.dev/granary/proto/gen/granary/v1/granaryv1connect"
)

// soon is how long a credential of these tests stays valid after it is presented.
const soon = 500 * time.Millisecond

// slowUpload sends the spec, waits until the credential has expired, and sends the rest. It runs meanwhile
// in between, and then waits until the gateway's access cache has expired.
func (env *testEnv) slowUpload(token string, meanwhile ...func()) (*v1.UploadDocumentResponse, error) {
	env.Helper()
	stream, err := granaryv1connect.NewDocumentServiceClient(env.client(token)).UploadDocument(env.Context())
	if err != nil {
		env.Fatal(err)
	}
	// Sends may fail if the call is rejected. The response has the error.
	_ = stream.Send(specMessage("handbook"))
	time.Sleep(soon)
	for _, f := range meanwhile {
		f()
	}
	time.Sleep(2 * soon)
	_ = stream.Send(dataMessage([]byte("the last part")))
	return stream.CloseAndReceive()
}

func TestUploadChecksCredentialExpiryAtItsStart_C3(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		verifier := verifierFunc(func(context.Context, string) (caller.Principal, error) {
			return caller.Principal{
				Tenant:  "acme",
				Subject: "ada",
				Roles:   []string{"editor"},
				Expires: time.Now().Add(soon),
			}, nil
		})
		env := startInMemory(t, peppered, func(c *gateway.Config) { c.Verifier = verifier })
		r := newFakeRegistry(env)
		env.grains.setScript(func(ctx context.Context, a grainCall) (proto.Message, error) {
			if m, ok := a.msg.(*nodev1.KnowledgeBaseCall); ok && m.GetAddDocument() != nil {
				return addReply(false), nil
			}
			return r.script(ctx, a)
		})
		if out, err := env.slowUpload("x"); err != nil || out.GetDocument().GetName() == "" {
			t.Errorf("a token: %v, %v", out, err)
		}
		k := r.key(t, "acme", &nodev1.Grant{Role: "editor"})
		r.set(func() { r.keys["acme/"+k.ID].ExpireTime = timestamppb.New(time.Now().Add(2 * soon)) })
		if out, err := env.slowUpload(k.Reveal()); err != nil || out.GetDocument().GetName() == "" {
			t.Errorf("an API key: %v, %v", out, err)
		}
		if _, err := env.slowUpload(k.Reveal()); err == nil || reasonOf(t, err) != "UNAUTHENTICATED" {
			t.Errorf("an API key that had ended before: %v", err)
		}
		k = r.key(t, "acme", &nodev1.Grant{Role: "editor"})
		revoke := func() { r.set(func() { delete(r.keys, "acme/"+k.ID) }) }
		if _, err := env.slowUpload(k.Reveal(), revoke); err == nil || reasonOf(t, err) != "UNAUTHENTICATED" {
			t.Errorf("an API key that was revoked on the way: %v", err)
		}
	})
}

func TestAWatchEndsWithItsCredential_B1(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		verifier := verifierFunc(func(context.Context, string) (caller.Principal, error) {
			return caller.Principal{
				Tenant:  "acme",
				Subject: "ada",
				Roles:   []string{"viewer"},
				Expires: time.Now().Add(soon),
			}, nil
		})
		env := startInMemory(t, func(c *gateway.Config) { c.Verifier = verifier })
		s := &fakeJournal{uid: "u1", head: 1}
		s.next = func(ctx context.Context, _ int, r *nodev1.ReadEvents) error {
			return hang(ctx, r.GetWait().AsDuration())
		}
		env.grains.setScript(s.ask)
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		defer cancel()
		stream := env.watch(ctx, &v1.WatchEventsRequest{})
		for {
			if _, err := stream.Receive(); err != nil {
				if reasonOf(t, err) != "UNAUTHENTICATED" {
					t.Errorf("ended by %v", err)
				}
				env.log.await(t, `"auth_failure":"expired"`, 10*time.Second)
				return
			}
		}
	})
}
