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

// incrementalEnv is a server with incremental backups, and the texts of its knowledge base farm.
type incrementalEnv struct {
	*backupEnv
	s      *nodetest.Server
	dir    string
	random *rand.Rand
	texts  map[string]string
}

func builtInModel(c *node.Config) { c.Embedding = node.EmbedderConfig{SecondModel: "none"} }

// newIncrementalEnv uses PostgreSQL and a bucket for odd seeds.
func newIncrementalEnv(t *testing.T, seed int) *incrementalEnv {
	env := &incrementalEnv{
		backupEnv: newBackupEnv(t),
		dir:       t.TempDir(),
		random:    rand.New(rand.NewPCG(uint64(seed), 0)),
		texts:     make(map[string]string),
	}
	store, bucket := "", node.BucketConfig{}
	if seed%2 == 1 {
		store, bucket = pg.Database(t), bucketSettings(t, s3test.Start(t))
	}
	env.s = env.start(store, builtInModel, func(c *node.Config) {
		c.Bucket = bucket
		c.LogLevel = "warn"
		c.Backup = node.BackupConfig{
			Directory:   env.dir,
			Keep:        2,
			Incremental: true,
		}
	})
	env.s.CreateKB(t, "farm")
	return env
}

func (env *incrementalEnv) put(number, words int) (name string) {
	id, text := fmt.Sprint("d", number), []byte("Barley ")
	for range words {
		text = fmt.Appendf(text, "w%x ", env.random.IntN(20_000))
	}
	env.texts[id] = string(text)
	return ok(env.s.Documents.CreateDocument(env.Context(), &granaryv1.CreateDocumentRequest{
		Spec:   &granaryv1.DocumentSpec{KnowledgeBase: "farm", DocumentId: id},
		Source: &granaryv1.CreateDocumentRequest_Text{Text: env.texts[id]},
	}))(env).GetDocument().GetName()
}

// backUp returns the new backup, and the size of all files that it and the pruning created or replaced.
func (env *incrementalEnv) backUp() (file string, written int64) {
	before := env.files()
	nodetest.Await(env, "the schedule's first backup has ended", func() bool {
		out, code := env.try(env.s, "run")
		if code != 0 && !strings.Contains(out, "BACKUP_RUNNING") {
			env.Fatal(out)
		}
		file = strings.Fields(out)[1]
		return code == 0
	})
	for name, info := range env.files() {
		if before[name] == nil || !info.ModTime().Equal(before[name].ModTime()) {
			written += info.Size()
		}
	}
	return file, written
}

func (env *incrementalEnv) files() map[string]fs.FileInfo {
	files := make(map[string]fs.FileInfo)
	_ = filepath.Walk(env.dir, func(name string, info fs.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			files[name] = info
		}
		return nil
	})
	return files
}

func (env *incrementalEnv) expectTexts(s *nodetest.Server, base string, want map[string]string) {
	env.Helper()
	got, found := make(map[string]string), make(map[string]bool)
	for _, d := range ok(s.Documents.ListDocuments(env.Context(), &granaryv1.ListDocumentsRequest{Parent: base}))(env).GetDocuments() {
		got[path.Base(d.GetName())] = string(env.download(s.Clients, d.GetName(), 0))
	}
	for _, hit := range ok(s.Search.Search(env.Context(), &granaryv1.SearchRequest{KnowledgeBase: base, Query: `"barley"`, Retrieval: &granaryv1.RetrievalConfig{TopN: new(int32(50))}}))(env).GetHits() {
		if id := path.Base(hit.GetDocument()); strings.Contains(want[id], hit.GetText()) {
			found[id] = true
		}
	}
	if !maps.Equal(got, want) || len(found) != len(want) {
		env.Errorf("%s has %d documents and finds %d, want %d with their texts", base, len(got), len(found), len(want))
	}
}

func TestO4_EveryKeptIncrementalBackupRestoresWhole(t *testing.T) {
	t.Parallel()
	for seed := 1; seed <= testsize.Of(6, 1); seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			env, history, erased, newest := newIncrementalEnv(t, seed), make(map[string]map[string]string), 0, ""
			for range testsize.Of(15, 4) {
				for range 5 {
					switch number := env.random.IntN(6); {
					case env.texts[fmt.Sprint("d", number)] != "" && env.random.IntN(2) == 0:
						env.must(
							env.s.Documents.DeleteDocument(
								t.Context(),
								&granaryv1.DeleteDocumentRequest{
									Name: fmt.Sprint("knowledgeBases/farm/documents/d", number),
								},
							),
						)
						delete(env.texts, fmt.Sprint("d", number))
						erased++
						env.awaitReceipts(env.s.Clients, erased)
					default:
						env.s.Settle(t, env.put(number, env.random.IntN(3000)))
					}
				}
				newest, _ = env.backUp()
				history[newest] = maps.Clone(env.texts)
			}
			kept := ok(filepath.Glob(filepath.Join(env.dir, "*.backup")))(t)
			if len(kept) != 2 || erased == 0 {
				t.Fatalf("%d erasures, and the backups %v", erased, kept)
			}
			for i, target := range [][]string{{"--data", t.TempDir()}, {"--store", pg.EmptyDatabase(t)}} {
				env.run(nil, "restore", kept[i], "--master-key-file", env.masterKey, target[0], target[1])
				restored := env.start(target[1], builtInModel)
				env.expectTexts(restored, "farm", history[kept[i]])
				env.expectAuditVerifies(restored.Clients)
			}
			env.run(env.s, "restore", newest, "--kb", "farm", "--as", "copy")
			env.expectTexts(env.s, "copy", env.texts)
			env.expectFailure(nil, "is missing beside it", "verify", env.writeFile(ok(os.ReadFile(newest))(t)))
		})
	}
}

func TestO4_ABackupAfterOnePercentChangedWritesAtMostFivePercent(t *testing.T) {
	testsize.Long(t)
	t.Parallel()
	for seed := range testsize.Of(2, 1) {
		env, documents := newIncrementalEnv(t, seed), testsize.Of(1000, 200)
		change := func(count int) int64 {
			var names []string
			for _, number := range env.random.Perm(documents)[:count] {
				names = append(names, env.put(number, 800))
			}
			for _, name := range names {
				env.s.Settle(t, name)
			}
			env.s.Restart() // rewrites the snapshots
			_, written := env.backUp()
			return written
		}
		full := min(change(documents), ok(os.Stat(env.create(env.s)))(t).Size())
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
	env := &incrementalEnv{backupEnv: newBackupEnv(t)}
	bucket := bucketEnv{backupEnv: env.backupEnv, server: s3test.Start(t)}
	env.s = env.start("", bucket.configureBucket, func(c *node.Config) {
		c.Bucket.Name, c.Backup = "", node.BackupConfig{
			Directory:   "s3://" + s3test.Bucket + "/backups",
			Keep:        1,
			Incremental: true,
		}
	})
	env.populate(env.s)
	want := env.observe(env.s.Clients, "farm")
	env.backUp()
	for range 2 {
		file, _ := env.backUp()
		data := t.TempDir()
		bucket.expectOutput(env.s, "is restored",
			"backup", "restore", file, "--master-key-file", env.masterKey, "--data", data)
		env.expectSame(env.start(data).Clients, "farm", want)
		env.must(env.s.Operator.Keys.ReencryptTenant(t.Context(), &granaryv1.ReencryptTenantRequest{Tenant: "dev"}))
	}
}
