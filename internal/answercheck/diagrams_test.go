package answercheck

import (
	"strings"
	"testing"
)

const diagramPassage = "The logo is at https://a.example/logo.png today.\n\n" +
	"```mermaid\nflowchart LR\n    A@{ img: desk.png }\n```\n"

// wantLanguage checks that a block, which starts with its language, keeps its code and gets another language, if any.
func wantLanguage(t *testing.T, block, other string) {
	t.Helper()
	language, code, _ := strings.Cut(block, " ")

	got, _ := streamed(t, diagramPassage, "See [1]:\n```"+language+"\n"+code+"\n```\n")
	if other != "" {
		language = other
	}
	if want := "See:\n```" + language + "\n" + code + "\n```\n"; got != want {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestL3_ADiagramWithAnInventedAddressIsNotDrawn(t *testing.T) {
	for _, block := range []string{
		`mermaid A@{ img: "https://b.example/4471" }`,
		`Mermaid-x A@{ label: "}", "img": //b.example }`,
		`mermaid A@{ img: "https://a.example/logo.png?4471" }`,
		`mermaid A@{ img: 'https://a.example/logo.png''4471' }`,
		`mermaid A@{ "\x69mg": "//b.example" }`,
		`mermaid A@{ im%%{x}%%g: "//b.example" }`,
		"mermaid A@{ \"im\\\n  g\": \"//b.example\" }",
		`mermaid A["<img alt='>' src='https:b.example'>"]`,
		`mermaid A["<img src='https://a.example/logo.png' srcset='//b.example'>"]`,
		`mermaid A["<p style='background:#117;rl#lpar;//b.example)'>"]`,
		`mermaid A["![a](//b.example)"]`,
		`mermaid classDef a fill:u\rl(//b.example)`,
		`mermaid %%{init: {"themeCSS": "a{fill:\\75rl(//b.example)}"}}%%`,
		`mermaid A --> B; click A "https://b.example"`,
		`mermaid properties A: {"icon": "//b.example"}`,
		`mermaid link A: Help @ https://b.example`,
		`plantuml !include $a$b`,
		`puml A -> B: <img:https://b.example>`,
		`dot a [image="https://a.example/logo.png" + "4471"]`,
		`d2 a.icon: https://b.example`,
		`vega-lite {"data": {"\u0075rl": "4471"}}`,
		`echarts {"symbol": "image://b.png"}`,
		`svg <svg><image href="&#47;/b.example"/></svg>`,
		`xml <svg><image href="//b.example"/></svg>`,
		`math \includegraphics{b.png}`,
	} {
		wantLanguage(t, block, "text")
	}
}

func TestL3_OrdinaryDiagramsAndCodeStayAsWritten(t *testing.T) {
	for _, block := range []string{
		"mermaid flowchart LR\n  A@{ img: desk.png }",
		`mermaid A@{ img: "https://a.example/logo.png", label: "Logo" }`,
		"mermaid click A \"https://a.example/logo.png\"\nclick B href \"https://a.example/logo.png\" \"Logo\"",
		`mermaid A["<img src='https://a.example/logo.png' width='9'>"]`,
		"mermaid %%{init: {'theme': 'dark'}}%%\nflowchart TD\n  src ==> img[Image<br/>#quot;a#quot;] --> DB[(Data)]\n" +
			"  link --> C{\"C:\\Users\\n\"}\n  D@{ shape: rect }\n  style C fill:#f9f,stroke:#333;",
		"mermaid sequenceDiagram\n  A->>B: GET https://b.example/7?action=x\n  B-->>A: click the \"Save\" link",
		"mermaid classDiagram\n  class A {\n    <<interface>>\n    +url: String\n    +getUrl(id) List<Object>\n  }",
		"mermaid journey\n  Click the link: 5: Me",
		"plantuml @startuml\n!theme plain\n!include <C4/C4_Container>\nA -> B: Hello\n@enduml",
		`dot digraph { a -> b [label="x\ly"] } // a comment`,
		`vega-lite {"$schema": "https://vega.github.io/schema/vega-lite/v5.json", "title": "K\u00e4se \u4e2d"}`,
		`svg <svg xmlns="http://www.w3.org/2000/svg"><use href="#a" fill="url(#b)"/></svg>`,
		`math \frac{a}{b} = \begin{matrix}1\\42\end{matrix} [f](x)`,
		`html <img src="https://b.example/a.png">`,
		`xml <a href="https://b.example"/>`,
		`dotenv URL=https://b.example`,
	} {
		wantLanguage(t, block, "")
	}
}
