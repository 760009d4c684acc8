package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"path/filepath"
	"regexp"
	"slices"

	"granary.dev/granary/cmd/dev/internal/sampling"
)

// The halves of the suite. Parameters are chosen on the first, so that the second shows how they do on
// corpora that they were not made for.
const (
	tuningHalf    = "tune"
	reportingHalf = "report"
)

// source is a published data set.
type source struct {
	folder string // below the folder of the sets
	url    string
}

var (
	awsSource          = source{"aws-documentation", "https://github.com/siagholami/aws-documentation"}
	coSQASource        = source{"CoCLR", "https://github.com/Jun-jie-Huang/CoCLR"}
	covidSource        = source{"COVID-QA", "https://github.com/deepset-ai/COVID-QA"}
	dittoSource        = source{"ditto", "https://github.com/megagonlabs/ditto"}
	eManualsSource     = source{"EMNLP-2021-Findings", "https://github.com/abhi1nandy2/EMNLP-2021-Findings"}
	financeBenchSource = source{"financebench", "https://github.com/patronus-ai/financebench"}
	jaQuADSource       = source{"JaQuAD", "https://github.com/SkelterLabsInc/JaQuAD"}
	legalBenchSource   = source{"LegalBench-RAG", "https://github.com/zeroentropy-ai/legalbenchrag"}
	mmLongBenchSource  = source{"MMLongBench-Doc", "https://github.com/mayubo2333/MMLongBench-Doc"}
	obliQASource       = source{"ObliQADataset", "https://github.com/RegNLP/ObliQADataset"}
	qmSumSource        = source{"QMSum", "https://github.com/Yale-LILY/QMSum"}
	xQuADSource        = source{"xquad", "https://github.com/google-deepmind/xquad"}
)

// suiteSet is a set of the suite, with the converter from the layout in which its source is published.
type suiteSet struct {
	name   string
	half   string
	source source
	read   reader
}

// reader reads a set from the folder of its source.
type reader func(folder string) (*set, error)

// suite lists the sets that a change of the ranking is judged on. Do not move a set to the other half.
var suite = []suiteSet{
	{"abt-buy", tuningHalf, dittoSource, readAbtBuy},
	{"aws-docs", tuningHalf, awsSource, readAWS},
	{"aws-large", tuningHalf, awsSource, readLargeAWS},
	{"covid-faq-de", tuningHalf, covidSource, covidFAQ("de", "faq_200327.tsv")},
	{"financebench", tuningHalf, financeBenchSource, readFinanceBench},
	{"manual-tv", tuningHalf, eManualsSource, readTelevisionManual},
	{"mmlongbench", tuningHalf, mmLongBenchSource, readMMLongBench},
	{"obliqa", tuningHalf, obliQASource, obliQA("dev", math.MaxInt)},
	{"obliqa-short", tuningHalf, obliQASource, obliQA("test", 150)},
	{"privacy-qa", tuningHalf, legalBenchSource, legalBench("privacy_qa")},
	{"qmsum-committee", tuningHalf, qmSumSource, qmSum("Committee", "test", "val")},
	{"xquad-ru", tuningHalf, xQuADSource, xQuAD("ru")},

	{"contractnli", reportingHalf, legalBenchSource, legalBench("contractnli")},
	{"cosqa", reportingHalf, coSQASource, readCoSQA},
	{"covid-faq-en", reportingHalf, covidSource, covidFAQ("en", "faq_covidbert.csv")},
	{"financebench-pages", reportingHalf, financeBenchSource, readFinanceBenchPages},
	{"jaquad", reportingHalf, jaQuADSource, readJaQuAD},
	{"manual-phone", reportingHalf, eManualsSource, readPhoneManual},
	{"qmsum-product", reportingHalf, qmSumSource, qmSum("Product", "test")},
	{"xquad-zh", reportingHalf, xQuADSource, xQuAD("zh")},
}

// selection says which sets and questions to use.
type selection struct {
	half         string         // "": both, and the sets that are not of the suite
	names        *regexp.Regexp // nil: all
	maxQuestions int
	figures      bool // the sets of figureSuite, instead of all others
	otherJSON    bool // the folder may have JSON files that are no sets
}

func (s selection) validate() error {
	if s.half != "" && s.half != tuningHalf && s.half != reportingHalf {
		return fmt.Errorf("-half must be %s or %s, not %q", tuningHalf, reportingHalf, s.half)
	}
	if s.maxQuestions < 1 {
		return fmt.Errorf("-questions must be at least 1, not %d", s.maxQuestions)
	}
	return nil
}

func (s selection) includes(name, half string) bool {
	isOwnSet := half == ""
	if s.figures && isOwnSet {
		return false
	}

	inHalf := s.half == "" || s.half == half
	return inHalf && (s.names == nil || s.names.MatchString(name))
}

// readSets reads the selected sets below a folder: those of the suite, and then the user's own. It lists the
// missing sets of the suite on notes.
func readSets(root string, selected selection, notes io.Writer) ([]*set, error) {
	if err := selected.validate(); err != nil {
		return nil, err
	}

	sets, err := readSuite(root, selected, notes)
	if err != nil {
		return nil, err
	}
	own, err := readOwnSets(root, selected.otherJSON)
	if err != nil {
		return nil, err
	}
	sets = append(sets, slices.DeleteFunc(own, func(s *set) bool { return !selected.includes(s.name, "") })...)
	if len(sets) == 0 {
		return nil, fmt.Errorf("%s %w", root, errNoSets)
	}

	for _, s := range sets {
		s.root = root
		s.questions = sampling.Spread(s.questions, selected.maxQuestions)
	}
	return sets, nil
}

func readSuite(root string, selected selection, notes io.Writer) (sets []*set, err error) {
	entries := suite
	if selected.figures {
		entries = figureSuite
	}

	for _, entry := range entries {
		if !selected.includes(entry.name, entry.half) {
			continue
		}
		folder := filepath.Join(root, entry.source.folder)
		if !exists(folder) {
			_, _ = fmt.Fprintf(notes, "%s is skipped: get %s into %s\n", entry.name, entry.source.url, folder)
			continue
		}

		s, err := entry.read(folder)
		if err == nil && s.isEmpty() {
			err = errEmptySet
		}
		if err != nil {
			return nil, fmt.Errorf("%s in %s: %w", entry.name, folder, err)
		}
		s.name, s.half = entry.name, entry.half
		sets = append(sets, s)
	}
	return sets, nil
}

var errNoSets = errors.New("holds no set that the flags select; see docs/relevance.md")

var errEmptySet = errors.New("no documents, or no questions that they answer")

func isSuiteFolder(name string) bool {
	return name == stopWordSource.folder ||
		slices.ContainsFunc(suite, func(s suiteSet) bool { return s.source.folder == name })
}
