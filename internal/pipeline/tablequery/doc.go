// Package tablequery runs SQL over the tables of CSV files, workbooks and records.
//
// Authority: none. A job gets only the rows that its caller may see, copies them into a new SQLite database in
// memory, and discards that. SQLite cannot limit its own memory here, and files are untrusted, so servers do not
// call [Serve] themselves. Package sandbox runs it in a child process.
//
// Invariants:
//   - A query is one SELECT statement. It changes nothing, and reads no file.
//   - A query ends at [Request.Timeout], unless it is between two rows of its result. The driver cannot interrupt it
//     there, so the sandbox's limit of CPU time does.
//   - A response is smaller than [MaxResponseBytes].
//   - Whatever is skipped in the tables and columns that a query names has a note in the response. A guess has a
//     warning if its alternative gives another result, see doubts.go.
//
// A job goes through these files in order: job.go receives the sources, sheets.go and records.go make tables of what
// package sheet finds in them, column.go converts the cells, and describe.go or query.go responds.
package tablequery
