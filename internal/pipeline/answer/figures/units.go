package figures

import "strings"

// unit converts to the base unit of a dimension. Each currency is a dimension. The zero value means that none was stated.
type unit struct {
	dimension string
	factor    float64
}

// Dimensions with rules of their own.
const (
	percent  = "percent"
	clock    = "clock" // hours since midnight
	duration = "duration"
)

const (
	day  = 86400
	year = 365 * day
)

var units = byWord(map[string]unit{
	"% percent percentage pct pp prozent":          {percent, 1},
	"bps bp basis":                                 {percent, 0.01},
	"$ usd dollar dollars":                         {"dollar", 1},
	"€ eur euro euros":                             {"euro", 1},
	"£ gbp":                                        {"pound", 1},
	"¥ jpy yen yuan rmb":                           {"yen", 1},
	"chf francs":                                   {"franc", 1},
	"ms milliseconds":                              {duration, 0.001},
	"s sec second seconds sekunden":                {duration, 1},
	"min minute minutes minuten":                   {duration, 60},
	"h hrs hour hours stunde stunden heures horas": {duration, 3600},
	"day days tag tage tagen jours días":           {duration, day},
	"week weeks woche wochen semaines semanas":     {duration, 7 * day},
	"month months monat monate monaten mois meses": {duration, year / 12},
	"year years jahr jahre jahren ans años":        {duration, year},
	"mm millimeters millimetres":                   {"length", 0.001},
	"cm centimeters centimetres":                   {"length", 0.01},
	"m meter meters metre metres":                  {"length", 1},
	"km kilometer kilometers kilometre kilometres": {"length", 1000},
	"mile miles":                                   {"length", 1609.344},
	"ft foot feet":                                 {"length", 0.3048},
	"inch inches":                                  {"length", 0.0254},
	"mg milligrams":                                {"mass", 0.001},
	"g gram grams":                                 {"mass", 1},
	"kg kilogram kilograms":                        {"mass", 1000},
	"tonne tonnes":                                 {"mass", 1e6},
	"lb lbs":                                       {"mass", 453.59237},
	"ml":                                           {"volume", 0.001},
	"l liter liters litre litres":                  {"volume", 1},
	"bytes":                                        {"data", 1},
	"kb":                                           {"data", 1e3},
	"mb megabytes":                                 {"data", 1e6},
	"gb gigabytes":                                 {"data", 1e9},
	"tb terabytes":                                 {"data", 1e12},
	"kib":                                          {"data", 1 << 10},
	"mib":                                          {"data", 1 << 20},
	"gib":                                          {"data", 1 << 30},
	"w watts":                                      {"power", 1},
	"kw":                                           {"power", 1e3},
	"mw":                                           {"power", 1e6},
	"kwh":                                          {"energy", 1},
	"mwh":                                          {"energy", 1e3},
	"gwh":                                          {"energy", 1e6},
})

var scales = byWord(map[string]float64{
	"hundred":                          100,
	"k thousand thousands tausend tsd": 1e3,
	"万":                                1e4,
	"lakh":                             1e5,
	"m mn million millions mio millionen millones": 1e6,
	"crore": 1e7,
	"亿 億":   1e8,
	"b bn billion billions mrd milliarde milliarden milliard milliards": 1e9,
	"tn trillion": 1e12,
})

var numberWords = byWord(map[string]float64{
	"zero nil":                       0,
	"half":                           0.5,
	"one first once":                 1,
	"two second twice zwei deux dos": 2,
	"three third drei trois tres":    3,
	"four fourth vier quatre cuatro": 4,
	"five fifth fünf cinq cinco":     5,
	"six sechs seis":                 6,
	"seven sieben siete":             7,
	"eight acht huit ocho":           8,
	"nine neun nueve":                9,
	"ten zehn dix diez":              10,
	"eleven elf":                     11,
	"twelve dozen zwölf":             12,
	"thirteen":                       13,
	"fourteen":                       14,
	"fifteen":                        15,
	"sixteen":                        16,
	"seventeen":                      17,
	"eighteen":                       18,
	"nineteen":                       19,
	"twenty":                         20,
	"thirty":                         30,
	"forty":                          40,
	"fifty":                          50,
	"sixty":                          60,
	"seventy":                        70,
	"eighty":                         80,
	"ninety":                         90,
})

// byWord gives each word of a key an entry of its own.
func byWord[T any](table map[string]T) map[string]T {
	out := make(map[string]T)
	for words, value := range table {
		for word := range strings.FieldsSeq(words) {
			out[word] = value
		}
	}
	return out
}
