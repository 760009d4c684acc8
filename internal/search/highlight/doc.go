// Package highlight finds the words of a query in a text, and chooses the snippet to display.
// It analyzes the text as the index does, and so marks the words that the search matched.
package highlight
