// Package parsetest has the sample files and assertions that the tests of all readers share.
package parsetest
