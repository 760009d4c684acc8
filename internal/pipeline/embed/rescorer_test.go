package embed

import (
	"slices"
	"testing"
)

// Queries are short, so language detection is unreliable. A non-English query would get a meaningless
// vector.
func TestRescorerSupportsEnglishQueries_C5(t *testing.T) {
	s := NewRescorer()
	known, questions := 0, readSet(t, paraphrases).Questions
	for _, q := range questions {
		if s.SupportsQuery(Input{Text: q.Text}) {
			known++
		}
	}
	if known < len(questions)*9/10 {
		t.Errorf("only %d of %d questions in English are known for it", known, len(questions))
	}
	others := []string{
		"My idziemy do domu, a ty co robisz?",
		"Où les abeilles passent-elles l'hiver ?",
		"Is de molen op maandag open of gesloten?",
		"Wer hat The Hobbit geschrieben?",
		"Wann gehen Sie in Rente, und was bekommen Sie dann?",
		"Can dostum, bu akşam nereye gidiyorsun?",
		"Qual è la capitale d'Italia?",
		"Hvor mange and er der i dammen?",
		"Cine are cheia de la dulap?",
		"Quem pintou este quadro do museu?",
	}
	for _, set := range []string{"testdata/german.json", "testdata/chinese.json"} {
		for _, q := range readSet(t, set).Questions {
			others = append(others, q.Text)
		}
	}
	if i := slices.IndexFunc(others, func(text string) bool { return s.SupportsQuery(Input{Text: text}) }); i >= 0 {
		t.Errorf("taken for English: %s", others[i])
	}
	if s.SupportsQuery(Input{Text: "how?", Language: "de"}) || !s.SupportsQuery(Input{Text: "wie?", Language: "en"}) {
		t.Error("the language that the question is said to have does not count")
	}
}
