package combinations

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/webdav"

	"granary.dev/granary/cmd/internal/node"
	"granary.dev/granary/cmd/testkit/nodetest"
	"granary.dev/granary/gateway/auth"
	"granary.dev/granary/internal/domain/kb"
	"granary.dev/granary/internal/llm/llmtest"
	"granary.dev/granary/internal/pipeline/transcribe/transcribetest"
	"granary.dev/granary/storage/sealed"
)

// server is the node of one sequence, with the services that it calls. A shared node would make each backup larger than the last.
type server struct {
	*nodetest.Server
	authority *auth.Authority
	postgres  bool
	masterKey string // a file
	configure func(*node.Config)
	web       string      // serves the share below /dav/, and /missing
	stalls    atomic.Bool // /missing does not respond
	share     webdav.FileSystem
	delivered *sync.Map // names of the routes that have returned a marker, in any sequence
	holds     holds
	speech    *transcribetest.Server

	mu      sync.Mutex
	prompts strings.Builder // since takePrompts
}

func startServer(t *testing.T, postgres bool, delivered *sync.Map, edits ...func(*node.Config)) *server {
	s := &server{postgres: postgres, share: webdav.NewMemFS(), delivered: delivered}
	mux := http.NewServeMux()
	mux.Handle("/dav/", &webdav.Handler{Prefix: "/dav", FileSystem: s.share, LockSystem: webdav.NewMemLS()})
	mux.HandleFunc("/missing", func(w http.ResponseWriter, r *http.Request) {
		if s.stalls.Load() {
			<-r.Context().Done()
		}
		http.NotFound(w, r)
	})
	web := httptest.NewServer(mux)
	t.Cleanup(web.Close)
	llm := llmtest.Start(t, "")
	llm.SetHandler(s.answer)
	masterKey, err := sealed.NewMasterKey()
	if err != nil {
		t.Fatal(err)
	}
	signingKey, llmKey := filepath.Join(t.TempDir(), "signing-key"), writeKey(t, []byte(llmtest.Key))
	s.web, s.masterKey = web.URL, writeKey(t, masterKey)
	s.speech = transcribetest.Start(t)
	speechKey := writeKey(t, []byte(transcribetest.Key))
	s.configure = func(c *node.Config) {
		c.Transcription = node.TranscriptionConfig{URL: s.speech.URL, APIKeyFile: speechKey}
		c.LogLevel, c.Auth.KeyFile, c.Encryption.MasterKeyFile = "warn", signingKey, s.masterKey
		c.Fetch.Ports = []uint16{web.Listener.Addr().(*net.TCPAddr).AddrPort().Port()}
		c.Answers = node.AnswersConfig{
			Provider:   "openai",
			URL:        llm.URL,
			Model:      "small",
			APIKeyFile: llmKey,
			MaxImages:  2,
		}
		c.Backup = node.BackupConfig{Directory: t.TempDir(), Keep: 2, Incremental: true}
		for _, edit := range edits {
			edit(c)
		}
	}
	store := ""
	if postgres {
		store = pg.Database(t)
	}
	s.start(t, store)
	if s.authority, err = auth.Open(signingKey); err != nil {
		t.Fatal(err)
	}
	return s
}

// largeIndex is the number of documents from which an index is stored in shards. Most sequences cross it.
const largeIndex = 3

// start runs a node on a database URL or a data directory, or on a new directory for "".
func (s *server) start(t *testing.T, store string) {
	replace := func(d *node.Doubles) {
		d.LargeIndex = largeIndex
		d.DocumentTable = &kb.TableThresholds{PageRows: 4, Large: 3, PackAfter: 1}
		d.WrapStore = func(inner node.Store) node.Store { return holdingStore{inner, &s.holds} }
	}
	s.Server = nodetest.StartWithDoubles(t, replace, s.configure, func(c *node.Config) {
		if s.postgres {
			c.Store, c.Cluster = node.Secret(store), node.ClusterConfig{
				Gossip: nodetest.FreeAddr(t),
				Actors: nodetest.FreeAddr(t),
				Lease:  nodetest.Lease,
			}
		} else if store != "" {
			c.Data = store
		}
	}, nodetest.SharePDFModule)
}

func writeKey(t *testing.T, key []byte) string {
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, key, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

var passagePattern = regexp.MustCompile(`dossier (` + markerPattern.String() + `)`)

// openPattern matches the question of the route "research", and the document that the LLM then reads.
var openPattern = regexp.MustCompile(`Open (\S+)!`)

// answer is an LLM that records its prompt, and repeats the marker of each passage with a citation.
func (s *server) answer(w http.ResponseWriter, _ *http.Request, q llmtest.Request) {
	if asksForDescription(q) { // on behalf of no reader
		describePicture(w, q)
		return
	}

	s.mu.Lock()
	s.prompts.WriteString(q.Prompt())
	for _, picture := range q.Images() {
		s.prompts.WriteString(markerOfPicture(picture) + "\n")
		s.delivered.Store(imagesInPrompts, true)
	}
	s.mu.Unlock()
	if !q.Stream { // rewrites a follow-up question
		llmtest.Whole(w, `["dossier"]`)
		return
	}
	llmtest.Begin(w)
	if id := openPattern.FindStringSubmatch(q.Prompt()); id != nil && q.Tools != nil && len(q.Messages) == 2 {
		llmtest.ToolCall(w, 0, "read", fmt.Sprintf(`{"id": %q}`, id[1]))
		llmtest.ToolCall(w, 1, "grep", `{"pattern": "dossier"}`)
		llmtest.ToolCall(w, 2, "list_documents", `{"words": "dossier"}`)
	}
	passages := passagePattern.FindAllStringSubmatch(q.Prompt(), -1)
	if passages == nil { // an empty reply would be a failure of the model
		llmtest.Piece(w, "NO_ANSWER")
	}
	for i, passage := range passages {
		llmtest.Piece(w, fmt.Sprintf("It is %s [%d]. ", passage[1], i+1))
	}
	llmtest.End(w)
}

func (s *server) takePrompts() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer s.prompts.Reset()
	return s.prompts.String()
}
