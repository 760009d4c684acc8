package kb

import (
	"strings"
	"unicode/utf8"
)

// monthNames has the months in English, and then in Danish, Dutch, French, German, Italian, Norwegian,
// Polish, Portuguese, Russian, Spanish, Swedish and Turkish. macOS writes accents as separate marks.
var monthNames = [12][]string{
	{"january", "januar", "januari", "janvier", "jänner", "gennaio", "stycznia", "janeiro", "января", "январь", "enero", "ocak"},
	{"february", "februar", "februari", "février", "fe\u0301vrier", "fevrier", "febbraio", "lutego", "fevereiro", "февраля", "февраль", "febrero", "şubat"},
	{"march", "marts", "maart", "mars", "märz", "ma\u0308rz", "maerz", "marzo", "marca", "março", "marc\u0327o", "марта", "март", "mart"},
	{"april", "avril", "aprile", "kwietnia", "abril", "апреля", "апрель", "nisan"},
	{"may", "maj", "mei", "mai", "maggio", "maja", "maio", "мая", "май", "mayo", "mayıs"},
	{"june", "juni", "juin", "giugno", "czerwca", "junho", "июня", "июнь", "junio", "haziran"},
	{"july", "juli", "juillet", "luglio", "lipca", "julho", "июля", "июль", "julio", "temmuz"},
	{"august", "augustus", "augusti", "août", "aou\u0302t", "aout", "agosto", "sierpnia", "августа", "август", "ağustos"},
	{"september", "septembre", "settembre", "września", "setembro", "сентября", "сентябрь", "septiembre", "eylül"},
	{"october", "oktober", "octobre", "ottobre", "października", "outubro", "октября", "октябрь", "octubre", "ekim"},
	{"november", "novembre", "listopada", "novembro", "ноября", "ноябрь", "noviembre", "kasım"},
	{"december", "desember", "décembre", "de\u0301cembre", "decembre", "dezember", "dicembre", "grudnia", "dezembro", "декабря", "декабрь", "diciembre", "aralık"}, //nolint:misspell // French
}

// monthNamed returns the number of a month by its name or abbreviation, or 0. Abbreviations in other
// languages than English count only next to a day, because many are words: set, out, ago.
func monthNamed(word string, withDay bool) int {
	if utf8.RuneCountInString(word) < 3 {
		return 0
	}
	found := 0
	for m, names := range monthNames {
		for i, name := range names {
			switch {
			case len(word) > len(name) || len(word) < len(name) && i > 0 && !withDay || !strings.EqualFold(word, name[:len(word)]):
			case found != 0 && found != m+1: // jui
				return 0
			default:
				found = m + 1
			}
		}
	}
	return found
}

// MonthNamed returns the number of the month that a word names, in one of 13 languages, or 0.
func MonthNamed(word string) int { return monthNamed(word, false) }
