// Package operator implements the RPCs of operators, and declares the interfaces through which they see and control
// the cluster.
package operator
