package records

import (
	"regexp"
	"strings"

	v1 "granary.dev/granary/proto/gen/granary/v1"
)

// currencyPattern has only common codes, because others, such as CUP and TOP, are words too.
const currencyPattern = `[A-Z]{0,2}\p{Sc}|USD|EUR|GBP|CHF|JPY|CNY|INR|CAD|AUD|NZD|SEK|NOK|DKK|PLN|CZK|HUF|BRL|MXN|kr\.?|zł|Kč|円|元`

var (
	// price matches a sign, a currency, an amount and a currency, all but the amount being optional.
	price = regexp.MustCompile(
		`^([-−]?)(` + currencyPattern + `)?\p{Zs}?([-−]?\d(?:[\d.,'’\p{Zs}]*\d)?)\p{Zs}?(` + currencyPattern + `)?$`,
	)
	// digitGroup matches a thousands separator that cannot be a decimal separator.
	digitGroup = regexp.MustCompile(`['’\p{Zs}](\d{3})`)
)

// splitPrice splits a price such as "$1,250.00" or "9,90 €". For any other text, the currency is empty and the
// amount is the text.
func splitPrice(text string) (amount, currency string) {
	inner := text
	if strings.HasPrefix(text, "(") && strings.HasSuffix(text, ")") { // accountants write a negative amount so
		inner = "-" + text[1:len(text)-1]
	}

	match := price.FindStringSubmatch(inner)
	if match == nil || (match[2] == "") == (match[4] == "") {
		return text, ""
	}
	return match[1] + digitGroup.ReplaceAllString(match[3], "$1"), match[2] + match[4]
}

// currencyOf returns the first currency among values, if any.
func currencyOf(values []any) string {
	for _, value := range values {
		text, _ := stringOf(value)
		if _, currency := splitPrice(text); currency != "" {
			return currency
		}
	}
	return ""
}

// in returns the notation of prices in one currency, which is optional. Others cannot be compared with them.
func (n notation) in(currency string) notation {
	if currency == "" {
		return n
	}

	return func(text string) *v1.MetadataValue {
		amount, other := splitPrice(text)
		if other != "" && other != currency {
			return nil
		}
		return n(amount)
	}
}
