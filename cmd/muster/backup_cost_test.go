package main

import "muster/replication/backup"

// The tests of cmd/musterd use the real key derivation.
func init() { backup.UseTestCost() }
