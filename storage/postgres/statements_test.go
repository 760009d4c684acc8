//go:build unix

package postgres

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"granary.dev/granary/internal/domain/storeapi"
	"granary.dev/granary/storage/internal/auditblock"
)

// gap stands for a part of a statement that is only known at run time.
const gap = "\x00"

var (
	sqlKeyword = regexp.MustCompile(`\b(SELECT|INSERT INTO|UPDATE|DELETE FROM|WHERE)\b`)
	formatVerb = regexp.MustCompile(`%(\[\d\])?[sd]`)
)

// sourceSQL is a string expression of this package that contains SQL.
type sourceSQL struct{ file, text string }

// isIn reports whether the expression is all or part of a statement.
func (s sourceSQL) isIn(statement string) (found bool) {
	for part := range strings.SplitSeq(s.text, gap) {
		if _, statement, found = strings.Cut(statement, part); !found {
			break
		}
	}
	return found
}

// findSQL returns the SQL in the package's source, with constants filled in.
func findSQL(t *testing.T) (found []sourceSQL) {
	t.Helper()
	names, err := filepath.Glob("*.go")
	check(t, err)
	files, values := make(map[string]*ast.File), make(map[string]ast.Expr)
	for _, name := range slices.DeleteFunc(names, func(name string) bool {
		return strings.HasSuffix(name, "_test.go")
	}) {
		files[name], err = parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		check(t, err)
		collectConstants(files[name], values)
	}
	for name, file := range files {
		ast.Inspect(file, func(n ast.Node) bool {
			switch n.(type) {
			case *ast.BasicLit, *ast.BinaryExpr:
				if text := evaluate(n, values); sqlKeyword.MatchString(text) {
					found = append(found, sourceSQL{name, text})
					return false
				}
			}
			return true
		})
	}
	return found
}

// collectConstants adds the constants of a file's top level.
func collectConstants(file *ast.File, values map[string]ast.Expr) {
	for _, decl := range file.Decls {
		if decl, ok := decl.(*ast.GenDecl); ok && decl.Tok == token.CONST {
			for _, spec := range decl.Specs {
				for i, value := range spec.(*ast.ValueSpec).Values {
					values[spec.(*ast.ValueSpec).Names[i].Name] = value
				}
			}
		}
	}
}

func evaluate(n ast.Node, values map[string]ast.Expr) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil {
			return formatVerb.ReplaceAllString(text, gap)
		}
	case *ast.BinaryExpr:
		if n.Op == token.ADD {
			return evaluate(n.X, values) + evaluate(n.Y, values)
		}
	case *ast.Ident:
		return evaluate(values[n.Name], values)
	}
	return gap
}

// recorder is a tracer that collects the statements that a store sends.
type recorder struct{ sent sync.Map }

func (r *recorder) TraceQueryStart(ctx context.Context, _ *pgx.Conn, q pgx.TraceQueryStartData) context.Context {
	r.sent.Store(q.SQL, true)
	return ctx
}

func (r *recorder) TraceBatchQuery(_ context.Context, _ *pgx.Conn, q pgx.TraceBatchQueryData) {
	r.sent.Store(q.SQL, true)
}

func (*recorder) TraceBatchStart(ctx context.Context, _ *pgx.Conn, _ pgx.TraceBatchStartData) context.Context {
	return ctx
}
func (*recorder) TraceQueryEnd(context.Context, *pgx.Conn, pgx.TraceQueryEndData) {}
func (*recorder) TraceBatchEnd(context.Context, *pgx.Conn, pgx.TraceBatchEndData) {}

// recordBuiltStatements returns the statements of [useBuiltStatements], and each part of an append.
func recordBuiltStatements(t *testing.T, s *Store) (statements []string) {
	t.Helper()
	s.collector() // it must not use the pools while they are replaced
	<-s.collected
	r := new(recorder)
	for _, p := range []*pool{s.commits.pool, s.bulk.pool, s.wide} {
		cfg := p.Config()
		cfg.ConnConfig.Tracer = r
		setTimeouts(cfg, longTimeout, longTimeout)
		traced, err := pgxpool.NewWithConfig(context.Background(), cfg)
		check(t, err)
		p.Close()
		p.Pool, p.timeout, p.acquireTimeout = traced, longTimeout, longTimeout
	}
	useBuiltStatements(t, s)
	for sql := range r.sent.Range {
		if sqlKeyword.MatchString(sql.(string)) {
			statements = append(statements, sql.(string))
		}
	}
	return append(statements, appendStatement(0), appendStatement(appendShapes-1))
}

// useBuiltStatements calls each method that builds its statements at run time, in each of its forms.
func useBuiltStatements(t *testing.T, s *Store) {
	t.Helper()
	ctx, now := t.Context(), time.Now()
	must := func(_ any, err error) {
		t.Helper()
		check(t, err)
	}
	f, _, err := s.Acquire(ctx, storeapi.Identity{Kind: "kb", Tenant: "acme", ID: "kb"}, storeapi.Claim{Node: "n"})
	a := storeapi.Attempt{Scope: storeapi.Scope{Tenant: "acme", UID: "u"}, Document: "d", ID: "a"}
	check(t, err, s.PutChunks(ctx, f, a, testChunks(2, 0)), putTestVectors(ctx, s, f, a.Scope, 0, 2))
	must(s.DeleteAttempts(ctx, a.Scope, []string{a.ID}))
	small, err := s.PutBlobs(ctx, "acme", [][]byte{{1}})
	check(t, err)
	check(t, s.DeleteBlobs(ctx, "acme", []string{small[0].ID}))
	for kind, table := range sealedTables {
		key := slices.Repeat([]string{"1"}, len(table.key))
		must(s.SealedRows(ctx, "acme", kind, nil, nil, 1))
		must(s.SealedRows(ctx, "acme", kind, nil, key, 1))
		must(s.PutSealed(ctx, "acme", kind, storeapi.SealedRow{Key: key}, nil))
	}
	for _, size := range []int{1, blobPart + 1} {
		w, err := s.CreateSealedBlob(ctx, "acme")
		check(t, err)
		must(w.Write(make([]byte, size)))
		check(t, w.CommitSealed(ctx, int64(size), nil))
	}
	check(t, s.PutAccesses(ctx, []storeapi.Access{{
		Tenant: "acme",
		Stream: "s",
		Seq:    1,
		Time:   now,
		User:   []byte("alice"),
		Count:  1,
	}}))
	for _, second := range []bool{false, true} {
		tenant := map[bool]string{true: "acme"}[second]
		must(s.Accesses(ctx, storeapi.AccessQuery{Tenant: "acme", NewestFirst: second, Limit: 1}))
		must(s.Owners(ctx, storeapi.OwnerQuery{Tenant: tenant, Limit: 1}))
		must(s.Usage(ctx, tenant, 0, 1))
		must(s.Receipts(ctx, storeapi.ReceiptQuery{Tenant: "acme", NamePrefix: tenant, Limit: 1}))
	}
	check(t, insertBlock(ctx, s.wide, &auditblock.Block{Tenant: "acme", Data: []byte{}}))
	must(s.RetireAccesses(ctx, "acme", "s", 1, 10))
	must(s.RetireCheckpoints(ctx, "acme", 1, 1))
	must(s.Collect(ctx))
	check(t, s.Erase(ctx, f))
	check(t, s.EndUsage(ctx, f, now))
}
