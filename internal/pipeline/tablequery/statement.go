package tablequery

import (
	"slices"
	"strings"

	"granary.dev/granary/internal/lazyregexp"
	"granary.dev/granary/internal/pipeline/celltext"
)

// Statement is the tokens of a query. They show which tables and columns it may read, so that no others need to be
// loaded. Nothing that must not happen depends on them: SQLite's authorizer decides that.
type Statement struct {
	tokens     []token
	names      map[string]bool // the identifiers in lower case
	allColumns bool
}

type token struct {
	text string // without quotation marks
	kind tokenKind
	at   int // its offset in the query
}

type tokenKind uint8

const (
	tokenSymbol tokenKind = iota
	tokenWord             // a keyword, number or identifier without quotation marks
	tokenQuoted           // an identifier in quotation marks
	tokenString
)

var tokenPattern = lazyregexp.New(`(?s)--[^\n]*|/\*.*?(?:\*/|$)|'(?:[^']|'')*'|"(?:[^"]|"")*"|` +
	"`(?:[^`]|``)*`" + `|\[[^\]]*\]|[\w$\x{80}-\x{10ffff}]+|[<>!=]=|<>|\S`)

// ParseStatement splits a query into tokens, as SQLite does.
func ParseStatement(sql string) Statement {
	s := Statement{names: make(map[string]bool)}
	for _, span := range tokenPattern.FindAllStringIndex(sql, -1) {
		text := sql[span[0]:span[1]]
		if strings.HasPrefix(text, "--") || strings.HasPrefix(text, "/*") {
			continue
		}

		t := tokenOf(text)
		t.at = span[0]
		previous := s.at(len(s.tokens) - 1)
		if t.isName() || t.kind == tokenString && previous.is("from", "join") { // SQLite accepts FROM 'a.csv'
			s.names[strings.ToLower(t.text)] = true
		}
		if t.is("natural") || t.is("*") && previous.is("select", "distinct", "all", ",", ".") {
			s.allColumns = true
		}
		s.tokens = append(s.tokens, t)
	}
	return s
}

// symbols are the ASCII punctuation marks that cannot be part of a name.
const symbols = "!\"#%&'()*+,-./:;<=>?@[\\]^`{|}~"

func tokenOf(text string) token {
	first := text[:1]
	switch {
	case len(text) > 1 && first == "[":
		return token{text: text[1 : len(text)-1], kind: tokenQuoted}
	case len(text) > 1 && first == "'":
		return token{text: strings.ReplaceAll(text[1:len(text)-1], "''", "'"), kind: tokenString}
	case len(text) > 1 && (first == `"` || first == "`"):
		return token{text: strings.ReplaceAll(text[1:len(text)-1], first+first, first), kind: tokenQuoted}
	case strings.ContainsAny(first, symbols):
		return token{text: text, kind: tokenSymbol}
	}
	return token{text: text, kind: tokenWord}
}

func (t token) isName() bool { return t.kind == tokenWord || t.kind == tokenQuoted }

// is reports whether the token is one of some keywords or symbols.
func (t token) is(words ...string) bool {
	return t.kind <= tokenWord && slices.Contains(words, strings.ToLower(t.text))
}

// at returns a token, or the zero token beyond the ends.
func (s Statement) at(i int) token {
	if i < 0 || i >= len(s.tokens) {
		return token{}
	}
	return s.tokens[i]
}

// Names reports whether the statement has an identifier.
func (s Statement) Names(name string) bool { return s.names[strings.ToLower(name)] }

// NamesWithin reports whether the statement names a table, or one below it such as a sheet.
func (s Statement) NamesWithin(table string) bool {
	for name := range s.names {
		if IsWithin(name, table) {
			return true
		}
	}
	return false
}

// IsWithin reports whether a name is that of a table, or of one below it such as a sheet. It ignores case.
func IsWithin(name, table string) bool {
	rest, ok := strings.CutPrefix(strings.ToLower(name), strings.ToLower(table))
	return ok && (rest == "" || rest[0] == '/')
}

// MayRead reports whether the statement may read a column.
func (s Statement) MayRead(column string) bool {
	return s.allColumns || s.Names(column) || s.Names(column+textSuffix) || s.Names(column+filledSuffix) ||
		s.Names(column+onceSuffix)
}

// keywords are common words of SQL that do not name a column unless they are quoted.
var keywords = strings.Fields(`select distinct all from where group order by having limit as and or not in is null
	between case when then else join on using union collate`)

// Columns returns the names in the statement that may be columns, in lower case. all means that it has a *.
func (s Statement) Columns() (names []string, all bool) {
	for i, t := range s.tokens {
		previous, next := s.at(i-1), s.at(i+1)
		isNumber := t.kind == tokenWord && celltext.IsDigits(t.text)
		followsOperand := previous.is(")") || previous.kind != tokenSymbol && !previous.is(keywords...)
		isKeyword := t.is(keywords...) || t.is("asc", "desc", "like", "end") && followsOperand

		if t.isName() && !isNumber && !isKeyword && !previous.is("as", "from", "join") && !next.is("(", ".") {
			name := strings.TrimSuffix(strings.ToLower(t.text), textSuffix)
			name = strings.TrimSuffix(name, onceSuffix)
			names = append(names, strings.TrimSuffix(name, filledSuffix))
		}
	}
	return names, s.allColumns
}

// hasString reports whether the statement has a string, or a pattern that is that string between percent signs.
func (s Statement) hasString(text string) bool {
	return text != "" && slices.ContainsFunc(s.tokens, func(t token) bool {
		return t.kind == tokenString && strings.EqualFold(strings.Trim(t.text, "%"), text)
	})
}

var addingFunctions = []string{"sum", "total", "avg"}

// addsRows reports whether the statement sums up anything.
func (s Statement) addsRows() bool {
	for i, t := range s.tokens {
		if t.is(addingFunctions...) && s.at(i+1).is("(") {
			return true
		}
	}
	return false
}

// adds reports whether the statement may sum up a column. A subquery can give it another name.
func (s Statement) adds(column string) bool {
	selects := 0
	for i, t := range s.tokens {
		if t.is("select") {
			selects++
		}
		if t.isName() && strings.EqualFold(t.text, column) && s.isArgumentOf(i, addingFunctions...) {
			return true
		}
	}
	return selects > 1 && s.Names(column) && s.addsRows()
}

// isArgumentOf reports whether a token is anywhere within a call of one of some functions.
func (s Statement) isArgumentOf(position int, functions ...string) bool {
	closed := 0
	for i := position - 1; i > 0; i-- {
		switch t := s.tokens[i]; {
		case t.is(")"):
			closed++
		case t.is("(") && closed > 0:
			closed--
		case t.is("(") && s.at(i-1).is(functions...):
			return true
		}
	}
	return false
}

// check rejects all but one query.
func (s Statement) check() error {
	if !s.at(0).is("select", "with", "values") {
		return invalidf("Only a SELECT statement is allowed.")
	}
	for i, t := range s.tokens {
		if t.is(";") && i+1 < len(s.tokens) {
			return invalidf("Only one statement is allowed.")
		}
	}
	return nil
}

// Quote returns the name of a table or column as an identifier.
func Quote(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

func quoteText(text string) string { return "'" + strings.ReplaceAll(text, "'", "''") + "'" }
