package main

import (
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/testkit/nodetest"
)

func dial(t *testing.T, server *nodetest.Server) *devserver.Client {
	t.Helper()
	c, err := devserver.Dial(server.URL, server.Token)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestMain(m *testing.M) { nodetest.Main(m) }

// write makes files below a new folder from pairs of path and content.
func write(t *testing.T, files ...string) string {
	t.Helper()
	root := t.TempDir()
	for i := 0; i < len(files); i += 2 {
		path := filepath.Join(root, filepath.FromSlash(files[i]))
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(files[i+1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestC5_QuestionSetsAreMeasuredThroughTheAPI(t *testing.T) {
	sets, err := readSets(write(t,
		"kitchen/corpus.jsonl", `{"_id": "x/1", "title": "Bread", "text": "Knead the dough for ten minutes."}
{"_id": "x/2", "title": "Tea", "text": "Pour boiling water over the leaves."}
{"_id": "x/3", "title": "", "text": "Whisk eggs and sugar until they are white."}
`,
		"kitchen/queries.jsonl", `{"_id": "q1", "text": "boiling water for tea leaves"}
{"_id": "q2", "text": "whisk eggs and sugar"}
{"_id": "q3", "text": "nobody graded this"}
`,
		"kitchen/qrels/test.tsv", "query-id\tcorpus-id\tscore\nq1\tx/2\t2\nq1\tx/1\t0\nq2\tx/3\t1\n",
		"kitchen/qrels/train.tsv", "query-id\tcorpus-id\tscore\nq3\tx/1\t1\n",
		"towns.json", `{"version": "1.1", "data": [{"title": "Towns", "paragraphs": [
{"context": "The harbour freezes in winter.", "qas": [{"id": "1", "question": "When does the harbour freeze?", "answers": []}]},
{"context": "A railway crosses the valley.", "qas": [{"id": "2", "question": "What crosses the valley?", "answers": []}]}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if len(sets) != 2 || sets[0].name != "kitchen" || sets[1].name != "towns" || len(sets[0].questions) != 2 {
		t.Fatalf("read %+v", sets)
	}
	server := nodetest.StartWithModel(t)
	c := dial(t, server)
	for _, s := range sets {
		if err := c.Add(t.Context(), os.Stderr, s.knowledgeBase(), s.files()); err != nil {
			t.Fatal(err)
		}
		scores, err := ask(t.Context(), c, s)
		if err != nil {
			t.Fatal(err)
		}
		for i, score := range scores {
			if math.Abs(score-1) > 1e-9 {
				t.Errorf("%s, ranking %d: nDCG@10 is %v, though each answer is the only document that says so",
					s.name, i, score)
			}
		}
		if r, err := measureDoubt(
			t.Context(),
			c,
			s,
			sets,
		); err != nil ||
			r != (doubtRates{answered: rate{0, 2}, onTopic: rate{2, 2}, offTopic: rate{2, 2}}) {
			t.Errorf("%s: doubtful %+v, %v; want exactly the unanswerable questions", s.name, r, err)
		}
	}
}

func TestC5_LookAlikeSetsCountTheEvidenceAndNotTheDocument(t *testing.T) {
	sets, err := readSets(write(t,
		"legal/corpus/acme.txt", "Notice is due in\nten days.", "legal/corpus/globex.txt", "Notice is due in a month.",
		"legal/benchmarks/notices.json", `{"tests": [
{"query": "Acme notice", "snippets": [{"file_path": "acme.txt", "answer": "in ten days"}]},
{"query": "Globex notice", "snippets": [{"file_path": "globex.txt", "answer": "in ten days"}]}]}`,
		"reports/pdfs/a.pdf", "", "reports/"+financeBenchQuestions, `
{"company": "B", "question": "1", "evidence": [{"doc_name": "a", "evidence_page_num": 0}]}
{"company": "B", "question": "2", "evidence": [{"doc_name": "a", "evidence_page_num": 1}]}
{"company": "B", "question": "3", "evidence": [{"doc_name": "missing", "evidence_page_num": 2}]}
{"company": "A", "question": "4", "evidence": [{"doc_name": "a", "evidence_page_num": 3}]}`))
	if err != nil {
		t.Fatal(err)
	}
	if err := keepHalf(
		sets[1:],
		"report",
	); err != nil || len(sets[1].questions) != 2 ||
		sets[1].questions[0].evidence[0].page != 1 {
		t.Errorf("the questions on company B: %+v, %v", sets[1].questions, err)
	}
	server := nodetest.Start(t)
	c := dial(t, server)
	if err := c.Add(t.Context(), os.Stderr, sets[0].knowledgeBase(), sets[0].files()); err != nil {
		t.Fatal(err)
	}
	if row, err := lookAlikeTable().row(t.Context(), c, sets[0]); err != nil || strings.Count(row, "(1 of 2)") != 3 {
		t.Errorf("row %q, %v", row, err)
	}
}

func TestNDCG(t *testing.T) {
	grades := map[string]float64{"a": 1, "b": 3}
	for _, c := range []struct {
		found string
		want  float64
	}{
		{"b a c", 1},
		{"a b", (1 + 3/math.Log2(3)) / (3 + 1/math.Log2(3))},
		{"c d", 0},
		{"0 1 2 3 4 5 6 7 8 9 b", 0},
		{"", 0},
	} {
		if got := ndcg(strings.Fields(c.found), grades); math.Abs(got-c.want) > 1e-12 {
			t.Errorf("%q: %v, want %v", c.found, got, c.want)
		}
	}
}

func TestFoldersWithoutASetAreRefused(t *testing.T) {
	line := `{"_id": "1", "text": "x"}`
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"nothing":        {[]string{"notes.txt", "x"}, "holds no set"},
		"not JSON":       {[]string{"a.json", "x"}, "a.json: invalid character"},
		"other JSON":     {[]string{"a.json", "{}"}, "a.json: no documents"},
		"no questions":   {[]string{"s/corpus.jsonl", line}, "queries.jsonl"},
		"no grades":      {[]string{"s/corpus.jsonl", line, "s/queries.jsonl", line}, "no documents, or no questions"},
		"grades of TREC": {[]string{"s/corpus.jsonl", line, "s/queries.jsonl", line, "s/qrels/test.tsv", "heads\n1 0 1 1\n"}, "line 2 has 4 fields"},
	} {
		if _, err := readSets(write(t, c.files...)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
