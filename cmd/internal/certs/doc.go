// Package certs implements "granary cert", which generates a development CA, certificates for the nodes of a
// cluster, and their gossip key. It uses only the standard library for that, and needs no running server.
//
// An installation with its own CA does not need it. The command's help lists the requirements for node
// certificates.
package certs
