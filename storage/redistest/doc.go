// Package redistest gives tests private Redis servers. They run in a temporary folder on free loopback ports,
// and are stopped by their process IDs when the tests end. Nothing else on the machine is touched.
//
//	s := redistest.Start(t, redistest.Options{})             // one server
//	primary, replica, sentinel := redistest.StartSentinel(t) // with a Sentinel that watches them
//	servers := redistest.StartCluster(t)                     // a cluster of three
//
// The program is redis-server in PATH, or that of the Debian package redis-tools, which deploy/provide.sh installs.
// Without it a test is skipped, or fails if GRANARY_TEST_REQUIRE_REDIS is set.
//
// On Linux a server dies with the process that started it, even if that process is killed. Only its folder then
// remains.
package redistest
