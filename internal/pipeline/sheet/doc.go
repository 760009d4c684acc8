// Package sheet finds the tables in rows of cells: their headers, their totals and the types of their columns.
// Imports and SQL queries share it, so that they read a file alike.
//
// Authority: none. It reports what it found and what stays doubtful, and its callers tell the user.
//
// Invariants:
//   - Each row of a sheet is a header, or is in one of the lists of a [Table].
//   - A row is a total only if it is declared so, or if two independent signs agree. One sign makes it doubtful, and
//     it stays. signs.go has that rule, and closing.go doubts a last row that it takes for data. Add no further
//     rules: declarations cover the rest.
//   - If a table has totals for a column, [Table.Checks] says whether the remaining rows agree with them.
//
// [Find] goes through these files in order: layout.go splits the sheet and finds the headers, totals.go and
// categories.go find the rows that add up by the test of evidence.go, signs.go decides about them, check.go compares,
// and groups.go finds the names of groups. format.go gives a column its type. declared.go overrides the guesses.
package sheet
