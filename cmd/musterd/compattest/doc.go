// Package compattest replays the documented CLI, REST, PWS and SQL examples against the binaries in the directory
// MUSTER_BIN, and compares the results with those recorded from the latest release. See testdata/transcripts/README.md.
//
// The package contains only tests. They require Linux and the build tag compat, and do not link the server.
//
// Invariants: each chapter runs in its own namespaces, where the only network interface is loopback, and all its
// processes end with it.
package compattest
