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

// currencies are the dimensions whose unit has a hundred cents.
var currencies = []string{"dollar", "euro", "pound", "franc"}

const (
	day  = 86400
	year = 365 * day
)

var units = byWord(map[string]unit{
	"% percent percentage pct pp prozent procent": {percent, 1},
	"bps bp basis":                  {percent, 0.01},
	"$ usd dollar dollars":          {"dollar", 1},
	"€ eur euro euros":              {"euro", 1},
	"£ gbp":                         {"pound", 1},
	"¥ jpy yen yuan rmb":            {"yen", 1},
	"chf francs":                    {"franc", 1},
	"ms milliseconds":               {duration, 0.001},
	"s sec second seconds sekunden": {duration, 1},
	"min minute minutes minuten minuto minutos minuti 分钟 分鐘 分間": {
		duration,
		60,
	},
	"h hrs hour hours stunde stunden heure heures hora horas ora ore uur 小时 小時 時間": {
		duration,
		3600,
	},
	"day days tag tage tagen jour jours día días dia dias giorno giorni dag dagen 天 日間": {
		duration,
		day,
	},
	"week weeks woche wochen semaine semaines semana semanas settimana settimane weken 周 週 週間 星期 个星期 個星期": {
		duration,
		7 * day,
	},
	"month months monat monate monaten monats mois mes mês meses mese mesi maand maanden 个月 個月 ヶ月 か月 カ月": {
		duration,
		year / 12,
	},
	"year years jahr jahre jahren jahres ans année années año años ano anos anno anni jaar jaren 年": {
		duration,
		year,
	},
	"mm millimeters millimetres":                   {"length", 0.001},
	"cm centimeters centimetres":                   {"length", 0.01},
	"m meter meters metre metres":                  {"length", 1},
	"km kilometer kilometers kilometre kilometres": {"length", 1000},
	"mile miles":                  {"length", 1609.344},
	"ft foot feet":                {"length", 0.3048},
	"inch inches":                 {"length", 0.0254},
	"mg milligrams":               {"mass", 0.001},
	"g gram grams":                {"mass", 1},
	"kg kilogram kilograms":       {"mass", 1000},
	"tonne tonnes":                {"mass", 1e6},
	"lb lbs":                      {"mass", 453.59237},
	"ml":                          {"volume", 0.001},
	"l liter liters litre litres": {"volume", 1},
	"bytes":                       {"data", 1},
	"kb":                          {"data", 1e3},
	"mb megabytes":                {"data", 1e6},
	"gb gigabytes":                {"data", 1e9},
	"tb terabytes":                {"data", 1e12},
	"kib":                         {"data", 1 << 10},
	"mib":                         {"data", 1 << 20},
	"gib":                         {"data", 1 << 30},
	"w watts":                     {"power", 1},
	"kw":                          {"power", 1e3},
	"mw":                          {"power", 1e6},
	"kwh":                         {"energy", 1},
	"mwh":                         {"energy", 1e3},
	"gwh":                         {"energy", 1e6},
})

var scales = byWord(map[string]float64{
	"hundred": 100,
	"k thousand thousands tausend tsd mil mille mila duizend": 1e3,
	"万":    1e4,
	"lakh": 1e5,
	"m mn million millions mio millionen millón millones milione milioni milhão milhões miljoen": 1e6,
	"crore": 1e7,
	"亿 億":   1e8,
	"b bn billion billions mrd milliarde milliarden milliard milliards miliardo miliardi bilhão bilhões miljard": 1e9,
	"tn trillion": 1e12,
})

// periodWords state one unit of time without a number.
//
//nolint:misspell // the words are of many languages
var periodWords = byWord(map[string]string{
	"annual annually yearly jährlich annuel anual annuale jaarlijks 每年 毎年": "year",
	"monthly monatlich mensuel mensual mensal mensile maandelijks 每月 毎月":   "month",
	"weekly wöchentlich hebdomadaire semanal settimanale wekelijks 每周 毎週":  "week",
	"daily täglich quotidien diario diário giornaliero dagelijks 每天 毎日":    "day",
	"hourly stündlich": "hour",
})

// hanUnits matches the Chinese and Japanese words of units and periodWords, which no space delimits.
const hanUnits = `[个個ヶかカ]月|小时|小時|時間|分钟|分鐘|分間|日間|週間|[个個]?星期|[每毎][年月周週天日]|[天周週年]`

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
