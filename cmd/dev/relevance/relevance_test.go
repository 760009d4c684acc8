package main

import (
	"archive/zip"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"granary.dev/granary/cmd/dev/internal/devserver"
	"granary.dev/granary/cmd/testkit/nodetest"
	granaryv1 "granary.dev/granary/proto/gen/granary/v1"
)

func TestMain(m *testing.M) { nodetest.Main(m) }

var everything = selection{maxQuestions: 100}

// load returns a client of a server that has the documents of the sets.
func load(t *testing.T, server *nodetest.Server, sets []*set) *devserver.Client {
	t.Helper()
	c, err := devserver.Dial(server.URL, server.Token)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)

	for _, s := range sets {
		if err := c.Add(t.Context(), io.Discard, s.knowledgeBase(), s.files()); err != nil {
			t.Fatal(err)
		}
	}
	return c
}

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

func read(t *testing.T, selected selection, files ...string) []*set {
	t.Helper()
	sets, err := readSets(write(t, files...), selected, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	return sets
}

func TestK8_FigureTallyCountsOnlyFiguresOnTheEvidencePage(t *testing.T) {
	q := question{evidence: []evidence{{page: 2}, {page: 5}}}
	figure := &granaryv1.Figure{Id: "f"}

	var tally figureTally
	tally.add(q, []*granaryv1.Hit{{Page: 1, Figure: figure}, {Page: 2}})
	tally.add(q, []*granaryv1.Hit{{Page: 2, Figure: figure}, {Page: 5, Figure: figure}})
	tally.add(q, []*granaryv1.Hit{{Page: 3}})

	if want := (figureTally{questions: 3, pageFound: 2, figureOnIt: 1, figureHits: 3}); tally != want {
		t.Errorf("the tally is %+v, want %+v", tally, want)
	}
}

func TestN7_SetsAreMeasuredThroughTheAPIBesideBM25(t *testing.T) {
	sets := read(t, everything,
		"kitchen/corpus.jsonl", `{"_id": "x/1", "title": "Bread", "text": "Knead the dough for ten minutes."}
{"_id": "x/2", "title": "Tea", "text": "Pour boiling water over the leaves."}
{"_id": "x/3", "title": "", "text": "Whisk eggs and sugar until they are white."}
`,
		"kitchen/queries.jsonl", `{"_id": "q1", "text": "boiling water for tea leaves"}
{"_id": "q2", "text": "whisking egg"}
{"_id": "q3", "text": "nobody graded this"}
`,
		"kitchen/qrels/test.tsv", "query-id\tcorpus-id\tscore\nq1\tx/2\t2\nq1\tx/1\t0\nq2\tx/3\t1\n",
		"kitchen/qrels/train.tsv", "query-id\tcorpus-id\tscore\nq3\tx/1\t1\n",
		"Two Towns.json", `{"version": "1.1", "data": [{"title": "Towns", "paragraphs": [
{"context": "The harbour freezes in winter.", "qas": [{"question": "When does the harbour freeze?"}]},
{"context": "A railway crosses the valley.", "qas": [{"question": "What crosses the valley?"}]}]}]}`)
	c := load(t, nodetest.StartWithModel(t), sets)

	var out strings.Builder
	if err := measureRanking(t.Context(), &out, c, sets); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"| nDCG@10 | half | questions | BM25 | keyword | semantic | BM25 + vectors | default |",
		"| Two Towns |  | 2 | 1.000 | 1.000 | 1.000 | 1.000 | 1.000 |",
		"| kitchen |  | 2 | 1.000 | 1.000 | 1.000 | 1.000 | 1.000 |", // "whisking egg" needs stemming
		"| mean |  |  | 1.000 | 1.000 | 1.000 | 1.000 | 1.000 |",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}

	got, err := countLowConfidence(t.Context(), c, sets[0], sets)
	want := lowConfidenceRates{answered: rate{0, 2}, onTopic: rate{2, 2}, offTopic: rate{2, 2}}
	if err != nil || got != want {
		t.Errorf("low confidence %+v, %v; want exactly the unanswerable questions", got, err)
	}
}

func TestN7_PassageSetsCountTheEvidenceAndNotTheDocument(t *testing.T) {
	sets := read(t, selection{half: reportingHalf, maxQuestions: 2},
		"LegalBench-RAG/corpus/acme.txt", "Notice is due in\nten days.",
		"LegalBench-RAG/corpus/globex.txt", "Notice is due in a month.",
		"LegalBench-RAG/benchmarks/contractnli.json", `{"tests": [
{"query": "Acme notice", "snippets": [{"file_path": "acme.txt", "answer": "in ten days"}]},
{"query": "Initech notice", "snippets": [{"file_path": "missing.txt", "answer": "in ten days"}]},
{"query": "Globex notice", "snippets": [{"file_path": "globex.txt", "answer": "in ten days"}]}]}`)
	c := load(t, nodetest.Start(t), sets)

	var out strings.Builder
	err := measureBoost(t.Context(), &out, c, sets)
	if want := "| contractnli | report | 2 | 0.500 | 0.500 | 0.500 |"; err != nil ||
		!strings.Contains(out.String(), want) {
		t.Errorf("error %v, and the output lacks %q:\n%s", err, want, &out)
	}
}

func TestN7_EachSetOfTheSuiteIsReadFromItsPublishedLayout(t *testing.T) {
	const (
		squad = `{"data": [{"paragraphs": [{"context": "wrong", "qas": []}, {"context": "right", "qas": [{"question": "q"}]}]}]}`
		legal = `{"tests": [{"query": "q", "snippets": [{"file_path": "right.txt", "answer": "text"}]}]}`
		rules = `[{"Question": "q", "Passages": [{"DocumentID": 1, "Passage": "right"}]}]`
		pairs = "question_1,question_2,similar\nright,q,1\nwrong,q,0\nunknown,q,1\n"
		talk  = `{"meeting_transcripts": [{"speaker": "A", "content": "wrong"}, {"speaker": "B", "content": "right"}],
			"specific_query_list": [{"query": "q", "relevant_text_span": [["1", "1"]]}]}`
		guide = `{"section_0": {"title": "A", "text": ["wrong"]}, "section_1": {"title": "B", "text": ["right"]}}`
		asked = `"Section Hierarchy": "A>B",
			"Link": "",
			"Question": "q",`
	)

	var archive strings.Builder
	w := zip.NewWriter(&archive)
	if err := errors.Join(w.AddFS(fstest.MapFS{"Normal/1.json": {Data: []byte(asked)}}), w.Close()); err != nil {
		t.Fatal(err)
	}

	sets := read(
		t,
		everything,
		"aws-documentation/QA_true.csv",
		"\ufeffQuestion,Document_True\nq, guide/right.md\nq,guide/missing.md\n",
		"aws-documentation/documents/guide/doc_source/right.md",
		"text",
		"aws-documentation/documents/guide/doc_source/other.md",
		"text",
		"CoCLR/data/search/cosqa-retrieval-test-500.json",
		`[{"doc": "q", "code": "def right(): pass"}]`,
		"COVID-QA/data/faqs/faq_covidbert.csv",
		"question,answer,lang\nwrong,a,en\nright,a,en\n",
		"COVID-QA/data/faqs/faq_200327.tsv",
		"question\tanswer\tlang\nunknown\ta\ten\nright\ta\tde\n",
		"COVID-QA/data/eval_question_similarity_en.csv",
		pairs,
		"COVID-QA/data/eval_question_similarity_de.csv",
		pairs,
		"ditto/data/er_magellan/Textual/Abt-Buy/test.txt",
		"COL name VAL q COL price VAL 1\tCOL name VAL wrong\t0\nCOL name VAL q \tCOL name VAL right COL price VAL\t1\n",
		"EMNLP-2021-Findings/data/s10_manual_corpus.json",
		guide,
		"EMNLP-2021-Findings/data/s10_50_questions.csv",
		"question,section_path\nq,A>B\nother,A>Missing\n",
		"EMNLP-2021-Findings/data/smart_tv_remote_manual_corpus.json",
		guide,
		"EMNLP-2021-Findings/data/smart_remote_QA.zip",
		archive.String(),
		"financebench/"+financeBenchQuestions,
		`{"question": "q", "evidence": [{"doc_name": "right", "evidence_page_num": 2, "evidence_text_full_page": "a"}]}`,
		"financebench/pdfs/right.pdf",
		"",
		"JaQuAD/data/dev/jaquad_dev_0000.json",
		squad,
		"LegalBench-RAG/benchmarks/contractnli.json",
		legal,
		"LegalBench-RAG/benchmarks/privacy_qa.json",
		legal,
		"LegalBench-RAG/corpus/right.txt",
		"text",
		"MMLongBench-Doc/data/samples.json",
		`[
			{"doc_id": "right.pdf", "question": "q", "evidence_pages": "[3]", "evidence_sources": "['Table']"},
			{"doc_id": "right.pdf", "question": "q", "evidence_pages": "[4]", "evidence_sources": "['Figure']"}]`,
		"MMLongBench-Doc/data/documents/right.pdf",
		"",
		"ObliQADataset/scripts/DocumentMap.rtf",
		`1: [\ "Rules"`,
		"ObliQADataset/StructuredRegulatoryDocuments/1.json",
		`[{"DocumentID": 1, "Passage": ""}, {"DocumentID": 1, "Passage": "right"}]`,
		"ObliQADataset/ObliQA_dev.json",
		rules,
		"ObliQADataset/ObliQA_test.json",
		rules,
		"QMSum/data/Committee/jsonl/test.jsonl",
		talk,
		"QMSum/data/Committee/jsonl/val.jsonl",
		"",
		"QMSum/data/Product/jsonl/test.jsonl",
		talk,
		"xquad/xquad.ru.json",
		squad,
		"xquad/xquad.zh.json",
		squad,
	)
	if len(sets) != len(suite) {
		t.Fatalf("read %d sets, want %d", len(sets), len(suite))
	}

	for _, s := range sets {
		if len(s.questions) != 1 || s.questions[0].text != "q" {
			t.Errorf("%s has the questions %+v", s.name, s.questions)
			continue
		}
		e := s.questions[0].evidence[0]
		d := s.documents[slices.IndexFunc(s.documents, func(d document) bool { return d.id == e.document })]

		isRight := strings.Contains(filepath.Base(d.file)+d.content(), "right") && !strings.Contains(e.passage, "wrong")
		if !isRight || filepath.Ext(d.file) == ".pdf" && e.page != 3 {
			t.Errorf("%s has the evidence %+v in %+v", s.name, e, d)
		}
	}
}

func TestResultsAreJudgedByTheirFirstTenDocuments(t *testing.T) {
	const letters = "abcdefghijklm"
	s := &set{questions: []question{{evidence: []evidence{{document: "a"}, {document: "b", grade: 3}}}}}
	for _, id := range letters {
		s.addDocument(document{id: string(id)})
	}

	for found, want := range map[string]verdict{
		"bac":         {1, 1, 1},
		"bbba":        {1, 1, 1},
		"ab":          {(1 + 3/math.Log2(3)) / (3 + 1/math.Log2(3)), 1, 1},
		"cd":          {},
		"cdefghijklb": {},
		"":            {},
	} {
		var hits []*granaryv1.Hit
		for _, id := range found {
			hits = append(hits, &granaryv1.Hit{Document: s.documentName(strings.IndexRune(letters, id))})
		}
		if got := s.judge(s.questions[0], hits); math.Abs(got.ndcg-want.ndcg) > 1e-12 || got.found != want.found {
			t.Errorf("%q: %+v, want %+v", found, got, want)
		}
	}
}

func TestTheBaselinePrefersRareWordsAndShortChunks(t *testing.T) {
	var chunks []*granaryv1.Hit
	for _, text := range []string{"wheat in a long sentence", "Wheat, too", "rye and more", "wheat and oats", "小麦の倉庫"} {
		chunks = append(chunks, &granaryv1.Hit{Text: text})
	}
	english, err := newAnalyzer("", "en")
	if err != nil {
		t.Fatal(err)
	}
	index := newBM25(chunks, english)

	if got := index.search("WHEAT rye"); len(got) != 4 ||
		!slices.Equal(got[:2], []*granaryv1.Hit{chunks[2], chunks[1]}) {
		t.Errorf("found %v", got)
	}
	if got := index.search("倉庫はどこ"); !slices.Equal(got, chunks[4:]) {
		t.Errorf("found %v", got)
	}
}

func TestFoldersWithoutASetAreRejected(t *testing.T) {
	line := `{"_id": "1", "text": "x"}`
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"nothing":      {[]string{"notes.txt", "x"}, "holds no set"},
		"not JSON":     {[]string{"a.json", "x"}, "a.json: invalid character"},
		"other JSON":   {[]string{"a.json", "{}"}, "a.json: no documents"},
		"no questions": {[]string{"s/corpus.jsonl", line}, "queries.jsonl"},
		"no grades":    {[]string{"s/corpus.jsonl", line, "s/queries.jsonl", line}, "no documents, or no questions"},
		"grades of TREC": {
			[]string{"s/corpus.jsonl", line, "s/queries.jsonl", line, "s/qrels/test.tsv", "heads\n1 0 1 1\n"},
			"line 2 has 4 fields",
		},
		"an incomplete checkout": {[]string{"xquad/README.md", ""}, "xquad.ru.json"},
	} {
		_, err := readSets(write(t, c.files...), everything, io.Discard)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

func TestAMissingSetIsListedWithItsSource(t *testing.T) {
	var notes strings.Builder
	_, _ = readSets(t.TempDir(), selection{names: regexp.MustCompile("^jaquad$"), maxQuestions: 1}, &notes)

	if got := notes.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, jaQuADSource.url) {
		t.Errorf("notes %q", got)
	}
}

func TestN7_TheBaselineHasTheStemmerAndStopWordsOfItsLanguage(t *testing.T) {
	root := write(t, "snowball-website/algorithms/german/stop.txt", "die | Häuser\nund\n")

	for language, c := range map[string]struct{ text, want string }{
		"en": {"The farmer’s horses are running", "farmer hors run"},
		"de": {"Die Häuser und Gärten", "haus gart"},
	} {
		a, err := newAnalyzer(root, language)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(a.analyze(c.text), " "); got != c.want {
			t.Errorf("%q became %q, want %q", c.text, got, c.want)
		}
	}

	if _, err := newAnalyzer(root, "ru"); err == nil {
		t.Error("the baseline runs without its stop words")
	}
}

func TestN7_FusionPrefersAHitOfBothLists(t *testing.T) {
	fused := fuseRanks([]*granaryv1.Hit{{Chunk: 1}, {Chunk: 2}}, []*granaryv1.Hit{{Chunk: 3}, {Chunk: 2}})
	if len(fused) != 3 || fused[0].GetChunk() != 2 {
		t.Errorf("fused %v", fused)
	}
}

func TestK3_CatalogsAreTypedKeyByKey(t *testing.T) {
	root := write(t, "goodbooks-10k/books.csv", "title,authors\nGarden,Ann\nGarlic,Bob\nNames,Gary\n")
	list, err := readCatalogs(root, everything, io.Discard)
	if err != nil || len(list) != 1 {
		t.Fatalf("read %d catalogs: %v", len(list), err)
	}
	if prefix, n := list[0].uniquePrefix(0), list[0].countByScan("gar"); prefix != "gard" || n != 3 {
		t.Errorf("the unique prefix is %q, and the scan counts %d", prefix, n)
	}

	var out strings.Builder
	err = measureTyping(t.Context(), &out, load(t, nodetest.Start(t), nil), list, 10)
	want := "100 % (3 of 3) | 100 % (2 of 2) | 0 % (0 of 17) | 100 % (17 of 17) |"
	if err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("error %v, and the output lacks %q:\n%s", err, want, &out)
	}
}
