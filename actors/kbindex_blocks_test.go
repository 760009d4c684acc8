package actors_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"granary.dev/granary/internal/domain/apierror"
	"granary.dev/granary/internal/domain/storeapi"
	nodev1 "granary.dev/granary/proto/gen/granary/node/v1"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

const (
	reports         = 12
	chunksPerReport = 4
)

// reportOptions store the reports in three shards.
var reportOptions = envOptions{children: 4, slots: 8, largeIndex: 16}

// reportText has common words in different frequencies, so that scores differ, and a word of its own.
func reportText(i int) string {
	words := []string{"harvest", "walrus", "keyboard", "lantern", "orchard", "granite", "meadow"}

	var b strings.Builder
	for chunk := range chunksPerReport {
		fmt.Fprintf(&b, "Report day%dx", i)
		for j := range 22 + chunk {
			b.WriteString(" " + words[(i*j+chunk*j*j+j/(i+1))%len(words)])
		}
		b.WriteString(".\n\n")
	}
	return b.String()
}

// addReports adds the documents report10 to report21, and waits until their index is stored. Only kim may read every
// third one.
func (c *client) addReports() {
	c.t.Helper()
	each := new(nodev1.AddEach)
	for i := 10; i < 10+reports; i++ {
		add := c.addCall(fmt.Sprint("report", i), reportText(i)).GetAddDocument()
		add.Spec.Metadata = map[string]string{"team": []string{"red", "blue"}[i%2]}
		if i%3 == 0 {
			add.Spec.Access = &granaryv1.AccessRule{Allow: []*granaryv1.AllowList{{Principals: []string{"user:kim"}}}}
		}
		each.Documents = append(each.Documents, add)
	}

	c.must(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_AddEach{AddEach: each}})
	time.Sleep(time.Minute)
}

// withReports runs a test on a knowledge base "notes" with the reports, whose index is stored and not open.
func withReports(t *testing.T, opts envOptions, test func(t *testing.T, env *testEnv, c *client)) {
	t.Helper()
	withEnv(t, opts, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.addReports()
		env.restart()
		test(t, env, c)
	})
}

// inPlaceChunks returns how many chunks of the open index are read in place.
func (c *client) inPlaceChunks() int64 {
	c.t.Helper()
	call := &nodev1.KnowledgeBaseCall_GetAnalytics{GetAnalytics: &granaryv1.GetAnalyticsRequest{}}
	return c.must(&nodev1.KnowledgeBaseCall{Operation: call}).GetAnalytics().GetIndex().GetInPlaceChunks()
}

// keepBusy searches until the index deserves to be loaded, and waits for that.
func (c *client) keepBusy() {
	c.t.Helper()
	c.found("report")
	time.Sleep(time.Second) // merges wait after a load

	for range 8 {
		c.found("report")
	}
	time.Sleep(2 * time.Second)
}

func searchOf(r *granaryv1.SearchRequest) *nodev1.KnowledgeBaseCall {
	return &nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Search{Search: r}}
}

// question asks for something, and returns the response.
type question func(*client) (proto.Message, error)

func asking(m *nodev1.KnowledgeBaseCall) question {
	return func(c *client) (proto.Message, error) { return c.call(proto.CloneOf(m)) }
}

// askingAs asks as a reader who has no right to all documents.
func askingAs(reader string, m *nodev1.KnowledgeBaseCall) question {
	m.Header = &nodev1.Header{
		Tenant:       tenant,
		Principal:    reader,
		RequiredRole: "viewer",
		Grants:       []*nodev1.Grant{{Role: "viewer"}},
		Reader:       &nodev1.Reader{Principals: []string{"user:" + reader}, Digest: []byte(reader)},
	}
	return asking(m)
}

// coordinated asks for two pages of a search in some knowledge bases.
func coordinated(query string, bases ...string) question {
	return func(c *client) (proto.Message, error) {
		r := &granaryv1.SearchRequest{Query: query, PageSize: 5}
		for _, id := range bases {
			r.KnowledgeBases = append(r.KnowledgeBases, &granaryv1.SearchTarget{KnowledgeBase: "knowledgeBases/" + id})
		}
		ask := func(ctx context.Context, id string, m *nodev1.KnowledgeBaseCall) (*nodev1.KnowledgeBaseReply, error) {
			return c.env.kb(id).callCtx(ctx, m)
		}

		first, err := c.env.grains.MultiSearcher().Search(c.t.Context(), proto.CloneOf(r), ask)
		if err != nil {
			return nil, err
		}
		r.PageToken = first.GetNextPageToken()

		second, err := c.env.grains.MultiSearcher().Search(c.t.Context(), r, ask)
		return &granaryv1.SearchResponse{Hits: append(first.GetHits(), second.GetHits()...)}, err
	}
}

// reportQuestions has a question for each way to read an index. The answer to each names a report.
func reportQuestions() map[string]question {
	inMode := func(mode granaryv1.SearchMode, query string) question {
		config := &granaryv1.RetrievalConfig{Mode: &mode}
		return asking(searchOf(&granaryv1.SearchRequest{Query: query, Retrieval: config}))
	}
	facets := &nodev1.ListFacets{Request: &granaryv1.ListFacetsRequest{
		Fields:       []string{"metadata.team"},
		Words:        "day11x walrus",
		MaxDocuments: 5,
	}}

	return map[string]question{
		"hybrid":   asking(searchCall("walrus lantern", 0)),
		"keyword":  inMode(granaryv1.SearchMode_SEARCH_MODE_KEYWORD, "orchard day14x"),
		"semantic": inMode(granaryv1.SearchMode_SEARCH_MODE_VECTOR, "meadow"),
		"typo":     asking(searchCall("kyeboard harvst", 0)),
		"compound": inMode(granaryv1.SearchMode_SEARCH_MODE_KEYWORD, "key board"),
		"phrase":   asking(searchCall(`"report day13x"`, 0)),
		"prefix":   asking(searchOf(&granaryv1.SearchRequest{Query: "walrus lant", AsYouType: true})),
		"filter":   asking(searchOf(&granaryv1.SearchRequest{Query: "granite", Filter: `metadata.team = "red"`})),

		"restricted reader": askingAs("lee", searchCall("walrus day12x", 0)),
		"results page": asking(searchOf(&granaryv1.SearchRequest{
			Query:      "harvest",
			CountTotal: true,
			Offset:     ptr[int32](3),
			Facets:     []*granaryv1.FacetRequest{{Field: "metadata.team"}},
		})),
		"paging": coordinated("walrus orchrd", "notes"),

		"facets": asking(&nodev1.KnowledgeBaseCall{
			Operation: &nodev1.KnowledgeBaseCall_ListFacets{ListFacets: facets},
		}),
		"suggestions": asking(&nodev1.KnowledgeBaseCall{Operation: &nodev1.KnowledgeBaseCall_Suggest{
			Suggest: &granaryv1.SuggestRequest{Query: "repo"},
		}}),
	}
}

// answer asks a question that must succeed and find something.
func (c *client) answer(name string, ask question) proto.Message {
	c.t.Helper()
	got, err := ask(c)
	if err != nil || !strings.Contains(fmt.Sprint(got), "documents/report") {
		c.t.Fatalf("%s: %v, %v", name, got, err)
	}
	return got
}

func TestAnIndexGivesTheSameAnswersInPlaceAndInMemory_N9_INV17(t *testing.T) {
	t.Parallel()
	withEnv(t, reportOptions, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes").keepVersions(time.Hour)
		c.addReports()
		env.createKB("other").addReports()
		past := c.ready("report21").GetRevision()
		c.version("report11", reportText(11)+"A walrus was added.")
		time.Sleep(time.Minute)

		questions := reportQuestions()
		questions["several knowledge bases"] = coordinated("lantern medow", "notes", "other")
		questions["as of"] = asking(searchOf(&granaryv1.SearchRequest{Query: "walrus", AsOfRevision: past}))
		questions["list"] = func(c *client) (proto.Message, error) {
			c.found("report") // a list does not open the index
			r := &granaryv1.ListDocumentsRequest{Filter: `metadata.team = "red"`, NameContains: "report1"}
			list := &nodev1.KnowledgeBaseCall_ListDocuments{ListDocuments: r}
			return c.call(&nodev1.KnowledgeBaseCall{Operation: list})
		}

		cold := make(map[string]proto.Message)
		for name, ask := range questions {
			env.restart()
			if cold[name] = c.answer(name, ask); c.inPlaceChunks() < reports*chunksPerReport {
				t.Fatalf("%s: only %d chunks were read in place", name, c.inPlaceChunks())
			}
		}
		if strings.Contains(fmt.Sprint(cold["restricted reader"]), "documents/report12") {
			t.Error("the reader finds a hidden document")
		}

		compare := func(index string) {
			env.restart()
			c.keepBusy()
			env.kb("other").keepBusy()
			if n := c.inPlaceChunks(); n > 0 {
				t.Fatalf("%s: %d chunks are not in memory", index, n)
			}

			for name, ask := range questions {
				if got := c.answer(name, ask); !proto.Equal(got, cold[name]) {
					t.Errorf("%s: the index %s answers\n%v\nand in place\n%v", name, index, got, cold[name])
				}
			}
		}
		compare("that was loaded")
		env.dropStoredIndex()
		compare("from the rows")
	})
}

// addLongWords adds documents of 50 chunks, whose words are long, so that few documents make a large index.
func (c *client) addLongWords(from, to int) {
	c.t.Helper()
	for i := from; i < to; i++ {
		c.version(fmt.Sprint("doc", i), page(longWord(i), 50))
	}
}

func longWord(i int) string { return fmt.Sprintf("w%dx%s", i, strings.Repeat("long", 8)) }

func TestAFirstSearchReadsASmallPartOfTheIndex_N9_D5(t *testing.T) {
	t.Parallel()
	withEnv(t, envOptions{largeIndex: 2000}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		c.addLongWords(0, 40)
		time.Sleep(time.Minute)
		env.restart()

		if found := c.found(longWord(7)); found[0] != "doc7@1" {
			t.Errorf("found %v", found)
		}

		read, values := env.faults.count("block bytes"), env.shards()
		for _, root := range env.shardHeads() {
			read += len(values[root])
		}
		if stored := len(storedIndex(t, env.store)); read > stored/5 || env.faults.count("Chunks") > 0 {
			t.Errorf("it read %d of %d bytes, and rows %d times", read, stored, env.faults.count("Chunks"))
		}
	})
}

func TestAnIndexOfSeveralTimesTheMemoryIsImportedAndSearchedWithinIt_N9(t *testing.T) {
	t.Parallel()
	const limit, documents = 1 << 20, 64

	withEnv(t, envOptions{largeIndex: 400, indexBytes: limit}, func(t *testing.T, env *testEnv) {
		c := env.createKB("notes")
		wantWithinLimit := func(when string) {
			t.Helper()
			synctest.Wait() // the limit is enforced in the background
			if s := env.memory.Stats(); s.Held > limit || s.OnDisk > 0 {
				t.Fatalf("%s: %+v", when, s)
			}
		}

		// What no shard has yet cannot leave the memory, so the import pauses for its checkpoints.
		for i := 0; i < documents; i += 4 {
			c.addLongWords(i, i+4)
			time.Sleep(10 * time.Second)
			wantWithinLimit(fmt.Sprint("after document ", i))
		}
		if stored := len(storedIndex(t, env.store)); stored < 3*limit {
			t.Fatalf("the index has only %d bytes", stored)
		}

		for i := range documents {
			if found := c.found(longWord(i)); found[0] != fmt.Sprint("doc", i, "@1") {
				t.Errorf("the word of document %d finds %v", i, found)
			}
			time.Sleep(time.Second)
			wantWithinLimit(fmt.Sprint("after search ", i))
		}
		if s := env.memory.Stats(); s.Evictions > 0 || s.BlockHits == 0 || env.faults.count("Chunks") > 0 {
			t.Errorf("%+v, and %d reads of rows", s, env.faults.count("Chunks"))
		}
	})
}

func TestOnlyABusyIndexIsLoadedAndServesWithoutItsBlocks_N9(t *testing.T) {
	t.Parallel()
	withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
		c.wantWord("day11x", "report11@1")
		if time.Sleep(time.Minute); c.inPlaceChunks() != reports*chunksPerReport {
			t.Fatal("one search has loaded the index")
		}

		// The outage also fails the load.
		env.faults.on("ReadIndexBlocks", refuseAll)
		for range 20 {
			_, err := c.search("day11x")
			wantUnavailable(t, "a search in place", err, apierror.ReasonUnavailable)
		}
		time.Sleep(time.Minute)

		env.faults.on("ReadIndexBlocks", nil)
		if c.keepBusy(); c.inPlaceChunks() > 0 || env.faults.count("Chunks") > 0 {
			t.Fatalf("%d chunks are not loaded, after %d reads of rows", c.inPlaceChunks(), env.faults.count("Chunks"))
		}

		env.faults.on("ReadIndexBlocks", refuseAll)
		env.faults.on("LoadIndex", refuseAll)
		for name, ask := range reportQuestions() {
			c.answer(name, ask)
		}
	})
}

func TestAFailedReadOfBlocksIsAnErrorAndSpoilsNoCache_N9(t *testing.T) {
	t.Parallel()
	opts := reportOptions
	opts.cached, opts.indexBytes = true, 1<<30

	withReports(t, opts, func(t *testing.T, env *testEnv, c *client) {
		questions := reportQuestions()
		for _, name := range slices.Sorted(maps.Keys(questions)) {
			ask := questions[name]
			env.restart()
			want, reads := c.answer(name, ask), env.faults.count("ReadIndexBlocks")

			for k := 1; k <= reads; k++ {
				env.restart()
				env.failRead(k)
				_, err := ask(c)
				wantUnavailable(t, fmt.Sprintf("%s without read %d", name, k), err, apierror.ReasonUnavailable)

				if got := c.answer(name, ask); !proto.Equal(got, want) {
					t.Errorf("%s: after read %d has failed, the answer is\n%v\ninstead of\n%v", name, k, got, want)
				}
			}
		}
	})
}

// failRead makes the kth read of blocks from now on fail.
func (env *testEnv) failRead(k int) {
	env.faults.failOnce("ReadIndexBlocks", func(op) bool { k--; return k == 0 }, storeapi.ErrUnavailable, false)
}

// damageBlock changes a stored block, but not its checksum.
func (env *testEnv) damageBlock(name string) {
	env.t.Helper()
	db, err := sql.Open("sqlite", env.dbPath)
	if err == nil {
		_, err = db.ExecContext(env.t.Context(), `UPDATE indexes SET data = x'00ff' WHERE id = ?`, blockMark+name)
		err = errors.Join(err, db.Close())
	}
	if err != nil {
		env.t.Fatal(err)
	}
}

// blockWith returns the name of a block of terms that has a word of the reports.
func (env *testEnv) blockWith(word string) string {
	env.t.Helper()
	for name, content := range env.blocks() {
		if strings.Contains(content, word) && strings.Contains(content, "walrus") {
			return name
		}
	}

	env.t.Fatalf("no block has %s", word)
	return ""
}

func TestAShardWithADamagedOrMissingBlockIsRebuilt_N9_INV8(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(env *testEnv, fence storeapi.Fence, block string) error{
		"damaged": func(env *testEnv, _ storeapi.Fence, block string) error {
			env.damageBlock(block)
			return nil
		},
		"missing": func(env *testEnv, fence storeapi.Fence, block string) error {
			return env.store.DeleteIndexBlocks(env.t.Context(), fence, block)
		},
	} {
		t.Run(name, func(t *testing.T) {
			withReports(t, reportOptions, func(t *testing.T, env *testEnv, c *client) {
				block, stored := env.blockWith("day15x"), len(env.shards())
				env.whileStopped(func(fence storeapi.Fence) error { return spoil(env, fence, block) })

				c.wantWord("day15x", "report15@1")

				if time.Sleep(time.Minute); env.faults.count("Passages") > 0 || len(env.shards()) != stored {
					t.Errorf("%d calls of the model; %d values became %d", env.faults.count("Passages"), stored,
						len(env.shards()))
				}
				env.crash()
				if c.wantWord("day15x", "report15@1"); c.inPlaceChunks() != reports*chunksPerReport {
					t.Errorf("the shards have only %d chunks", c.inPlaceChunks())
				}
			})
		})
	}
}
