package figures

import (
	"maps"
	"strings"
	"sync"
)

// languages is a set of languages. The words of one number must share one.
type languages uint8

const (
	english languages = 1 << iota
	german
	french
	spanish
	italian
	portuguese
	dutch
)

// numberWord is a word that is a number, or a part of one.
type numberWord struct {
	value     float64
	languages languages
}

// vocabulary lists the number words of a language. Commas separate the forms of one number.
type vocabulary struct {
	language languages
	small    string // from 0 to 19
	tens     string // from 20
	hundreds string // from 100
	thousand string
	// compound returns the single words for tens and ones, in a language that has them.
	compound func(tens, ones string) []string
}

var vocabularies = []vocabulary{
	{
		language: english,
		small: "zero,nil one two three four five six seven eight nine ten eleven twelve,dozen thirteen fourteen " +
			"fifteen sixteen seventeen eighteen nineteen",
		tens:     "twenty thirty forty fifty sixty seventy eighty ninety",
		hundreds: "hundred",
		thousand: "thousand",
	},
	{
		language: german,
		small: "null ein,eins,eine,einen,einem,einer,eines zwei drei vier fünf sechs sieben acht neun zehn elf zwölf " +
			"dreizehn vierzehn fünfzehn sechzehn siebzehn achtzehn neunzehn",
		tens:     "zwanzig dreißig,dreissig vierzig fünfzig sechzig siebzig achtzig neunzig",
		hundreds: "hundert",
		thousand: "tausend",
		compound: func(tens, ones string) []string { return []string{ones + "und" + tens} },
	},
	{
		language: french,
		small:    "zéro un,une deux trois quatre cinq six sept huit neuf dix onze douze treize quatorze quinze seize",
		tens:     "vingt,vingts trente quarante cinquante soixante septante huitante nonante", //nolint:misspell // French
		hundreds: "cent,cents",
		thousand: "mille",
	},
	{
		language: spanish,
		small: "cero uno,un,una dos tres cuatro cinco seis siete ocho nueve diez once doce trece catorce quince " +
			"dieciséis diecisiete dieciocho diecinueve",
		tens:     "veinte treinta cuarenta cincuenta sesenta setenta ochenta noventa",
		hundreds: "cien,ciento doscientos trescientos cuatrocientos quinientos seiscientos setecientos ochocientos novecientos",
		thousand: "mil",
		compound: func(tens, ones string) []string {
			if tens != "veinte" {
				return nil
			}
			accented := map[string]string{"un": "ún", "dos": "dós", "tres": "trés", "seis": "séis"}
			if accented[ones] != "" {
				ones = accented[ones]
			}
			return []string{"veinti" + ones}
		},
	},
	{
		language: italian,
		small: "zero uno,un,una due tre,tré quattro cinque sei sette otto nove dieci undici dodici tredici quattordici " +
			"quindici sedici diciassette diciotto diciannove",
		tens:     "venti trenta quaranta cinquanta sessanta settanta ottanta novanta",
		hundreds: "cento",
		thousand: "mille,mila",
		compound: func(tens, ones string) []string {
			if strings.HasPrefix(ones, "u") || strings.HasPrefix(ones, "o") { // ventuno, ventotto
				tens = tens[:len(tens)-1]
			}
			return []string{tens + ones}
		},
	},
	{
		language: portuguese,
		small: "zero um,uma dois,duas três quatro cinco seis sete oito nove dez onze doze treze catorze,quatorze quinze " +
			"dezesseis,dezasseis dezessete,dezassete dezoito dezenove,dezanove",
		tens:     "vinte trinta quarenta cinquenta sessenta setenta oitenta noventa",
		hundreds: "cem,cento duzentos trezentos quatrocentos quinhentos seiscentos setecentos oitocentos novecentos",
		thousand: "mil",
	},
	{
		language: dutch,
		small: "nul een,één twee drie vier vijf zes zeven acht negen tien elf twaalf dertien veertien vijftien " +
			"zestien zeventien achttien negentien",
		tens:     "twintig dertig veertig vijftig zestig zeventig tachtig negentig",
		hundreds: "honderd",
		thousand: "duizend",
		compound: func(tens, ones string) []string { return []string{ones + "en" + tens, ones + "ën" + tens} },
	},
}

// ambiguousWords are also articles, or other words of some language. They count as a number only with a unit,
// or as a part of a longer number.
var ambiguousWords = byWord(map[string]bool{
	"ein eine einen einem einer eines un une uno una um uma een":         true,
	"null due sei dos once seize sept neuf dez doze otto cent cents mil": true,
	"一 十": true,
})

// vagueWords are ordinals and the like. In a source they support a number, but they never are a wrong one.
var vagueWords = byWord(map[string]float64{
	"half":         0.5,
	"first once":   1,
	"second twice": 2,
})

// ordinals can end an English number, as in "twenty-third".
var ordinals = map[string]float64{"first": 1, "second": 2, "third": 3, "fourth": 4, "fifth": 5}

// numberWords has the words of all vocabularies. Where two languages share a word, they agree on its value.
var numberWords = sync.OnceValue(func() map[string]numberWord {
	words := make(map[string]numberWord)
	for _, v := range vocabularies {
		for word, value := range v.words() {
			words[word] = numberWord{value, words[word].languages | v.language}
		}
	}
	for word, value := range ordinals {
		words[word] = numberWord{value, english}
	}
	return words
})

func (v vocabulary) words() map[string]float64 {
	small, tens := series(v.small, 0, 1), series(v.tens, 20, 10)
	words := series(v.thousand, 1000, 0)
	maps.Copy(words, small)
	maps.Copy(words, tens)
	for word, value := range series(v.hundreds, 100, 100) {
		words[word] = value
		if stem, ok := strings.CutSuffix(word, "os"); ok { // doscientas
			words[stem+"as"] = value
		}
	}
	if v.compound == nil {
		return words
	}

	for tensWord, tensValue := range tens {
		for onesWord, ones := range small {
			if ones < 1 || ones > 9 {
				continue
			}
			for _, word := range v.compound(tensWord, onesWord) {
				words[word] = tensValue + ones
			}
		}
	}
	return words
}

// series gives the words of a list the values first, first+step and so on.
func series(list string, first, step float64) map[string]float64 {
	words := make(map[string]float64)
	for i, forms := range strings.Fields(list) {
		for word := range strings.SplitSeq(forms, ",") {
			words[word] = first + float64(i)*step
		}
	}
	return words
}
