package langid

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/abadojack/whatlanggo"
)

const german = "Seit dem Update lässt sich die Rechnung Nr. 4711 nicht mehr öffnen. Können Sie bitte prüfen, ob unser Konto gesperrt wurde? "

var samples = []string{
	german, "", " 12 € ", "q", "İSTANBUL'DA \xff e\u0301", "ab вг",
	"Depuis la mise à jour, l'imprimante du deuxième étage n'accepte plus nos badges.",
	"The printer on the second floor has refused our badges since the update!",
	"После обновления принтер HP на втором этаже не принимает наши пропуска.",
	"更新之后，二楼的打印机不再接受我们的 badge。", "منذ التحديث لا تقبل الطابعة بطاقاتنا",
}

func FuzzDetectAgreesWithTheLibrary_K4(f *testing.F) {
	random := rand.New(rand.NewPCG(1, 1))
	for _, text := range samples {
		f.Add(text)
		f.Add(text + samples[random.IntN(len(samples))])
	}
	scripts := []profiles{loadProfiles("latin"), loadProfiles("cyrillic")}
	for language := range whatlanggo.Lang(len(whatlanggo.Langs)) {
		for _, p := range scripts {
			var text strings.Builder
			for i := range 2 * len(p[language]) {
				if text.WriteString(p[language][random.IntN(len(p[language]))]); i == 8 || i == 500 {
					f.Add(text.String())
				}
			}
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, want := Detect(text), whatlanggo.Detect(text)
		if want.Confidence == 0 && want.Lang >= 0 && got.Lang >= 0 { // the library breaks a tie at random
			got.Lang = want.Lang
		}
		if got != want || Code(got.Lang) != want.Lang.Iso6391() {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	})
}

func BenchmarkDetect(b *testing.B) {
	text := german + strings.Join(samples[6:8], " ")
	for name, detect := range map[string]func(string) whatlanggo.Info{"inverted": Detect, "library": whatlanggo.Detect} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				detect(text)
			}
		})
	}
}
