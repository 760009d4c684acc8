package e2e

import "testing"

func TestAPublicSCIMConformanceClientPasses_M9(t *testing.T) {
	runInParallel(t)
	t.Log(pythonTools(t, "scim").run(t, newUser(t).server, "scim/conformance.py"))
}
