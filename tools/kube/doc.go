// Package kube runs a private Kubernetes control plane for tests: etcd, kube-apiserver and
// kube-controller-manager. They listen on free loopback ports, keep their files in a temporary folder, and are
// killed by process id when the tests end.
//
//	c := kube.Start(t)
//	c.Apply(ctx, object)                 // server-side apply; unknown fields are rejected
//	c.PlayNodes(t)                       // pods become ready, though nothing runs in them
//	c.ServeMetrics(t, metrics)           // what HorizontalPodAutoscalers read
//	rest.Config{Host: c.URL, BearerToken: c.Token, TLSClientConfig: rest.TLSClientConfig{CAFile: c.CAFile}}
//
// The API server and the controllers are real: a Deployment gets its ReplicaSet and pods, a
// HorizontalPodAutoscaler scales, and RBAC is enforced. There is no kubelet, so no container ever runs.
//
// The programs are looked up in the folder GRANARY_KUBE_PROGRAMS, or else in PATH. `make test-kubernetes` builds
// them if they are missing. Without them a test is skipped, or fails if GRANARY_TEST_REQUIRE_KUBERNETES is set.
//
// The package depends only on the standard library, so that any module can use it.
package kube
