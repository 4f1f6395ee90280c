#!/usr/bin/env bash
# Runs a benchmark from the repository's root: `make bench NAME=x ARGS=...`. Without a name, it lists them.
# Variables such as PORTS and SIZES come from the environment. ARGS go to the program that measures.
set -euo pipefail

fail() {
	echo "bench: $*" >&2
	exit 1
}

# shellcheck source=/dev/null
. testdata/packages.sh

build() {
	make --no-print-directory build
	export MUSTER_BIN=$PWD/bin
}

go_test() { "${GO:-go}" test -vet=off "$@"; }

# go_bench PATTERN ARGUMENT...: runs the matching Go benchmarks, and no tests.
go_bench() { go_test -run '^$' -bench "$@"; }

# go_bench_once PATTERN ARGUMENT...: the same for benchmarks of one long iteration.
go_bench_once() { go_bench "$1" -benchtime 1x -timeout 30m -p 1 "${@:2}"; }

list() {
	echo 'Usage: make bench NAME=NAME [VARIABLE=VALUE ...] [ARGS=...]'
	awk -F '\\) +## ' '/^[a-z-]+\) +## / { printf "  %-16s%s\n", $1, $2 }' "$0"
}

name=${1:-}
[ $# = 0 ] || shift

case $name in
hot-path) ## Routing and the XML tokenizer
	go_bench . -benchmem ./router/... ./cmd/internal/scenarios/ "$@"
	;;
features) ## Walls, webhooks, announcements, duties, erasure, user search and the memory of SIP subscriptions
	go_bench '^Benchmark(Wall|BotMessage|Search)$' -p 1 ./feature/compliance/walls ./cmd/internal/scenarios ./feature/contacts/search "$@"
	go_bench_once '^Benchmark(Announcement|DutyHandover|Scrub)$' ./cmd/internal/node ./cmd/internal/scenarios ./store "$@"
	go_bench '^BenchmarkSubscription$' -benchtime 20000x ./edges/sip "$@"
	;;
log) ## Writes and commits of the message log in bbolt and Pebble
	go_bench 'StoreLog|Propose' -benchtime 3s ./replication "$@"
	;;
reuse) ## A full backup's check of the files that it reuses: FILES= of 62.5 MB each
	go_bench Reuse -benchtime "${FILES:-32}x" ./replication/backup "$@"
	;;
compliance) ## Search and export of a compliance record of 1,000,000 messages in the embedded store
	go_bench_once 'Record|Search' ./feature/compliance ./feature/messaging/searchindex "$@"
	;;
postgres) ## Text searches and the recovery after a restore in PostgreSQL (installs it)
	go_bench_once 'Search|Recovery' -tags crash ./feature/compliance/postgres "$@"
	;;
peering) ## First sync of 75,000 users between two clusters, a new user's delay, and the size of the peers' directory
	go_bench_once Peering ./cmd/internal/node ./feature/identity/peers/state "$@"
	;;
groups) ## LDAP group synchronization with slapd (installs it): SIZES='7500 75000' as USERS or USERS:GROUPS:LARGE, PORTS=
	build
	read -ra sizes <<<"${SIZES:-7500 75000}"
	[ "${PORTS:-0}" = 0 ] || set -- --ports "$PORTS" "$@"
	python3 -B testdata/interop/groups_bench.py "$@" "${sizes[@]}"
	;;
site) ## CPU time of every operation and console page at 7,500 and 75,000 users (installs slapd): SCALES=0.1,1, PORTS=
	build
	packages slapd
	bin/musterbench site --ports "${PORTS:-0}" ${SCALES:+--scales "$SCALES"} "$@"
	;;
sip-federation) ## Memory and takeover time of 130,000 federated SIP subscriptions on a node
	go_bench_once SIPFederation ./cmd/internal/scenarios -sip-subscriptions 130000 "$@"
	;;
cisco) ## Import of 1,000,000 messages, or MESSAGES=, from a Cisco IM and Presence database into one node
	build
	testdata/cisco/bench.sh "${MESSAGES:-1000000}" 1
	;;
chat) ## Main-thread time of the web chat with 500 contacts and 50,000 room messages, or MESSAGES=
	build
	DEMO_NODES=1 ONLY=chat-bench testdata/browser/run.sh
	;;
turn) ## CPU per Mbit/s of the TURN relay, beside coturn (installs it)
	build
	packages coturn
	go_bench Coturn -benchtime 1x ./edges/turn/relay "$@"
	;;
softphone) ## CPU and memory per call of the softphone's media bridge, beside rtpengine (installs it)
	packages rtpengine-daemon
	MUSTER_BENCH_SOFTPHONE=1 go_bench Calls -benchtime 1x ./internal/sip/media "$@"
	;;
peers) ## Comparison with ejabberd and Prosody (installs them): SERVERS=, SCENARIOS=, ROUNDS=
	build
	testdata/peers/run.sh
	;;
growth) ## Restart, node replacement, backup and restore with a large archive: SIZES='2 20' in GB, BODY= in bytes, BYTES=1 for backup sizes only
	build
	go_test -tags chaos -short -count=1 -v -timeout 0 -run '^TestGrowth$' ./cmd/musterd/crashtest \
		-growth "${SIZES:-2 20}" ${BODY:+-growth-body "$BODY"} ${BYTES:+-growth-bytes} "$@"
	;;
wan) ## Bandwidth between sites, in network namespaces (needs root and iproute2)
	build
	go_test -tags chaos -count=1 -v -timeout 30m -run '^TestWANBandwidth$' ./cmd/musterd/crashtest "$@"
	;;
'')
	list
	;;
*)
	list >&2
	fail "there is no benchmark named $name"
	;;
esac
