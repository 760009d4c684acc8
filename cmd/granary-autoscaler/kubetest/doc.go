// Package kubetest runs granary-autoscaler against a real Kubernetes API server, with the rights
// that docs/guides/autoscaling.md gives it. It is a module of its own, since a module that replaces another
// cannot be installed by name.
package kubetest
