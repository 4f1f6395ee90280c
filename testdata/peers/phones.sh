#!/usr/bin/env bash
# Compares Muster and Kamailio as presence servers for phones: the memory of a
# subscription, and the processor time of a notification. SIPp plays the watchers
# and the phones, in processes of their own. It is run by hand, after make build.
#
#   WATCHERS=20000 USERS=1000 PUBLICATIONS=1000 RATE=50 SERVERS="muster kamailio" testdata/peers/phones.sh
#
# Memory is taken when the transactions of the subscriptions are over, processor
# time without what the server takes while nothing happens.
# PROFILE=FILE.zip has Muster watched while it notifies: go tool pprof reads cpu.pprof in that file.
# Everything listens on 127.0.0.1, lives in a scratch folder and is gone afterwards.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
ROOT=$(cd "$HERE/../.." && pwd)
BIN=${BIN:-$ROOT/bin}
WATCHERS=${WATCHERS:-20000}
USERS=${USERS:-1000}
PUBLICATIONS=${PUBLICATIONS:-1000} # each one tells all watchers of a user
RATE=${RATE:-50}                   # publications in a second
ARRIVALS=${ARRIVALS:-500}          # subscriptions in a second
REST=40                            # seconds; a transaction is kept for 32
SERVERS=${SERVERS:-muster kamailio}
DOMAIN=bench.test

fail() {
	echo "phones: $*" >&2
	exit 1
}

cleanup() {
	local pid
	for pid in $(jobs -pr); do
		kill "$pid" 2>/dev/null || true
	done
	wait
	rm -rf "$WORK"
}

# all PID: the process and those that it has started.
all() {
	local pid
	echo "$1"
	for pid in $(cat /proc/"$1"/task/*/children 2>/dev/null); do
		all "$pid"
	done
}

# spent PID: its processor time in milliseconds, with that of its children.
spent() {
	local pid sum=0
	for pid in $(all "$1"); do
		sum=$((sum + $(awk '{print ($14 + $15) * 10}' "/proc/$pid/stat")))
	done
	echo $sum
}

# memory PID: the same for kilobytes, shared ones counted once.
memory() {
	local pid sum=0
	for pid in $(all "$1"); do
		sum=$((sum + $(awk '/^Pss:/ {print $2}' "/proc/$pid/smaps_rollup")))
	done
	echo $sum
}

start_muster() {
	local run=$1/run data
	"$BIN/muster" demo run --dir "$run" --binary "$BIN/musterd" --nodes 1 --domain $DOMAIN --ports 10100 >"$1/log" 2>&1 &
	SERVER=$!
	until grep -q 'What to do next' "$1/log"; do
		kill -0 $SERVER 2>/dev/null || fail "Muster did not start: $(tail -3 "$1/log")"
		sleep 0.2
	done
	data=$run/node1/data
	"$BIN/musterbench" provision --format csv --users "user%d@$DOMAIN:secret" --accounts "$USERS" --out "$1"
	"$BIN/muster" --data "$data" settings set account.min_password_length 6 >/dev/null # for the password secret
	"$BIN/muster" --data "$data" user import --quiet "$1/users.csv" >"$1/import" 2>&1 || fail "$(tail -3 "$1/import")"
	read -r PID ADDRESS < <(python3 -c 'import json, sys; n = json.load(open(sys.argv[1]))["nodes"][0]; print(n["pid"], n["addresses"]["sip"])' "$run/cluster.json")
}

start_kamailio() {
	mkdir "$1/tables"
	cp /usr/share/kamailio/dbtext/kamailio/* "$1/tables/"
	sed -e "s|@DIR@|$1|g" -e "s|@PORT@|15230|g" "$HERE/kamailio.cfg.in" >"$1/kamailio.cfg"
	kamailio -f "$1/kamailio.cfg" -DD -E -m 2048 -M 32 -w "$1" -Y "$1" -P "$1/pid" >"$1/log" 2>&1 &
	SERVER=$! PID=$! ADDRESS=127.0.0.1:15230
	sleep 3
	kill -0 $PID 2>/dev/null || fail "Kamailio did not start: $(tail -3 "$1/log")"
}

# told DIR: how many notifications the watchers have answered.
told() {
	cat "$1"/watch_*_counts.csv 2>/dev/null | awk -F';' 'NR == 1 {for (i = 1; i <= NF; i++) if ($i == "4_200_Sent") n = i} END {print $n + 0}'
}

# settled DIR COUNT: waits until that many notifications are there, or no more come.
settled() {
	local last=-1 now quiet=0
	while now=$(told "$1"); [ "$now" -lt "$2" ] && [ $quiet -lt 15 ]; do
		[ "$now" = "$last" ] && quiet=$((quiet + 1)) || quiet=0
		last=$now
		sleep 1
	done
}

measure() {
	local dir=$1 idle held time told begun calm
	idle=$(memory "$PID")
	(cd "$dir" && exec sipp -sf "$HERE/sipp/watch.xml" -inf users.inf -i 127.0.0.1 -p 15231 -nostdin -m "$WATCHERS" -l "$WATCHERS" -r "$ARRIVALS" -trace_counts -fd 1 "$ADDRESS" >watch.log 2>&1) &
	settled "$dir" "$WATCHERS"
	time=$(spent "$PID")
	sleep $REST
	calm=$(($(spent "$PID") - time))
	told=$(told "$dir") held=$(memory "$PID")
	echo "$2: $told of $WATCHERS watchers told, $(((held - idle) * 1024 / WATCHERS)) bytes of memory for each subscription"
	time=$(spent "$PID") begun=$(date +%s%3N)
	if [ "$2" = muster ] && [ -n "${PROFILE:-}" ]; then
		"$BIN/muster" --data "$dir/run/node1/data" diagnose --profile 20s "$PROFILE" >"$dir/diagnose.log" 2>&1 &
	fi
	(cd "$dir" && sipp -sf "$HERE/sipp/publish.xml" -inf users.inf -i 127.0.0.1 -p 15232 -nostdin -m "$PUBLICATIONS" -r "$RATE" "$ADDRESS" >publish.log 2>&1) || echo "$2: not all publications were taken"
	settled "$dir" $((told + PUBLICATIONS * WATCHERS / USERS))
	calm=$((calm * ($(date +%s%3N) - begun) / 1000 / REST))
	time=$(($(spent "$PID") - time - calm)) told=$(($(told "$dir") - told))
	[ $told -gt 0 ] || fail "$2 told nobody"
	echo "$2: $told notifications for $PUBLICATIONS publications, $((time * 1000 / told)) microseconds of processor time each ($calm ms in all were for nothing, and do not count)"
}

WORK=$(mktemp -d /tmp/phones-peers.XXXXXX)
trap cleanup EXIT
trap 'exit 130' INT TERM
. "$HERE/../packages.sh"
packages sip-tester kamailio kamailio-presence-modules
for name in $SERVERS; do
	dir=$WORK/$name
	mkdir "$dir"
	{
		echo SEQUENTIAL
		seq -f "user%.0f@$DOMAIN;" "$USERS"
	} >"$dir/users.inf"
	"start_$name" "$dir"
	measure "$dir" "$name"
	kill $SERVER $(jobs -pr) 2>/dev/null || true
	wait
done
