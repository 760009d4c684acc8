package core

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"
)

// cellShape classifies the text of a cell. Higher values are less likely to be column names.
type cellShape uint8

const (
	shapeWords    cellShape = iota
	shapeSentence           // many words
	shapeCode               // letters and digits: "A4", "2 euros"
	shapeAddress            // an email address or a URL
	shapeNumber             // digits without letters, such as dates, times and amounts, or a formula error
)

func shapeOf(cell string) cellShape {
	switch digits := strings.ContainsFunc(cell, unicode.IsDigit); {
	case digits && !strings.ContainsFunc(cell, unicode.IsLetter),
		cell == "#N/A",
		strings.HasPrefix(cell, "#") && strings.HasSuffix(cell, "!"):
		return shapeNumber
	case strings.Count(cell, " ") > 6:
		return shapeSentence
	case !strings.Contains(cell, " ") && (strings.Contains(cell, "://") || strings.Index(cell, "@") > 0):
		return shapeAddress
	case digits:
		return shapeCode
	}
	return shapeWords
}

// patternOf reduces a cell to a pattern, with "0" for each number and "a" for each run of words.
func patternOf(cell string) string {
	last := ' '
	return strings.Map(func(r rune) rune {
		switch {
		case unicode.IsDigit(r):
			r = '0'
		case unicode.IsLetter(r):
			r = 'a'
		default:
			return -1
		}
		if r == last {
			return -1
		}
		last = r
		return r
	}, cell)
}

// valueTypeOf returns a key that is equal for values of the same type, such as counts, dates, or amounts in one
// currency.
func valueTypeOf(cell string) string {
	if shape := shapeOf(cell); shape != shapeNumber {
		return strconv.FormatBool(shape == shapeAddress)
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsDigit(r) || strings.ContainsRune(".,' ()", r) {
			return -1
		}
		return r
	}, strings.TrimLeft(cell, "+-−"))
}

// isNumeric reports whether a cell is a number, with or without a unit.
func isNumeric(cell string) bool {
	return shapeOf(cell) == shapeNumber || StartsLikeNumber(cell) && len(cell) < 16 && patternOf(cell) == "0a"
}

// isFigure reports whether a cell is a number in any notation, also after a currency such as "Rp".
func isFigure(cell string) bool {
	return isNumeric(cell) || 2*countOf([]byte(cell), func(c byte) bool { return '0' <= c && c <= '9' }) > len(cell)
}

func isWords(cell string) bool { return shapeOf(cell) <= shapeSentence }

// isValue reports whether a cell can be no name of a column: an amount, an address or a placeholder.
func isValue(cell string) bool {
	return isAmount(cell) || shapeOf(cell) == shapeAddress || isPlaceholder(cell)
}

// isPlaceholder reports whether a cell of a template is to be replaced, as "[Name of the client]" is.
func isPlaceholder(cell string) bool {
	isEnclosed := func(open, closing string) bool {
		return strings.HasPrefix(cell, open) && strings.HasSuffix(cell, closing)
	}
	return strings.Contains(cell, " ") && (isEnclosed("[", "]") || isEnclosed("<", ">"))
}

// isMark reports whether a cell is a single character, as the crosses of a matrix are.
func isMark(cell string) bool { return utf8.RuneCountInString(cell) == 1 }

// StartsLikeNumber reports whether a digit follows any sign or currency symbol.
func StartsLikeNumber(s string) bool {
	s = strings.TrimLeft(s, "+-$€£.,( ")
	return s != "" && s[0] >= '0' && s[0] <= '9'
}

func isYear(cell string) bool {
	return len(cell) == 4 && (cell[:2] == "19" || cell[:2] == "20") && strings.Trim(cell[2:], "0123456789") == ""
}

// isPeriod reports whether a cell is a year, a month or a day in digits: "2024", "2023/24", "2024-03",
// "31.12.2024".
func isPeriod(cell string) bool {
	if len(cell) < 7 || len(cell) > 10 || shapeOf(cell) != shapeNumber {
		return isYear(cell)
	}
	return isYear(cell[:4]) && strings.ContainsAny(cell[4:5], "-/") ||
		isYear(cell[len(cell)-4:]) && (strings.Contains(cell, "/") || strings.Count(cell, ".") == 2)
}

// integerOrZero parses an integer, and returns 0 if s is not one.
func integerOrZero(s string) int {
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil {
		return 0
	}
	return n
}

func countOf[T any](cells []T, f func(T) bool) int {
	n := 0
	for _, cell := range cells {
		if f(cell) {
			n++
		}
	}
	return n
}

func distinctCount(values []string) int {
	return len(slices.Compact(slices.Sorted(slices.Values(values))))
}

// isLabel reports whether a cell is, or ends in, a common name of a column or form field.
func isLabel(cell string) bool {
	if len(cell) > 60 {
		return false
	}
	cell, _, _ = strings.Cut(strings.ToLower(cell), "(")
	words := strings.FieldsFunc(cell, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsMark(r) })
	if len(words) == 0 || len(words) > 3 || strings.ContainsFunc(cell, unicode.IsDigit) {
		return cell == "#"
	}
	last := words[len(words)-1]
	return labelSet()[last] || len(last) > 3 && labelSet()[strings.TrimSuffix(last, "s")]
}

var labelSet = sync.OnceValue(func() map[string]bool {
	set := make(map[string]bool)
	for word := range strings.FieldsSeq(labelWords) {
		set[word] = true
	}
	return set
})

// labelWords lists common column names. It omits words that are just as often values, such as "no", "sales" or
// "open".
//
//nolint:misspell // the words are of many languages
const labelWords = " account action address age amount answer article attribute author birthday brand category city class client code colour color" +
	" comment company contact cost count country currency customer date day deadline default definition department description detail due duration" +
	" email employee example explanation fax feature field firstname format function gender group height host id item key kind label language" +
	" lastname length level link location mail meaning message method model month name note nr number option owner parameter phone place position" +
	" price priority product project property purpose qty quantity question rating reason reference region remark responsible result role room" +
	" score setting signature size sku source state status step street subject summary supplier surname task team telephone term time title" +
	" topic town translation type unit url user username value version visitor website weight width year zip" +
	" abteilung adresse alter antwort anzahl artikel aufgabe bedeutung begriff bemerkung beschreibung betrag bezeichnung datum einheit farbe firma" +
	" frage größe jahr kategorie kommentar kunde land menge monat nachname notiz nummer ort plz preis produkt raum stadt straße telefon thema titel" +
	" typ vorname wert zimmer année catégorie commentaire lieu montant nom numéro pays prénom prix produit quantité remarque réponse société" +
	" statut téléphone titre valeur ville apellido año cantidad categoría ciudad cliente descripción dirección edad empresa estado fecha nombre país" +
	" precio pregunta producto respuesta teléfono tipo título valor città cognome data descrizione indirizzo nome prezzo prodotto quantità valore" +
	" cidade descrição endereço preço produto quantidade aantal adres naam omschrijving plaats prijs waarde antal beskrivning namn navn pris nimi" +
	" cena ilość imię miasto nazwa nazwisko opis uwagi wartość jméno město název popis poznámka név város açıklama adı fiyat şehir tarih" +
	" адрес город дата должность значение имя количество комментарий наименование название номер описание отдел примечание статус страна сумма" +
	" телефон тип товар фамилия фио цена місто назва όνομα πόλη περιγραφή τιμή שם עיר תאריך מחיר الاسم المدينة التاريخ السعر नाम शहर" +
	" ชื่อ เมือง วันที่ ราคา หมายเหตุ tên nama kota 名前 氏名 住所 部署 日付 価格 備考 項目 内容 都市 商品 商品名 電話 姓名 名称 名稱 地址 城市" +
	" 部门 日期 价格 数量 备注 项目 说明 描述 电话 类型 이름 주소 도시 부서 날짜 가격 수량 비고 "
