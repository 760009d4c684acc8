package sheet

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"granary.dev/granary/internal/lazyregexp"
)

// A spreadsheet stores a date as a serial number, and exports that if the cell has lost its format. Only the name
// of the column tells it from a quantity, which is too little to convert it.

// The serial numbers of the years 1927 to 2099.
const minSerial, maxSerial = 10_000, 73_050

var (
	serialEpoch = time.Date(1899, time.December, 30, 0, 0, 0, 0, time.UTC)

	// nameWord matches the words of order_date, orderDate and ORDER DATE.
	nameWord  = lazyregexp.New(`\p{Lu}?\p{Ll}+|\p{Lu}+|\p{Lo}+`)
	dateWords = wordSet("date datetime timestamp deadline birthday birthdate dob expiry datum fecha дата 日期 日付")
	// loneDateWords name a date only by themselves, unlike in "amount due".
	loneDateWords = wordSet(`day week month period time when due start end since until from to expires born created
		updated modified published released opened closed ordered shipped delivered hired joined added issued`)
)

// FindSerialDate returns a cell and its date if a column of numbers seems to hold the serial numbers of dates.
func (f Format) FindSerialDate(name string, sample []Cell) (cell, date string, ok bool) {
	if f.Type != Number || f.Unit != "" || !namesDate(name) {
		return "", "", false
	}

	serials := 0
	for _, c := range slices.Backward(sample) {
		plain, _ := f.ReadNumber(c)
		if days, err := strconv.ParseFloat(plain, 64); err == nil && days >= minSerial && days <= maxSerial {
			serials++
			cell, date = c.Text, serialEpoch.AddDate(0, 0, int(days)).Format(time.DateOnly)
		}
	}
	return cell, date, 2*serials > len(sample)
}

func namesDate(name string) bool {
	phrase := strings.ToLower(strings.Join(nameWord.FindAllString(name, -1), " "))
	if strings.Contains(phrase, " to date") {
		return false
	}

	hasSuffix := func(suffix string) bool { return strings.HasSuffix(phrase, suffix) }
	return loneDateWords[phrase] || slices.ContainsFunc([]string{" at", " on", "datum"}, hasSuffix) ||
		slices.ContainsFunc(strings.Fields(phrase), func(word string) bool { return dateWords[word] })
}

// dateOfNumber reads 20260101, or a serial number.
func dateOfNumber(text string) (time.Time, bool) {
	if t, err := time.Parse("20060102", text); err == nil {
		return t, true
	}

	days, err := strconv.ParseFloat(text, 64)
	if err == nil && days >= minSerial && days <= maxSerial {
		return serialEpoch.Add(time.Duration(days * float64(24*time.Hour))).Round(time.Second), true
	}
	return time.Time{}, false
}
