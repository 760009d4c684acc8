// Package pgtest gives tests a private PostgreSQL server. It runs in a temporary folder, from the binaries of
// an installed version, and is stopped by its process ID when the tests end. It uses no system cluster, fixed
// port or shared folder.
//
//	var pg = pgtest.New(pgtest.Options{Migrate: migrate})   // in TestMain
//	url := pg.Database(t)                                   // a database per test
//	pg.Close()                                              // after m.Run
//
// The server starts when the first database is requested, so tests that need none cost nothing. A template
// database is migrated once and cloned for each test. Every server has a random password, which its URLs
// include.
//
// The binaries are those in the folder GRANARY_TEST_POSTGRES_BIN, in PATH, or of the newest Debian package. This
// package installs nothing; deploy/provide.sh does. Without them a test is skipped, or fails if
// GRANARY_TEST_REQUIRE_POSTGRES is set. A build that relies on these tests should set it.
//
// PostgreSQL does not run as root, so tests that do run it as the user postgres, or else nobody. On Linux the
// server dies with the process that started it, even if that process is killed. Only its folder then remains.
package pgtest
