// Package crashpoint lets a test kill the process at an exact step of a store operation. It works only in
// binaries that are built with the tag crashpoints; otherwise [Here] does nothing.
//
// The environment variable GRANARY_CRASHPOINTS names a control file. Nothing happens while that file is absent.
// Once it contains a number n, the process kills itself at the nth step from then on, and writes that step's
// name to FILE.died.
package crashpoint
