package textdoc

import (
	"strings"
	"testing"

	"granary.dev/granary/internal/pipeline/parse/parsetest"
)

const (
	sampleOrg = "#+TITLE: Mill\n#+OPTIONS: toc:nil\n* Stones\n*bold* text\n** Care\n- dress\n  them\n#+BEGIN_SRC sh\n  # turn\n#+END_SRC\n: out\n" +
		"| Grain | Tons |\n|---+---|\n| rye | 9 |\n"
	sampleRST = "====\nMill\n====\n\n.. _s:\n\n``Stones``\n======\n\nRun::\n\n  turn\n\n  Not\n  ---\n\nCare\n----\n\n- dress\n  them\n\n" +
		".. code-block:: sh\n   :linenos:\n\n   oil\n\nWheel\n=====\nEnd\n"
	sampleAsciiDoc = "= Mill\n:toc:\n\n[[s]]\n== Stones\n\n.How\n[source,sh]\n----\n== turn\n----\n\nCare\n~~~~\n\n* dress\n** them\n\n____\nSlowly.\n____\n"
	sampleTeX      = "\\documentclass{article}\n\\usepackage{url}\n\\title{Mill}\n\\begin{document}\n\\maketitle\n\\section*[S]{Stones and\n\\emph{wheels}}\\label{s}\n" +
		"M{\\\"u}ller's caf\\'e takes 5\\% % or so\n% old\nof $\\alpha$.\n\\subsection{Care}\n\\begin{itemize}\n\\item dress\n\\end{itemize}\n" +
		"\\begin{verbatim}\n\\section{no} % kept\n\\end{verbatim}\n\\end{document}\n"
)

func TestMarkupGivesHeadingsCodeAndTitle_K4(t *testing.T) {
	for _, c := range [][3]string{
		{"a.org", sampleOrg, "p Mill\nh1 Stones\np *bold* text\nh2 Care\nli dress⏎them\ncode   # turn\ncode out\ntable Grain: rye; Tons: 9"},
		{"a.rst", sampleRST, "h1 Mill\nh2 Stones\np Run::\ncode   turn⏎⏎  Not⏎  ---\nh3 Care\nli dress⏎them\ncode    oil\nh2 Wheel\np End"},
		{"a.adoc", sampleAsciiDoc, "h1 Mill\nh2 Stones\np How\ncode == turn\nh3 Care\nli dress\nli them\nquote Slowly."},
		{"a.tex", sampleTeX, "p Mill\nh1 Stones and wheels\np Müller's café takes 5%⏎of $\\alpha$.\nh2 Care\nli dress\ncode \\section{no} % kept"},
	} {
		for _, end := range []string{"\n", "\r\n", "\r"} {
			p := parsetest.MustParse(t, c[0], "", []byte(strings.ReplaceAll(c[1], "\n", end)))
			if parsetest.WantOutline(t, p, c[2]); p.Title != "Mill" {
				t.Errorf("%s: title %q", c[0], p.Title)
			}
		}
	}
}

func TestMarkupTablesNameTheirColumns_K4(t *testing.T) {
	for name, src := range map[string]string{
		"a.adoc": "|===\n|Grain |Tons\n\n|rye & oats\n|9\n\n|spelt |3\n|===\n",
		"a.tex":  "\\begin{tabular}{lr}\\hline\n\\textbf{Grain} & Tons \\\\ \\hline\nrye \\& oats & 9 \\\\\n\\multicolumn{1}{c}{spelt} & 3\n\\end{tabular}",
	} {
		parsetest.WantOutline(t, parsetest.MustParse(t, name, "", []byte(src)),
			"table Grain: rye & oats; Tons: 9⏎Grain: spelt; Tons: 3")
	}
}

func FuzzOrg(f *testing.F)      { fuzzTextFormat(f, "a.org", sampleOrg) }
func FuzzRST(f *testing.F)      { fuzzTextFormat(f, "a.rst", sampleRST) }
func FuzzAsciiDoc(f *testing.F) { fuzzTextFormat(f, "a.adoc", sampleAsciiDoc) }
func FuzzTeX(f *testing.F)      { fuzzTextFormat(f, "a.tex", sampleTeX) }
