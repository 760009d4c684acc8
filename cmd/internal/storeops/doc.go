// Package storeops implements the operators' commands on stored data: [Backups], [Keys], [Bucket] and [Tenants].
//
// Authority: none. The packages in storage do the work. This one converts their results to API messages,
// and their errors to ones that tell an operator what to do.
package storeops
