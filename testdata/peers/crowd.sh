#!/usr/bin/env bash
# Measures one large MUC room with `musterbench crowd`: this build, an earlier release and ejabberd (from Debian).
#
#   RELEASE=DIR testdata/peers/crowd.sh [RUN...]
#
# A run is SERVER:SIZES, or SERVER:SIZE:restart for a planned restart of each node. SERVER is muster, ejabberd, or
# release for the binaries in RELEASE. ejabberd's sessions do not survive a restart.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
BIN=${BIN:-$HERE/../../bin}
NODES=${NODES:-1}
WINDOW=${WINDOW:-600} # joins in flight; 0: all at once
SAMPLES=${SAMPLES:-50}
LIMIT=${LIMIT:-150s} # per phase
OFFSET=${OFFSET:-10100}
DOMAIN=bench.test
USERS="user%d@$DOMAIN:secret"

fail() {
	echo "crowd: $*" >&2
	exit 1
}

ours() { jobs -pr | grep -qx "$1"; }

# node_pids DIR
node_pids() { python3 -c 'import json, sys; print(*(n["pid"] for n in json.load(open(sys.argv[1]))["nodes"] if n.get("pid")))' "$1/cluster.json"; }

# stop_node PID DIR: only if the process still belongs to that cluster.
stop_node() {
	if grep -qsF "$2" "/proc/$1/cmdline"; then kill "$1"; fi
	while grep -qsF "$2" "/proc/$1/cmdline"; do sleep 0.1; done
}

if [ "${1:-}" = --restart ]; then # BINARIES DIR; called by musterbench
	number=0
	for pid in $(node_pids "$3"); do
		stop_node "$pid" "$3"
		"$2/muster" demo node $((++number)) --dir "$3" --binary "$2/musterd"
		sleep 3 # clients resume before the next node stops
	done
	exit
fi

# shellcheck source=/dev/null
. "$HERE/servers.sh"

# start_release BINARIES
start_release() {
	local muster=("$1/muster" --data "$WORK/run/node1/data")
	"$BIN/musterbench" provision --users "$USERS" --accounts "$accounts" --out "$WORK"
	"$1/muster" demo run --dir "$WORK/run" --binary "$1/musterd" --nodes "$NODES" --domain $DOMAIN --ports "$OFFSET" >"$WORK/out.log" 2>&1 &
	PID=$!
	await "$WORK" Muster grep -qs 'What to do next' "$WORK/out.log"
	"${muster[@]}" settings set account.min_password_length 6 >/dev/null # for the password secret
	"${muster[@]}" user import --quiet "$WORK/users.csv"
	"${muster[@]}" settings set c2s.unlimited_networks 127.0.0.0/8
	"${muster[@]}" settings set rooms.max_occupants 10000
	target=(--cluster "$WORK/run/cluster.json")
	[ -z "$restart" ] || target+=(--samples 0 --restart "'$HERE/crowd.sh' --restart '$1' '$WORK/run'")
}

start_peer() {
	local port=$((OFFSET + 5223)) libs
	libs=$(dpkg -L ejabberd | grep '/ebin$') || fail "ejabberd is missing: apt-get install ejabberd"
	libs=$(dirname "$(dirname "${libs%%$'\n'*}")")
	certificate "$WORK"
	fill "$HERE/ejabberd.yml.in" "$WORK/ejabberd.yml" "$WORK" $port
	sed -i -e "s/port: 15225/port: $((port + 2))/" -e '/mod_roster/,+1d' \
		-e 's/max_users: 1000/max_users: 10000\n    default_room_options:\n      max_users: 10000/' "$WORK/ejabberd.yml"
	fill "$HERE/ejabberd-load.erl.in" "$WORK/load.erl" "$WORK" $port
	"$BIN/musterbench" provision --format ejabberd --users "$USERS" --accounts "$accounts" --out "$WORK"
	sed -i '/^{roster/d' "$WORK/ejabberd.terms"
	mkdir "$WORK/spool"
	own ejabberd "$WORK"
	launch_ejabberd "$WORK" "$libs" -eval "$(sed 's/, init:stop()//' "$WORK/load.erl")"
	await "$WORK" ejabberd test -e "$WORK/loaded"
	target=(--address "127.0.0.1:$port" --pid "$PID")
}

# The data is discarded, so the servers need not process the departure of all occupants.
cleanup() {
	local pid
	for pid in $(jobs -pr); do kill -9 "$pid"; done
	for pid in $([ ! -f "$WORK/run/cluster.json" ] || node_pids "$WORK/run"); do
		if grep -qsF "$WORK" "/proc/$pid/cmdline"; then kill -9 "$pid" || true; fi
		while grep -qsF "$WORK" "/proc/$pid/cmdline"; do sleep 0.1; done
	done
	wait
	rm -rf "$WORK"
} 2>/dev/null

[ $# -gt 0 ] || set -- muster:450,1950,5000 muster:1000:restart ${RELEASE:+release:450,1950 release:1000:restart} ejabberd:450,1950
trap cleanup EXIT
status=0
for run; do
	IFS=: read -r server sizes restart <<<"$run"
	WORK=$(mktemp -d) accounts=$((${sizes##*,} + SAMPLES + 25))
	case $server in
	muster) start_release "$BIN" ;;
	release) start_release "${RELEASE:?set it to the directory of the binaries}" ;;
	ejabberd) start_peer ;;
	*) fail "unknown server $server" ;;
	esac >/dev/null
	"$BIN/musterbench" crowd --label "$server" --users "$USERS" --accounts $accounts --sources 8 \
		--sizes "$sizes" --samples "$SAMPLES" --window "$WINDOW" --limit "$LIMIT" "${target[@]}" || status=1
	cleanup
done
[ $status = 0 ]
