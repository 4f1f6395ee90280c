// Package crashtest tests clusters of real processes under load against kill -9, SIGSTOP, full and rolling restarts,
// backup and restore, an upgrade from the last release, and hostile clients. Checkers verify that no acknowledged data
// is lost. The last release is built from the repository's history.
//
// The package contains only tests. They require Linux and take a minute or more, so they have a build tag:
//
//	go test -tags crash -v ./cmd/musterd/crashtest          (all, at most 8 minutes)
//	go test -tags crash -v -short ./cmd/musterd/crashtest   (for every change, at most 3)
//
// The tag chaos selects the fault matrix instead (docs/chaos.md). It injects every fault that the host supports, while
// clients with stream management (XEP-0198) generate load and track each acknowledged message.
//
//	go test -tags chaos -v -timeout 90m -run '^TestChaos$' ./cmd/musterd/crashtest
//
// CHAOS_ONLY selects cases ("F3,F12"), CHAOS_CLIENTS sets the number of clients (default 40), and CHAOS_LOG sets the
// nodes' log level. make soak and make bench NAME=growth use the same tag (cmd/musterbench/README.md).
//
// The binaries are built first, or taken from the directory MUSTER_BIN. Each test group prints a table of measurements,
// which is also written to the file MUSTER_REPORT. Invariants: traffic stays on 127.0.0.0/8; every process ends with
// its test; a cluster's directory is preserved if its test fails.
package crashtest
