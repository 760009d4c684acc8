package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// The knowledge bases of a run. All have the same documents.
const (
	importedKB = "kb"
	filesKB    = "files"
	archiveKB  = "copy"
	restoredKB = "restored"
)

// bulkPoll is the interval between checks of progress. It is long, because their cost is measured too.
const bulkPoll = time.Second

// paths lists the steps. Each part removes the knowledge base or the documents that it has added.
func (r *bulkRun) paths() []bulkPath {
	return []bulkPath{
		{"", "", r.warmUp},
		{"", "import", func(ctx context.Context) error { return r.importRecords(ctx, importedKB, r.documents) }},

		// First, so that the backup has no other knowledge base.
		{"restore", "", r.backUp},
		{"restore", "restore", r.restore},
		{"restore", "expiry", r.expire},

		{"archive", "", r.exportArchive},
		{"archive", "archive import", r.importArchive},
		{"archive", "mass deletion", r.deleteDocuments},

		{"files", "upload of a folder", r.addFolder},
		{"files", "deleting a knowledge base", r.deleteKnowledgeBase},

		{"changes", "import of changed records", r.importChanges},

		{"reindex", "reindex with rechunking", r.rechunk},
		{"reindex", "", r.rollBack},
		{"reindex", "dropping a generation", r.dropGeneration},
		{"reindex", "", r.changeModel},
		{"reindex", "reindex to another model", r.awaitNewModel},
	}
}

// warmUp makes the server load its parsers and tables, which would otherwise count as a cost of the import.
func (r *bulkRun) warmUp(ctx context.Context) error {
	const name, documents = "warm-up", 200
	if err := r.importRecords(ctx, name, documents); err != nil {
		return err
	}
	return r.callKnowledgeBases(ctx, "DeleteKnowledgeBase", &granaryv1.DeleteKnowledgeBaseRequest{Name: name})
}

func (r *bulkRun) importRecords(ctx context.Context, kb string, documents int) error {
	if err := r.caller(kb).create(ctx); err != nil {
		return err
	}
	return r.upsertRecords(ctx, kb, documents, r.corpus.passage)
}

func (r *bulkRun) importChanges(ctx context.Context) error {
	return r.upsertRecords(ctx, importedKB, r.documents, func(n int) string { return "New. " + r.corpus.passage(n) })
}

func (r *bulkRun) upsertRecords(ctx context.Context, kb string, documents int, text func(n int) string) (err error) {
	for from := 0; from < documents && err == nil; from += importBatch {
		request := &granaryv1.BatchUpsertDocumentsRequest{Parent: kb}
		for n := from; n < min(from+importBatch, documents); n++ {
			request.Records = append(request.Records, &granaryv1.Record{
				DocumentId: fmt.Sprint("d", n),
				Text:       text(n),
				Metadata:   recordMetadata(n),
			})
		}
		err = r.server.call(ctx, "DocumentService/BatchUpsertDocuments", request, nil)
	}
	if err != nil {
		return err
	}

	return r.awaitSearchable(ctx, kb, documents)
}

func (r *bulkRun) backUp(ctx context.Context) error {
	return runCommand(ctx, nil, nil, r.server.operator("backup", "create", r.server.dir+".backup"))
}

func (r *bulkRun) restore(ctx context.Context) error {
	err := runCommand(ctx, nil, nil, r.server.operator("backup", "restore", r.server.dir+".backup",
		"--tenant", r.server.tenant, "--kb", importedKB, "--as", restoredKB))
	if err != nil {
		return err
	}
	return r.awaitSearchable(ctx, restoredKB, r.documents)
}

func (r *bulkRun) expire(ctx context.Context) error {
	err := r.callKnowledgeBases(ctx, "UpdateKnowledgeBase", &granaryv1.UpdateKnowledgeBaseRequest{
		UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"retention"}},
		KnowledgeBase: &granaryv1.KnowledgeBase{
			Name:      restoredKB,
			Retention: &granaryv1.Retention{MaxAge: durationpb.New(time.Second)},
		},
	})
	if err != nil {
		return err
	}
	return r.await(ctx, restoredKB, isEmpty)
}

func (r *bulkRun) exportArchive(ctx context.Context) error {
	archive, err := os.Create(r.server.dir + ".tar.zst")
	if err != nil {
		return err
	}
	return errors.Join(r.runAsAdmin(ctx, nil, archive, "kb", "export", importedKB), archive.Close())
}

func (r *bulkRun) importArchive(ctx context.Context) error {
	archive, err := os.ReadFile(r.server.dir + ".tar.zst")
	if err != nil {
		return err
	}

	if err := r.runAsAdmin(ctx, bytes.NewReader(archive), nil, "kb", "import", archiveKB); err != nil {
		return err
	}
	return r.awaitSearchable(ctx, archiveKB, r.documents)
}

func (r *bulkRun) deleteDocuments(ctx context.Context) error {
	request := &granaryv1.BatchChangeDocumentsRequest{
		Parent: archiveKB,
		Filter: &granaryv1.DocumentFilter{},
		Action: granaryv1.DocumentAction_DOCUMENT_ACTION_DELETE,
	}
	for {
		var page granaryv1.BatchChangeDocumentsResponse
		if err := r.server.call(ctx, "DocumentService/BatchChangeDocuments", request, &page); err != nil {
			return err
		}

		if page.GetNextPageToken() == "" {
			return r.await(ctx, archiveKB, isEmpty)
		}
		request.PageToken = page.GetNextPageToken()
	}
}

func (r *bulkRun) addFolder(ctx context.Context) error {
	folder := r.server.dir + "-files"
	err := errors.Join(os.MkdirAll(folder, 0o700), r.caller(filesKB).create(ctx))
	for n := 0; n < r.documents && err == nil; n++ {
		err = os.WriteFile(filepath.Join(folder, fmt.Sprint("d", n, ".txt")), []byte(r.corpus.passage(n)), 0o600)
	}
	if err != nil {
		return err
	}

	args := []string{"doc", "add", filesKB, folder}
	for key, value := range recordMetadata(0) {
		args = append(args, "--meta", key+"="+value)
	}
	if err := r.runAsAdmin(ctx, nil, nil, args...); err != nil {
		return err
	}
	return r.awaitSearchable(ctx, filesKB, r.documents)
}

func (r *bulkRun) deleteKnowledgeBase(ctx context.Context) error {
	return r.callKnowledgeBases(ctx, "DeleteKnowledgeBase", &granaryv1.DeleteKnowledgeBaseRequest{Name: filesKB})
}

// rechunk includes the promotion. The chunks come out the same, so their vectors are reused.
func (r *bulkRun) rechunk(ctx context.Context) error {
	request := &granaryv1.RebuildKnowledgeBaseRequest{Name: importedKB, Rechunk: true}
	if err := r.callKnowledgeBases(ctx, "RebuildKnowledgeBase", request); err != nil {
		return err
	}

	return r.await(ctx, importedKB, func(k *granaryv1.KnowledgeBase) bool {
		return slices.ContainsFunc(k.GetGenerations(), func(g *granaryv1.Generation) bool {
			return g.GetState() == granaryv1.GenerationState_GENERATION_STATE_FORMER
		})
	})
}

func (r *bulkRun) rollBack(ctx context.Context) error {
	return r.callKnowledgeBases(ctx, "RollBackKnowledgeBase", &granaryv1.RollBackKnowledgeBaseRequest{Name: importedKB})
}

func (r *bulkRun) dropGeneration(ctx context.Context) error {
	return r.callKnowledgeBases(ctx, "ControlRebuild", &granaryv1.ControlRebuildRequest{
		Name:   importedKB,
		Action: granaryv1.RebuildAction_REBUILD_ACTION_CANCEL,
	})
}

// changeModel restarts the server with another model. The reindex begins when the knowledge base is next used.
func (r *bulkRun) changeModel(ctx context.Context) error {
	r.server.settings = strings.Replace(r.server.settings, "model: given", "model: other", 1)
	return r.server.restart(ctx)
}

func (r *bulkRun) awaitNewModel(ctx context.Context) error {
	err := r.await(ctx, importedKB, func(k *granaryv1.KnowledgeBase) bool {
		serving := k.GetGenerations()[0]
		return strings.Contains(serving.GetModel(), "other") && serving.GetBuiltCount() == int64(r.documents)
	})
	if err != nil {
		return err
	}
	return r.awaitSearchable(ctx, importedKB, r.documents)
}

// caller returns the admin's API for a knowledge base.
func (r *bulkRun) caller(kb string) api { return r.server.in(kb) }

func (r *bulkRun) callKnowledgeBases(ctx context.Context, method string, request proto.Message) error {
	return r.server.call(ctx, "KnowledgeBaseService/"+method, request, nil)
}

func (r *bulkRun) await(ctx context.Context, kb string, isDone func(*granaryv1.KnowledgeBase) bool) error {
	return poll(ctx, bulkPoll, func() (bool, error) {
		k, err := r.caller(kb).state(ctx)
		if failed := k.GetDocumentCounts()["FAILED"]; failed > 0 {
			return false, fmt.Errorf("%d documents failed", failed)
		}
		return err == nil && isDone(k), err
	})
}

// awaitSearchable waits until all documents are ready, and a search has loaded the index.
func (r *bulkRun) awaitSearchable(ctx context.Context, kb string, documents int) error {
	err := r.await(ctx, kb, func(k *granaryv1.KnowledgeBase) bool {
		return k.GetDocumentCounts()["READY"] == int64(documents)
	})
	if err != nil {
		return err
	}
	return r.caller(kb).find(ctx, r.corpus.question(0, documents))
}

// isEmpty reports whether all documents are erased.
func isEmpty(k *granaryv1.KnowledgeBase) bool {
	for _, n := range k.GetDocumentCounts() {
		if n > 0 {
			return false
		}
	}
	return true
}

// runAsAdmin runs the command-line client.
func (r *bulkRun) runAsAdmin(ctx context.Context, in io.Reader, out io.Writer, args ...string) error {
	tokenFile := r.server.dir + ".token"
	token := strings.TrimPrefix(r.server.header.Get("Authorization"), "Bearer ")
	if err := os.WriteFile(tokenFile, []byte(token), 0o600); err != nil {
		return err
	}

	connection := []string{"--server", "http://" + r.server.address, "--token-file", tokenFile}
	return runCommand(ctx, in, out, slices.Concat([]string{r.server.env.granary}, args, connection))
}

// runCommand runs a command line. Its error includes what the command wrote to standard error.
func runCommand(ctx context.Context, in io.Reader, out io.Writer, line []string) error {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdin = in
	cmd.Stdout = out
	cmd.Stderr = &messages

	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%w: %s", err, &messages)
	}
	return nil
}
