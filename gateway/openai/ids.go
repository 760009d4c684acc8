package openai

import (
	"crypto/rand"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"net/http"
	"strings"
	"time"

	"granary.dev/granary/gateway/openai/wire"
	"granary.dev/granary/internal/lazyregexp"
)

// Prefixes of ids here, and of resource names in the API.
const (
	storePrefix  = "vs_"
	batchPrefix  = "vsfb_"
	uploadPrefix = "upload_"
	partPrefix   = "part_"

	basesPrefix    = "knowledgeBases/"
	documentsInfix = "/documents/"
	filesPrefix    = "files/"
)

var (
	baseID     = lazyregexp.New(`^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$`)
	documentID = lazyregexp.New(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,126}[A-Za-z0-9])?$`)
	batchID    = lazyregexp.New(`^[a-z2-7]{24}$`)
	// generatedID matches the knowledge base ids that this package generates.
	generatedID = lazyregexp.New(`^[a-p][a-z2-7]{23}$`)
)

var idText = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// newBase generates the id of a knowledge base.
func newBase() string {
	var raw [15]byte
	_, _ = rand.Read(raw[:]) // never fails
	raw[0] &= 0x7f           // start with a letter
	return idText.EncodeToString(raw[:])
}

// newBatch generates the id of a batch, which encodes its creation time.
func newBatch(now time.Time) string {
	var raw [15]byte
	binary.BigEndian.PutUint64(raw[:], uint64(now.Unix())<<24)
	_, _ = rand.Read(raw[5:])
	return idText.EncodeToString(raw[:])
}

// batchCreateTime returns a batch's creation time.
func batchCreateTime(batch string) int64 {
	raw, err := idText.DecodeString(batch)
	if err != nil || len(raw) < 8 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(raw) >> 24)
}

// storeOfPath returns the name of the request's knowledge base. The path may have its own id or a vector store id.
func storeOfPath(r *http.Request) (string, error) {
	id := strings.TrimPrefix(r.PathValue("store"), storePrefix)
	if !baseID.MatchString(id) {
		return "", noStore(r)
	}
	return basesPrefix + id, nil
}

// documentOfPath returns the name of the request's document.
func documentOfPath(r *http.Request) (string, error) {
	base, err := storeOfPath(r)
	if err != nil {
		return "", err
	}
	if !documentID.MatchString(r.PathValue("file")) {
		return "", noStoreFile(r)
	}
	return base + documentsInfix + r.PathValue("file"), nil
}

// splitDocument returns the ids of a document's knowledge base and of the document.
func splitDocument(name string) (base, id string) {
	base, id, _ = strings.Cut(strings.TrimPrefix(name, basesPrefix), documentsInfix)
	return base, id
}

func notFound(code, param, format string, args ...any) *wire.Error {
	return &wire.Error{
		Status:  http.StatusNotFound,
		Code:    code,
		Param:   param,
		Message: fmt.Sprintf(format, args...),
		Own:     true,
	}
}

func noStore(r *http.Request) *wire.Error {
	return notFound("KNOWLEDGE_BASE_NOT_FOUND", "vector_store_id", "No vector store found with id '%.80s'.",
		r.PathValue("store"))
}

func noStoreFile(r *http.Request) *wire.Error {
	return notFound("DOCUMENT_NOT_FOUND", "file_id", "No file found with id '%.140s' in vector store '%.80s'.",
		r.PathValue("file"), r.PathValue("store"))
}

func noFile(id string) *wire.Error {
	return notFound("FILE_NOT_FOUND", "file_id", "No file found with id '%.140s'.", id)
}

func noBatch(r *http.Request) *wire.Error {
	return notFound("DOCUMENT_NOT_FOUND", "batch_id", "No file batch found with id '%.80s' in vector store '%.80s'.",
		r.PathValue("batch"), r.PathValue("store"))
}
