package search

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search/analysis"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/highlight"
)

// Mode selects keyword, semantic or hybrid search. The values match granary.v1.SearchMode.
type Mode uint8

// The modes. The zero Mode means ModeHybrid.
const (
	ModeHybrid  Mode = 1 // keyword and semantic search, fused
	ModeVector  Mode = 2 // semantic search only
	ModeKeyword Mode = 3 // keyword search only
)

// Fusion selects how the keyword and vector candidates are combined. The values match granary.v1.Fusion.
type Fusion uint8

// The fusions. The zero Fusion means FusionConvex.
const (
	// FusionConvex is w × bm25/Σ(idf·(k1+1)) + (1−w) × cosine. Both parts lie in 0..1 regardless
	// of the other candidates, so scores are comparable across searches.
	FusionConvex Fusion = 1
	// FusionReciprocalRank is w × 61/(60+keyword rank) + (1−w) × 61/(60+vector rank).
	FusionReciprocalRank Fusion = 2
)

// Defaults and limits of a [Query].
const (
	DefaultTopN          = 10
	DefaultCandidates    = 100
	DefaultKeywordWeight = 0.5
	MaxTopN              = 1000
	MaxCandidates        = 10000
)

// ErrInvalidQuery is the cause of every error about a query itself.
var ErrInvalidQuery = errors.New("search: invalid query")

// Query is a search request.
type Query struct {
	Text            string                 // at most [analysis.MaxQueryBytes] are read
	Language        string                 // ISO 639-1 of Text, "" when unknown
	Vectors         []pipeline.QueryVector // the query's embeddings, one per space
	RescoringVector []float32              // the query's embedding by the rescoring model; nil: no rescoring
	Calibrated      bool                   // Vectors come from the built-in or a local model, whose cosines have a known scale
	Local           LocalModel             // set if Vectors come from a local model
	Mode            Mode
	Fusion          Fusion
	TopN            int                  // hits wanted, 0 = DefaultTopN
	Candidates      int                  // taken from each list before fusion, 0 = DefaultCandidates
	KeywordWeight   *float64             // w, 0..1; nil: chosen per query in convex fusion, else DefaultKeywordWeight
	MinScore        float64              // hits below are dropped
	Diversity       float64              // penalty for further similar chunks of a document, 0..1
	Filter          *filter.Filter       // nil: everything
	Explain         bool                 // fill Plan.Terms
	Texts           TextReader           // reads chunks for phrase matching; nil: quotation marks are ignored
	External        ExternalVectorSearch // searches an external vector store; nil: the index has the vectors
	Synonyms        *Synonyms            // nil: none
	IsCommonWord    func(string) bool    // reports whether a lower-case word is spelled correctly; may be nil
	Corrections     Corrections          // of Text; those that do not replace their word are searched besides it
	Selection       *Selection           // from [View.CheckSpelling] with the same filter, which is then not evaluated again; may be nil

	NoDocumentBoost bool                 // do not favour the documents that Text names
	MaxPerDocument  int                  // hits from one document; 0: any number
	Boost           Booster              // scales fused scores; may be nil
	Decay           Decay                // a cheaper alternative to Boost that only lowers scores; may be nil
	IsAnswer        func(id string) bool // reports whether a document is a verified answer; nil: none is
	Exclude         func(id string) bool // names further documents to leave out; may be nil
	// ExcludeAmong returns the only documents that Exclude may name, or false if all must be tested. It is set with Exclude.
	ExcludeAmong func() (ids []string, ok bool)
	Corpus       *Corpus // statistics shared with other indexes; nil: those of the view

	Popularity Popularity
	GroupBy    string // a metadata key: the documents that share a value get one hit; "": none

	AsYouType        bool   // the last word of Text also matches the words that start with it
	LanguageDetected bool   // Language is a guess, which says nothing about the documents
	Uncorrected      string // Text as it was typed; "": typos are not tolerated

	keepStopWords bool
	exhaustive    bool             // the matches are counted, so expansion may not skip those that could not rank high
	expanded      *expansion       // of the results page that this search ranks; may be nil
	popularity    *popularityScale // likewise
}

func (q *Query) wordOptions() analysis.QueryOptions {
	return analysis.QueryOptions{Typing: q.AsYouType, KeepStopWords: q.keepStopWords}
}

// complete checks q and fills the defaults; errors wrap [ErrInvalidQuery].
func (q Query) complete() (Query, error) {
	q.Mode = cmp.Or(q.Mode, ModeHybrid)
	q.Fusion = cmp.Or(q.Fusion, FusionConvex)
	q.TopN = cmp.Or(q.TopN, DefaultTopN)
	q.Candidates = cmp.Or(q.Candidates, DefaultCandidates)
	q.Candidates = max(q.Candidates, q.TopN)
	w := DefaultKeywordWeight
	if q.KeywordWeight != nil {
		w = *q.KeywordWeight
	}
	switch {
	case q.Mode > ModeKeyword:
		return q, fmt.Errorf("%w: mode %d", ErrInvalidQuery, q.Mode)
	case q.Fusion > FusionReciprocalRank:
		return q, fmt.Errorf("%w: fusion %d", ErrInvalidQuery, q.Fusion)
	case q.TopN < 1 || q.TopN > MaxTopN:
		return q, fmt.Errorf("%w: top n %d outside 1..%d", ErrInvalidQuery, q.TopN, MaxTopN)
	case q.Candidates > MaxCandidates:
		return q, fmt.Errorf("%w: candidates %d above %d", ErrInvalidQuery, q.Candidates, MaxCandidates)
	case math.IsNaN(w) || w < 0 || w > 1:
		return q, fmt.Errorf("%w: keyword weight %v outside 0..1", ErrInvalidQuery, w)
	case !(q.Diversity >= 0 && q.Diversity <= 1):
		return q, fmt.Errorf("%w: diversity %v outside 0..1", ErrInvalidQuery, q.Diversity)
	case math.IsNaN(q.MinScore):
		return q, fmt.Errorf("%w: min score is not a number", ErrInvalidQuery)
	}
	for _, v := range slices.Concat(q.Vectors, q.Local.Interim) {
		if len(v.Vector) == 0 || len(v.Vector) > MaxDims {
			return q, fmt.Errorf("%w: a vector of %d dimensions", ErrInvalidQuery, len(v.Vector))
		}
		for _, f := range v.Vector {
			if !(math.Abs(float64(f)) <= math.MaxFloat32/256) {
				return q, fmt.Errorf("%w: a vector that is not finite", ErrInvalidQuery)
			}
		}
	}
	return q, nil
}

// Result answers a [Query].
type Result struct {
	Hits          []Hit               // best first
	LowConfidence bool                // low confidence: no chunk seems to answer the query
	Candidates    int                 // chunks that were scored by both lists
	Revision      uint64              // of the view that answered
	Weights       map[string]float64  // of the query words, for [Result.Highlighter]
	Expansions    map[string][]string // further index terms that each query word matched, for [Result.Highlighter]
	Prefixes      []string            // likewise, beginnings of words
	Plan          Plan
	Page          *Page // set by [View.SearchPage]
	matches       documentMatches
	scale         pipeline.CosineScale // of the local model, if there is one
	view          *View                // the view that was searched
	words         []analysis.QueryTerm // the analysed query
	expansion     *expansion           // nil: no analysis
	languages     []string             // in which words were analysed; nil: no analysis
}

// Hit refers to one chunk.
type Hit struct {
	DocumentID string
	Version    int64
	Attempt    string
	Ordinal    int // position of the chunk in its document
	Page       int // 1-based, 0 when the format has none
	Score      float64
	Parts      Parts
	GroupSize  int    `json:"-"` // on a grouped results page: the matches of its group
	SoleMatch  bool   `json:"-"` // stays first: it has the query as its title, or is the only document with its word
	chunk      uint32 // numbered within the view

	// DocumentBoost is the factor by which the document boost raised Score, or 0.
	DocumentBoost float64 `json:"-"`
}

// Parts are the components of a hit's score.
type Parts struct {
	BM25       float64        // raw, k1 1.2, b 0.75
	Keyword    float64        // BM25 / Σ(idf·(k1+1)) over the query's words, 0..1
	Cosine     float64        // of the best window; an estimate when HasVector is false
	HasVector  bool           // the chunk has a vector in a space of the query
	Space      pipeline.Space // space of the best window
	Window     int            // index of the best window in the chunk
	Boost      float64        `json:",omitempty"` // factor from [Query.Boost] or [Query.Decay]; 0: none
	Document   float64        `json:",omitempty"` // the lift of a document that the query names, 0..1; see package profile
	Popularity float64        `json:",omitempty"` // factor from [Query.Popularity]; 0: none
}

// The reasons why a search could not use the requested mode.
const (
	ReasonNoQueryVectors = "NO_QUERY_VECTORS" // the query was not embedded
	ReasonNoVectors      = "NO_VECTORS"       // no chunk has a vector in a space of the query yet
	ReasonNoWords        = "NO_WORDS"         // the query has no words
)

// Plan describes how a search was executed.
type Plan struct {
	Mode                 Mode   // the mode actually used
	Reason               string // why Mode differs from the requested one; "" if it does not
	Exact                bool   // the vector list's first TopN are proven to be the nearest
	Why                  string // human-readable strategy
	Kernel               string // "avx2", "neon" or "go"
	Segments             int
	Chunks               int     // live
	Allowed              int     // live chunks that match the filter
	Postings             int     // read
	Vectors              int     // scanned
	Codes                int     // 1-bit codes read instead of vectors
	Rescored             int     // chunks scored with both planes
	ExternalRequests     int     // requests to the external vector store
	KeywordWeight        float64 // in convex fusion
	KeywordCandidates    int
	VectorCandidates     int
	NoPhrase             bool // the query has phrases, and no chunk contains one
	PhraseCheckTruncated bool // more chunks may contain a phrase than were read
	VectorsTruncated     bool // the external vector search gave up, and may have missed near chunks
	Pending              int  // keyword candidates that have no vector in a space of the query
	RescoringModelChunks int  // candidates scored by the rescoring model

	AnalyzeTime, FilterTime, KeywordTime, VectorTime, FuseTime time.Duration

	Terms       []TermPlan // with Query.Explain
	Identifiers []string   // the query words that name documents, with Query.Explain
}

// TermPlan is one word of the query in a [Plan].
type TermPlan struct {
	Word   string
	Forms  []string // as indexed, one per language of the index at most
	Chunks int      // that contain it, including dead ones not yet merged away
	IDF    float64
}

// Highlighter returns a highlighter of the query that this result answers.
func (r *Result) Highlighter(query string) *highlight.Highlighter {
	h := highlight.New(query)
	h.Weights, h.Expansions = r.Weights, r.Expansions
	h.Prefixes = slices.Clip(r.Prefixes)
	h.Reuse(r.words, r.languages)
	return h
}
