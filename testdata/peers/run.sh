#!/usr/bin/env bash
# Measures Muster, ejabberd, Prosody and a bare TLS relay by the same load, a few
# times each and interleaved, and prints one table of medians. `make bench NAME=peers`.
#
#   ROUNDS=3 SESSIONS=2000 SECS=6 SERVERS="relay muster muster-three ejabberd ejabberd-archive prosody" testdata/peers/run.sh
#
# muster-three is a cluster of three nodes, whose clients are spread over them; it only chats and runs office.
# muster-postgres also exports its archive to PostgreSQL, and muster-compliance its compliance record; they only chat.
# ejabberd-archive keeps all messages in PostgreSQL; it chats, in rooms and from browsers, too.
# The scenario office is a working day, on muster, muster-three and ejabberd-archive only. OFFICE_RATE sets its events per second.
# The scenarios websocket, websocket-live, bosh and bosh-live are chat and chat-live from browsers.
#
# Everything listens on 127.0.0.1, lives in a scratch folder and is gone afterwards.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
ROOT=$(cd "$HERE/../.." && pwd)
BIN=${BIN:-$ROOT/bin}
ROUNDS=${ROUNDS:-3}
SESSIONS=${SESSIONS:-2000}         # accounts, and idle sessions
OCCUPANTS=${OCCUPANTS:-25}         # of each room; a quarter of the accounts is in one
OFFICE_SECS=${SECS:-15}            # of each phase of office
SECS=${SECS:-6}                    # of each timed run
SERVERS=${SERVERS:-relay muster muster-three muster-postgres ejabberd ejabberd-archive prosody}
SCENARIOS=${SCENARIOS:-office idle login chat chat-live chat-open presence muc pep}
OUT=${OUT:-}                       # keep the results (JSON) here
BENCH=${BENCH:-$BIN/musterbench}
DOMAIN=bench.test
USERS="user%d@$DOMAIN:secret"

fail() {
	echo "bench-peers: $*" >&2
	exit 1
}

# ours PID: whether it is a process of this script that still runs. A number alone may be somebody else's by now.
ours() { jobs -pr | grep -qx "$1"; }

# stop PID: ends a server, by force if it does not end by itself.
stop() {
	local tries=0
	while ours "$1"; do
		if [ $tries = 0 ]; then
			kill "$1" 2>/dev/null || true
		elif [ $tries = 150 ]; then
			kill -9 "$1" 2>/dev/null || true
		fi
		tries=$((tries + 1))
		sleep 0.1
	done
	wait "$1" 2>/dev/null || true
}

cleanup() {
	local pid
	for pid in $(jobs -pr); do
		stop "$pid"
	done
	[ -n "${KEEP:-}" ] || rm -rf "$WORK"
}

# The peers come from Debian.
install_peers() {
	local wanted=()
	for name in $SERVERS; do
		case $name in
		ejabberd | prosody) wanted+=("$name") ;;
		muster-postgres | muster-compliance) wanted+=(postgresql) ;;
		ejabberd-archive) wanted+=(ejabberd erlang-p1-pgsql postgresql) ;;
		esac
	done
	packages "${wanted[@]}"
}

# measure ROUND NAME SCENARIO...: the scenarios against the server that was just started.
measure() {
	local round=$1 name=$2 scenario
	shift 2
	for scenario in "$@"; do
		local target=(--label "$name" --users "$USERS" --accounts "$SESSIONS" --sources 8 --json)
		case $scenario in
		websocket* | bosh*)
			[ -n "$WEB" ] || continue
			target+=(--address "$WEB" --transport "${scenario%-live}" --pid "${MEASURED:-$PID}")
			;;
		*)
			if [ -n "$CLUSTER" ]; then
				target+=(--cluster "$CLUSTER")
			else
				target+=(--address "$ADDRESS" --transport "$TRANSPORT" --pid "${MEASURED:-$PID}")
			fi
			;;
		esac
		case $name-$scenario in
		*-office) ;;
		muster-postgres-chat* | muster-compliance-chat*) ;;
		muster-postgres-* | muster-compliance-*) continue ;;
		muster-three-chat* | ejabberd-archive-chat* | ejabberd-archive-muc | ejabberd-archive-bosh* | ejabberd-archive-websocket*) ;;
		muster-three-* | ejabberd-archive-* | relay-muc | relay-pep) continue ;;
		esac
		local out="$RESULTS/$round-$name-$scenario.json" args bench=("$BENCH")
		case $scenario in
		office)
			# One thread leaves the other cores to the server. A saturated server needs the long limits.
			bench=(env GOMAXPROCS=1 "$BENCH")
			args=(office --sessions "$SESSIONS" --duration "${OFFICE_SECS}s" --workers 16 --timeout 1m --drain 2m)
			[ -z "${OFFICE_RATE:-}" ] || args+=(--rate "$OFFICE_RATE")
			[ "$name" != ejabberd-archive ] || args+=(--old-pep)
			;;
		idle) args=(idle --sessions "$SESSIONS" --settle 4s --workers 4) ;;
		login) args=(login --count $((SESSIONS / 2)) --workers 4) ;;
		chat) args=(chat --pairs 50 --warmup 2s --duration "${SECS}s") ;;
		websocket | bosh) args=(chat --pairs 50 --warmup 2s --duration "${SECS}s") ;;
		websocket-live | bosh-live) args=(chat --live --pairs 50 --warmup 2s --duration "${SECS}s") ;;
		chat-live) args=(chat --live --pairs 50 --warmup 2s --duration "${SECS}s") ;;
		chat-open) args=(chat --pairs 50 --rate 1000 --warmup 1s --duration "${SECS}s") ;;
		presence) args=(presence --online $((SESSIONS / 4)) --ring "$SESSIONS" --changes 8 --duration 30s) ;;
		muc) args=(muc --rooms $((SESSIONS / 4 / OCCUPANTS)) --occupants "$OCCUPANTS" --warmup 2s --duration "${SECS}s") ;;
		pep) args=(pep --online $((SESSIONS / 4)) --ring "$SESSIONS" --warmup 2s --duration "${SECS}s") ;;
		*) fail "unknown scenario $scenario" ;;
		esac
		"${bench[@]}" "${args[@]}" "${target[@]}" >"$out" 2>"$WORK/bench.log" || fail "$scenario against $name: $(tail -2 "$WORK/bench.log")"
		[ -z "$AFTER" ] || "$AFTER"
	done
}

# serve ROUND NAME SCENARIO...: starts the server with new data, measures the scenarios and stops it.
serve() {
	local round=$1 name=$2 dir="$WORK/$2-$1" pid
	mkdir -p "$dir"
	STOP='' CLUSTER='' MEASURED='' WEB='' AFTER=''
	"start_${name/-/_}" "$dir"

	measure "$@"

	for pid in ${STOP:-$PID}; do
		stop "$pid"
	done
	rm -rf "$dir"
}

for name in "$BENCH" "$BIN/musterd" "$BIN/muster"; do
	[ -x "$name" ] || fail "no $name: run make build first"
done
ulimit -n "$(ulimit -Hn)"
WORK=$(mktemp -d /tmp/bench-peers.XXXXXX)
chmod 755 "$WORK"
trap cleanup EXIT
trap 'exit 130' INT TERM
RESULTS=${OUT:-$WORK/results}
mkdir -p "$RESULTS"
rm -f "$RESULTS"/*.json
# shellcheck source=servers.sh
. "$HERE/servers.sh"
. "$HERE/../packages.sh"
install_peers

# office gets a server of its own: it and idle both measure memory, which an earlier scenario would have raised.
office='' others=()
for scenario in $SCENARIOS; do
	case $scenario in
	office) office=yes ;;
	*) others+=("$scenario") ;;
	esac
done

for round in $(seq "$ROUNDS"); do
	for name in $SERVERS; do
		echo "round $round of $ROUNDS: $name" >&2
		case $name in
		muster | muster-three | ejabberd-archive) [ -z "$office" ] || serve "$round" "$name" office ;;
		esac
		[ ${#others[@]} = 0 ] || serve "$round" "$name" "${others[@]}"
	done
done
"$BENCH" report "$RESULTS" --baselines ejabberd,relay
