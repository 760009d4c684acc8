package actors_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/domain/storeapi"
	tenancy "granary.dev/granary/internal/domain/tenant"
	"granary.dev/granary/internal/testkit/testsize"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// fileCall uploads a text, and returns the call that adds it as a file of the tenant.
func (env *testEnv) fileCall(name, text string) *nodev1.TenantCall {
	env.t.Helper()
	return &nodev1.TenantCall{Operation: &nodev1.TenantCall_AddFile{AddFile: &nodev1.AddFile{
		Spec: &granaryv1.FileSpec{DisplayName: name, Purpose: "assistants"}, Source: env.kb("").upload(text)}}}
}

func (env *testEnv) addFile(name, text string) tenancy.File {
	env.t.Helper()
	f, err := tenancy.ReadFile(env.tenantCall(env.fileCall(name, text)).GetFile())
	if err != nil || !strings.HasPrefix(f.ID, "file-") || f.Name != name || f.Size != int64(len(text)) {
		env.t.Fatalf("file %+v, %v", f, err)
	}
	return f
}

func dropCall(id string) *nodev1.TenantCall {
	return &nodev1.TenantCall{
		Operation: &nodev1.TenantCall_DeleteFile{DeleteFile: &granaryv1.DeleteFileRequest{Name: "files/" + id}},
	}
}

func (env *testEnv) dropFile(id string) error {
	env.t.Helper()
	if e := env.tenantCall(dropCall(id)).GetError(); e != nil {
		return &apierror.Error{Code: apierror.Code(e.GetCode()), Reason: e.GetReason(), Message: e.GetMessage()}
	}
	return nil
}

func attachCall(id string) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddDocument{AddDocument: &nodev1.AddDocument{
		Spec: &granaryv1.DocumentSpec{DocumentId: id}, Source: &nodev1.SourceRef{File: id}}}}
}

func (c *client) attach(id string) (*nodev1.AddDocumentResult, error) {
	r, err := c.call(attachCall(id))
	return r.GetAddDocument(), err
}

// storedBytes returns the tenant's storage usage, as the API reports it.
func (env *testEnv) storedBytes() int64 {
	env.t.Helper()
	for _, q := range env.tenantCall(&nodev1.TenantCall{Operation: &nodev1.TenantCall_GetUsage{GetUsage: &granaryv1.GetUsageRequest{}}}).GetUsage().GetQuotas() {
		if q.GetMetric() == "storage_bytes" {
			return q.GetUsed()
		}
	}
	env.t.Fatal("usage tells nothing of the storage")
	return 0
}

// wantCounted checks that both the storage counter and a recount equal want.
func (env *testEnv) wantCounted(want int64) {
	env.t.Helper()
	time.Sleep(time.Minute)
	synctest.Wait()
	if l := env.recounted()[0]; l.GetMetric() != "storage_bytes" || l.GetCounter() != want || l.GetRecount() != want ||
		l.GetNote() != "" {
		env.t.Errorf("stored are %v, want %d", l, want)
	}
}

func TestL1_FileIsStoredOnceAndDeletedWithItsDocuments(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		text := page("alpha", 3)
		f, size := env.addFile("alpha.txt", text), int64(len(text))
		a, b := env.createKB("a"), env.createKB("b")
		for _, c := range []*client{a, b} {
			if r, err := c.attach(f.ID); err != nil || r.GetDuplicate() ||
				r.GetDocument().GetDisplayName() != "alpha.txt" || r.GetDocument().GetFile() != "files/"+f.ID {
				t.Fatalf("%v, %v", r, err)
			}
			c.ready(f.ID)
			if r, err := c.attach(f.ID); err != nil || !r.GetDuplicate() || r.GetDocument().GetVersion() != 1 {
				t.Errorf("attached again: %v, %v", r, err)
			}
			c.wantFound("alpha0", f.ID+"@1")
		}
		if got := env.storedBytes(); got != size {
			t.Errorf("%d bytes are used, the file has %d", got, size)
		}
		if k, err := a.describe(); err != nil || k.GetSourceBytes() != size {
			t.Errorf("the knowledge base has %d bytes, %v", k.GetSourceBytes(), err)
		}
		env.wantCounted(size)
		// A file's document cannot be replaced with other content.
		if _, err := a.add(f.ID, page("beta", 1)); !apierror.Is(err, apierror.ReasonDocumentState) {
			t.Errorf("it got other bytes: %v", err)
		}
		if err := a.reprocess(f.ID); err != nil {
			t.Error(err)
		}
		a.ready(f.ID)
		env.restart()
		a.wantFound("alpha0", f.ID+"@2")
		// Removing the document from one knowledge base affects neither the other one nor the file.
		if err := a.remove(f.ID); err != nil {
			t.Fatal(err)
		}
		a.wantFound("alpha0")
		time.Sleep(time.Minute)
		b.wantFound("alpha0", f.ID+"@1")
		if env.countBlobs([]string{f.Blob}) != 1 {
			t.Fatal("the file lost its bytes")
		}
		if _, err := a.attach(f.ID); err != nil {
			t.Errorf("not attached after it was taken out: %v", err)
		}
		a.ready(f.ID)
		if err := env.dropFile(f.ID); err != nil {
			t.Fatal(err)
		}
		a.wantFound("alpha0")
		b.wantFound("alpha0")
		if err := env.dropFile(f.ID); !apierror.Is(err, apierror.ReasonFileNotFound) {
			t.Errorf("deleted twice: %v", err)
		}
		if _, err := b.attach(f.ID); !apierror.Is(err, apierror.ReasonFileNotFound) {
			t.Errorf("attached when it was gone: %v", err)
		}
		env.wantCounted(0)
		if env.countBlobs([]string{f.Blob}) != 0 {
			t.Error("the bytes are left")
		}
		if !slices.ContainsFunc(env.receipts(), func(r kb.Receipt) bool {
			return r.Target == "files/"+f.ID && r.RequestedBy == "tester" && r.Counts.Blobs == 1
		}) {
			t.Errorf("no receipt of the file: %+v", env.receipts())
		}
	})
}

// After a crash at any step, a deleted file and its documents are still erased.
func TestL1_ACrashLeavesNothingOfADeletedFile(t *testing.T) {
	t.Parallel()
	for _, late := range []bool{false, true} {
		for n, over := 1, false; !over; n += testsize.Of(1, 7) {
			withEnv(t, envOptions{waker: true}, func(t *testing.T, env *testEnv) {
				f := env.addFile("alpha.txt", page("alpha", 2))
				a, b := env.createKB("a"), env.createKB("b")
				for _, c := range []*client{a, b} {
					if _, err := c.attach(f.ID); err != nil {
						t.Fatal(err)
					}
					c.ready(f.ID)
				}
				time.Sleep(time.Minute)
				env.faults.crashAt(n, late)
				ctx, cancel := a.timeout(10 * time.Second)
				defer cancel()
				m := dropCall(f.ID)
				m.Header = &nodev1.Header{Tenant: tenant, Principal: "tester", Internal: true}
				r, err := env.ask(ctx, "tenant", tenant, m)
				asked := err == nil && r.(*nodev1.TenantReply).GetDone() != nil
				time.Sleep(10 * time.Second)
				over = !env.faults.hasCrashed()
				env.crash()
				if !asked { // the deletion was not acknowledged
					if err := env.dropFile(f.ID); err != nil && !apierror.Is(err, apierror.ReasonFileNotFound) {
						t.Fatal(err)
					}
				}
				time.Sleep(2 * time.Minute)
				a.wantFound("alpha0")
				b.wantFound("alpha0")
				env.wantCounted(0)
				if env.countBlobs([]string{f.Blob}) != 0 {
					t.Error("the bytes are left")
				}
			})
			if t.Failed() {
				t.Fatalf("crashed at operation %d, late %v", n, late)
			}
		}
	}
}

// Attaching a file concurrently with its deletion leaves no document.
func TestL1_AFileThatIsDeletedLeavesNoDocumentBehind(t *testing.T) {
	t.Parallel()
	for after := range 12 {
		withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
			c := env.createKB("a")
			f := env.addFile("alpha.txt", page("alpha", 1))
			slow := func(do func() error) error {
				time.Sleep(time.Millisecond)
				return errors.Join(do(), func() error { time.Sleep(time.Millisecond); return nil }())
			}
			env.faults.on("UseFiles", func(_ op, do func() error) error { return slow(do) })
			env.faults.on("FileUsers", func(_ op, do func() error) error { return slow(do) })
			env.faults.on("Append", func(_ op, do func() error) error { return slow(do) })
			done := make(chan error)
			go func() {
				_, err := c.attach(f.ID)
				done <- err
			}()
			time.Sleep(time.Duration(after) * 700 * time.Microsecond)
			if err := env.dropFile(f.ID); err != nil {
				t.Fatal(err)
			}
			if err := <-done; err != nil && !apierror.Is(err, apierror.ReasonFileNotFound) {
				t.Errorf("attached: %v", err)
			}
			if d, err := c.get(f.ID); !apierror.Is(err, apierror.ReasonDocumentNotFound) {
				t.Errorf("after %d: its document is %v, %v", after, d.GetState(), err)
			}
		})
	}
}

func TestL1_FilesExpire(t *testing.T) {
	t.Parallel()
	withEnv(
		t,
		envOptions{waker: true, idleTimeout: 10 * time.Minute, trimAfter: 5 * time.Minute},
		func(t *testing.T, env *testEnv) {
			c := env.createKB("a")
			ending := func(after time.Duration) tenancy.File {
				m := env.fileCall("x.txt", page(fmt.Sprint("word", after), 1))
				m.GetAddFile().Spec.Expiration = &granaryv1.FileSpec_Ttl{Ttl: durationpb.New(after)}
				f, err := tenancy.ReadFile(env.tenantCall(m).GetFile())
				if err != nil {
					t.Fatal(err)
				}
				return f
			}
			late, early, stays := ending(3*time.Hour), ending(time.Hour), env.addFile("stays.txt", page("stays", 1))
			for _, f := range []tenancy.File{late, early, stays} {
				if _, err := c.attach(f.ID); err != nil {
					t.Fatal(err)
				}
				c.ready(f.ID)
			}
			left := func(want ...tenancy.File) {
				t.Helper()
				list, err := env.store.ListFiles(t.Context(), tenant, storeapi.FileQuery{Limit: 10})
				if err != nil || len(list) != len(want) {
					t.Errorf("%d files are left, %v; want %d", len(list), err, len(want))
				}
				for _, f := range want {
					if _, err := c.get(f.ID); err != nil {
						t.Errorf("%s: %v", f.ID, err)
					}
				}
				if k, err := c.describe(); err != nil || k.GetDocumentCounts()["READY"] != int64(len(want)) {
					t.Errorf("documents: %v, %v", k.GetDocumentCounts(), err)
				}
			}
			time.Sleep(59 * time.Minute)
			left(late, early, stays)
			env.restart()
			time.Sleep(2 * time.Minute)
			synctest.Wait()
			left(late, stays)
			time.Sleep(2 * time.Hour)
			synctest.Wait()
			left(stays)
			env.wantCounted(stays.Size)
			if env.countBlobs([]string{late.Blob, early.Blob}) != 0 {
				t.Error("bytes are left")
			}
		},
	)
}

func TestB4_FilesUseTheStorageOfTheTenant(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		if err := c.addSized("d1", starterBytes/2); err != nil { // the knowledge base is granted more than it uses
			t.Fatal(err)
		}
		sized := func(size int64) error {
			m := env.fileCall("x", fmt.Sprint(size))
			m.GetAddFile().Source.SizeBytes = size
			if e := env.tenantCall(m).GetError(); e != nil {
				return &apierror.Error{
					Code:     apierror.Code(e.GetCode()),
					Reason:   e.GetReason(),
					Message:  e.GetMessage(),
					Metadata: e.GetMetadata(),
				}
			}
			return nil
		}
		wantStorageLimit(t, sized(starterBytes/2+1))
		if err := sized(starterBytes / 2); err != nil {
			t.Fatalf("what the knowledge base does not need is not given back: %v", err)
		}
		wantStorageLimit(t, c.addSized("d2", 1))
		wantStorageLimit(t, sized(1))
		env.restart()
		wantStorageLimit(t, sized(1))
		if err := c.remove("d1"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if err := sized(starterBytes / 4); err != nil {
			t.Error(err)
		}
	})
}

// A caller with a tenant-wide role may use all files. Others may use only those that they uploaded.
func TestB1_FilesAreVisibleToUploadersAndTenantWideRoles(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{}, func(t *testing.T, env *testEnv) {
		c := env.createKB("a")
		f := env.addFile("alpha.txt", page("alpha", 1))
		inside, everywhere := &nodev1.Grant{Role: "editor", KnowledgeBase: "a"}, &nodev1.Grant{Role: "editor"}
		own, err := env.tenantAs(env.fileCall("own.txt", page("own", 1)), inside)
		if err != nil {
			t.Fatal(err)
		}
		mine, err := tenancy.ReadFile(own.GetFile())
		if err != nil || mine.By != "somebody" {
			t.Fatalf("%+v, %v", mine, err)
		}
		attach := func(id string, g *nodev1.Grant) error {
			m := attachCall(id)
			m.Header = &nodev1.Header{
				Tenant:       tenant,
				Principal:    "somebody",
				RequiredRole: "editor",
				Grants:       []*nodev1.Grant{g},
			}
			_, err := c.call(m)
			return err
		}
		if err := attach(f.ID, inside); !apierror.Is(err, apierror.ReasonFileNotFound) {
			t.Errorf("another's file was attached: %v", err)
		}
		if _, err := env.tenantAs(dropCall(f.ID), inside); !apierror.Is(err, apierror.ReasonFileNotFound) {
			t.Errorf("another's file was deleted: %v", err)
		}
		if err := errors.Join(attach(mine.ID, inside), attach(f.ID, everywhere)); err != nil {
			t.Error(err)
		}
		if _, err := env.tenantAs(
			dropCall(f.ID),
			&nodev1.Grant{Role: "viewer"},
		); !apierror.Is(
			err,
			apierror.ReasonFileNotFound,
		) {
			t.Errorf("a viewer deleted a file: %v", err)
		}
		for _, id := range []string{mine.ID, f.ID} {
			if _, err := env.tenantAs(dropCall(id), everywhere); err != nil {
				t.Error(err)
			}
		}
	})
}
