package peers

import (
	"context"
	"database/sql"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/blevesearch/bleve/v2"
	"github.com/philippgille/chromem-go"
	_ "modernc.org/sqlite"

	"granary.dev/granary/internal/pipeline"
	"granary.dev/granary/internal/search"
	"granary.dev/granary/internal/search/filter"
	"granary.dev/granary/internal/search/searchtest"
)

func find(b *testing.B, v *search.View, q search.Query) {
	b.Helper()
	if _, err := v.Search(context.Background(), q); err != nil {
		b.Fatal(err)
	}
}

// BenchmarkP4_Vectors searches for the 10 nearest of n vectors with 384 dimensions.
func BenchmarkP4_Vectors(b *testing.B) {
	const dims, queries = 384, 64
	for _, n := range searchtest.Sizes() {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			c := searchtest.NewCorpus(dims)
			x := searchtest.Index(b, n, dims, 1)
			asked := make([][]float32, queries)
			for i := range asked {
				asked[i] = c.Vector()
			}
			v := x.View()
			base := searchtest.Timed(b, "granary", 0, func(i int) {
				find(b, v, search.Query{
					Mode:    search.ModeVector,
					Vectors: []pipeline.QueryVector{{Vector: asked[i%queries]}},
				})
			})
			f, err := filter.Parse("metadata.bucket = 7")
			if err != nil {
				b.Fatal(err)
			}
			searchtest.Timed(b, "granary-filter-1pct", base, func(i int) {
				find(b, v, search.Query{
					Mode:    search.ModeVector,
					Filter:  f,
					Vectors: []pipeline.QueryVector{{Vector: asked[i%queries]}},
				})
			})
			if n > 100_000 {
				return
			}
			vectors := make([][]float32, n)
			for i := range vectors {
				vectors[i] = c.Vector()
			}
			searchtest.Timed(b, "brute-f32", base, func(i int) { brute(vectors, asked[i%queries]) })
			collection := chromemOf(b, vectors)
			searchtest.Timed(b, "chromem", base, func(i int) {
				if _, err := collection.QueryEmbedding(b.Context(), asked[i%queries], 10, nil, nil); err != nil {
					b.Fatal(err)
				}
			})
		})
	}
}

// brute is an exact brute-force search in float32.
func brute(vectors [][]float32, q []float32) []float32 {
	top := make([]float32, 0, 11)
	for _, v := range vectors {
		var sum float32
		for j := range v {
			sum += v[j] * q[j]
		}
		if len(top) == 10 && sum <= top[9] {
			continue
		}
		at, _ := slices.BinarySearchFunc(top, sum, func(a, b float32) int {
			if a > b {
				return -1
			}
			return 1
		})
		top = slices.Insert(top, at, sum)
		top = top[:min(10, len(top))]
	}
	return top
}

func chromemOf(b *testing.B, vectors [][]float32) *chromem.Collection {
	b.Helper()
	none := func(context.Context, string) ([]float32, error) { return nil, nil }
	collection, err := chromem.NewDB().CreateCollection("bench", nil, none)
	if err != nil {
		b.Fatal(err)
	}
	docs := make([]chromem.Document, len(vectors))
	for i := range docs {
		docs[i] = chromem.Document{ID: fmt.Sprint(i), Content: "x", Embedding: vectors[i]}
	}
	if err := collection.AddDocuments(b.Context(), docs, runtime.NumCPU()); err != nil {
		b.Fatal(err)
	}
	return collection
}

// BenchmarkP4_Words searches for the top 10 of n chunks by BM25, with an OR query of three words.
func BenchmarkP4_Words(b *testing.B) {
	const queries = 256
	for _, n := range searchtest.Sizes() {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			x := searchtest.Index(b, n, 0, 0)
			c := searchtest.NewCorpus(1)
			texts := make([]string, 0, n)
			if n <= 10_000 || searchtest.Large() && n <= 100_000 {
				for range n {
					texts = append(texts, c.Text(80))
				}
			}
			asked := make([]string, queries)
			for i := range asked {
				asked[i] = c.Question()
			}
			v := x.View()
			base := searchtest.Timed(b, "granary", 0, func(i int) {
				find(b, v, search.Query{Mode: search.ModeKeyword, Text: asked[i%queries]})
			})
			if len(texts) == 0 {
				return
			}
			ftsSearch := ftsOf(b, texts)
			searchtest.Timed(b, "sqlite-fts5", base, func(i int) {
				ftsSearch(strings.ReplaceAll(asked[i%queries], " ", " OR "))
			})
			index := bleveOf(b, texts)
			searchtest.Timed(b, "bleve", base, func(i int) {
				if _, err := index.Search(bleve.NewSearchRequest(bleve.NewMatchQuery(asked[i%queries]))); err != nil {
					b.Fatal(err)
				}
			})
		})
	}
}

func ftsOf(b *testing.B, texts []string) func(match string) {
	b.Helper()
	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1) // each connection would get its own in-memory database
	if _, err := db.Exec(`CREATE VIRTUAL TABLE t USING fts5(body, tokenize='porter unicode61')`); err != nil {
		b.Fatal(err)
	}
	tx, err := db.Begin()
	if err != nil {
		b.Fatal(err)
	}
	for _, text := range texts {
		if _, err := tx.Exec(`INSERT INTO t(body) VALUES (?)`, text); err != nil {
			b.Fatal(err)
		}
	}
	if err := tx.Commit(); err != nil {
		b.Fatal(err)
	}
	statement, err := db.Prepare(`SELECT rowid FROM t WHERE t MATCH ? ORDER BY rank LIMIT 10`)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = statement.Close() })
	return func(match string) {
		rows, err := statement.Query(match)
		if err != nil {
			b.Fatal(err)
		}
		for rows.Next() {
			var id int64
			if err := rows.Scan(&id); err != nil {
				b.Fatal(err)
			}
		}
		if err := rows.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

func bleveOf(b *testing.B, texts []string) bleve.Index {
	b.Helper()
	mapping := bleve.NewIndexMapping()
	mapping.DefaultAnalyzer = "standard"
	index, err := bleve.NewUsing(b.TempDir()+"/bleve", mapping, "scorch", "scorch", nil)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = index.Close() })
	for from := 0; from < len(texts); from += 1000 {
		batch := index.NewBatch()
		for i := from; i < min(from+1000, len(texts)); i++ {
			if err := batch.Index(fmt.Sprint(i), map[string]string{"body": texts[i]}); err != nil {
				b.Fatal(err)
			}
		}
		if err := index.Batch(batch); err != nil {
			b.Fatal(err)
		}
	}
	return index
}
