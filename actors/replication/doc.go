// Package replication keeps the replicas of a knowledge base running, and spreads searches over them. The replica itself
// is an actor in package kbgrain, because it applies the knowledge base's own rules.
//
//	gateway's node                owner's node                 replica's node
//	   Router ────── search ────▶ knowledge base ◀─ ReadIndex ── replica ──▶ journal and chunk rows
//	     │                          └─ Set ─────── heartbeat ──▶  ▲
//	     └────────── search ──────────────────────────────────────┘
//
// Authority: none. Nothing here decides what a search sees: a replica asks the owner for its committed revision after the
// search has arrived (INV18). So a wrong route or a lost heartbeat only costs time.
//
// Tests that run this package on nodes are in the parent directory: actors/replication*_test.go.
package replication
