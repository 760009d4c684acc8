package node_test

import (
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/internal/s3/s3test"
	"granary.dev/granary/internal/testkit/testsize"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

// incrementalWorld is a server with incremental backups, and the texts of its knowledge base farm.
type incrementalWorld struct {
	*backupWorld
	s      *nodetest.Server
	dir    string
	random *rand.Rand
	texts  map[string]string
}

func builtInModel(c *node.Config) { c.Embedding = node.EmbedderConfig{SecondModel: "none"} }

// newIncrementalWorld uses PostgreSQL and a bucket for odd seeds.
func newIncrementalWorld(t *testing.T, seed int) *incrementalWorld {
	w := &incrementalWorld{
		backupWorld: newBackupWorld(t),
		dir:         t.TempDir(),
		random:      rand.New(rand.NewPCG(uint64(seed), 0)),
		texts:       make(map[string]string),
	}
	store, bucket := "", node.BucketConfig{}
	if seed%2 == 1 {
		store, bucket = pg.Database(t), bucketSettings(t, s3test.Start(t))
	}
	w.s = w.start(store, builtInModel, func(c *node.Config) {
		c.Bucket, c.LogLevel, c.Backup = bucket, "warn", node.BackupConfig{Directory: w.dir, Keep: 2, Incremental: true}
	})
	w.s.CreateKB(t, "farm")
	return w
}

func (w *incrementalWorld) put(number, words int) (name string) {
	id, text := fmt.Sprint("d", number), []byte("Barley ")
	for range words {
		text = fmt.Appendf(text, "w%x ", w.random.IntN(20_000))
	}
	w.texts[id] = string(text)
	return ok(w.s.Documents.CreateDocument(w.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "farm", DocumentId: id},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: w.texts[id]},
	}))(w).GetDocument().GetName()
}

// backUp returns the new backup, and the size of all files that it and the pruning created or replaced.
func (w *incrementalWorld) backUp() (file string, written int64) {
	before := w.files()
	nodetest.Await(w, "the schedule's first backup has ended", func() bool {
		out, code := w.try(w.s, "run")
		if code != 0 && !strings.Contains(out, "BACKUP_RUNNING") {
			w.Fatal(out)
		}
		file = strings.Fields(out)[1]
		return code == 0
	})
	for name, info := range w.files() {
		if before[name] == nil || !info.ModTime().Equal(before[name].ModTime()) {
			written += info.Size()
		}
	}
	return file, written
}

func (w *incrementalWorld) files() map[string]fs.FileInfo {
	files := make(map[string]fs.FileInfo)
	_ = filepath.Walk(w.dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files[name] = info
		}
		return nil
	})
	return files
}

func (w *incrementalWorld) expectTexts(s *nodetest.Server, base string, want map[string]string) {
	w.Helper()
	got, found := make(map[string]string), make(map[string]bool)
	for _, d := range ok(s.Documents.ListDocuments(w.Context(), &granaryv1.ListDocumentsRequest{Parent: base}))(w).GetDocuments() {
		got[path.Base(d.GetName())] = string(w.download(s.Clients, d.GetName(), 0))
	}
	for _, hit := range ok(s.Search.Search(w.Context(), &granaryv1.SearchRequest{KnowledgeBase: base, Query: `"barley"`, Retrieval: &granaryv1.RetrievalConfig{TopN: new(int32(50))}}))(w).GetHits() {
		if id := path.Base(hit.GetDocument()); strings.Contains(want[id], hit.GetText()) {
			found[id] = true
		}
	}
	if !maps.Equal(got, want) || len(found) != len(want) {
		w.Errorf("%s has %d documents and finds %d, want %d with their texts", base, len(got), len(found), len(want))
	}
}

func TestO4_EveryKeptIncrementalBackupRestoresWhole(t *testing.T) {
	t.Parallel()
	for seed := 1; seed <= testsize.Of(6, 1); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w, history, erased, newest := newIncrementalWorld(t, seed), make(map[string]map[string]string), 0, ""
			for range testsize.Of(15, 4) {
				for range 5 {
					switch number := w.random.IntN(6); {
					case w.texts[fmt.Sprint("d", number)] != "" && w.random.IntN(2) == 0:
						w.must(
							w.s.Documents.DeleteDocument(
								t.Context(),
								&granaryv1.DeleteDocumentRequest{
									Name: fmt.Sprint("knowledgeBases/farm/documents/d", number),
								},
							),
						)
						delete(w.texts, fmt.Sprint("d", number))
						erased++
						w.awaitReceipts(w.s.Clients, erased)
					default:
						w.s.Settle(t, w.put(number, w.random.IntN(3000)))
					}
				}
				newest, _ = w.backUp()
				history[newest] = maps.Clone(w.texts)
			}
			kept := ok(filepath.Glob(filepath.Join(w.dir, "*.backup")))(t)
			if len(kept) != 2 || erased == 0 {
				t.Fatalf("%d erasures, and the backups %v", erased, kept)
			}
			for i, target := range [][]string{{"--data", t.TempDir()}, {"--store", pg.EmptyDatabase(t)}} {
				w.run(nil, "restore", kept[i], "--master-key-file", w.masterKey, target[0], target[1])
				restored := w.start(target[1], builtInModel)
				w.expectTexts(restored, "farm", history[kept[i]])
				w.expectAuditVerifies(restored.Clients)
			}
			w.run(w.s, "restore", newest, "--kb", "farm", "--as", "copy")
			w.expectTexts(w.s, "copy", w.texts)
			w.expectFailure(nil, "is missing beside it", "verify", w.writeFile(ok(os.ReadFile(newest))(t)))
		})
	}
}

func TestO4_ABackupAfterOnePercentChangedWritesAtMostFivePercent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for seed := range testsize.Of(2, 1) {
		w, documents := newIncrementalWorld(t, seed), testsize.Of(1000, 200)
		change := func(count int) int64 {
			var names []string
			for _, number := range w.random.Perm(documents)[:count] {
				names = append(names, w.put(number, 800))
			}
			for _, name := range names {
				w.s.Settle(t, name)
			}
			w.s.Restart() // rewrites the snapshots
			_, written := w.backUp()
			return written
		}
		full := min(change(documents), ok(os.Stat(w.create(w.s)))(t).Size())
		for round := range 2 { // the second also prunes what the first replaced
			written := change(documents / 100)
			if t.Logf("store %d, round %d: wrote %d of %d bytes", seed, round, written, full); written > full/20 {
				t.Fail()
			}
		}
	}
}

func TestO4_IncrementalBackupInABucketRestoresAReusedAndAReencryptedFile(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	w := &incrementalWorld{backupWorld: newBackupWorld(t)}
	bucket := bucketWorld{backupWorld: w.backupWorld, server: s3test.Start(t)}
	w.s = w.start("", bucket.configureBucket, func(c *node.Config) {
		c.Bucket.Name, c.Backup = "", node.BackupConfig{
			Directory:   "s3://" + s3test.Bucket + "/backups",
			Keep:        1,
			Incremental: true,
		}
	})
	w.populate(w.s)
	want := w.observe(w.s.Clients, "farm")
	w.backUp()
	for range 2 {
		file, _ := w.backUp()
		data := t.TempDir()
		bucket.expectOutput(w.s, "is restored",
			"backup", "restore", file, "--master-key-file", w.masterKey, "--data", data)
		w.expectSame(w.start(data).Clients, "farm", want)
		w.must(w.s.Operator.Keys.ReencryptTenant(t.Context(), &granaryv1.ReencryptTenantRequest{Tenant: "dev"}))
	}
}
