#!/usr/bin/env bash
# Measures what three Muster nodes use at rest, and for a roster import. Run make build first.
#
#   ACCOUNTS=4000 CONTACTS=50 SECS=10 testdata/peers/overhead.sh
set -euo pipefail

BIN=${BIN:-$(cd "$(dirname "$0")/../.." && pwd)/bin}
ACCOUNTS=${ACCOUNTS:-4000}
CONTACTS=${CONTACTS:-50}
SECS=${SECS:-10}
NODES=3

work=$(mktemp -d)
: >"$work/out.log"
"$BIN/muster" demo run --dir "$work/run" --binary "$BIN/musterd" --nodes $NODES --domain bench.test --ports 10100 >"$work/out.log" 2>&1 &
demo=$!
trap 'kill "$demo" 2>/dev/null || true; wait; rm -rf "$work"' EXIT
trap 'exit 130' INT TERM
until grep -q 'What to do next' "$work/out.log"; do
	if ! kill -0 "$demo" 2>/dev/null; then
		echo "overhead: the cluster did not start: $(tail -5 "$work/out.log")" >&2
		exit 1
	fi
	sleep 0.1
done
pids=$(python3 -c 'import json, sys; print(*(n["pid"] for n in json.load(open(sys.argv[1]))["nodes"]))' "$work/run/cluster.json")

# cpu: microseconds that the nodes' threads have run.
cpu() {
	local pid
	for pid in $pids; do cat /proc/"$pid"/task/*/schedstat; done | awk '{ sum += $1 } END { printf "%.0f", sum / 1000 }'
}

sleep 5 # until startup work has ended
before=$(cpu)
sleep "$SECS"
awk -v used=$(($(cpu) - before)) -v secs="$SECS" 'BEGIN { printf "three empty nodes at rest: %.1f %% of a core\n", used / secs / 10000 }'

"$BIN/musterbench" provision --format csv --users 'user%d@bench.test:secret12' --accounts "$ACCOUNTS" --contacts "$CONTACTS" --out "$work"
"$BIN/muster" --data "$work/run/node1/data" user import --quiet "$work/users.csv" >/dev/null
sleep 2
before=$(cpu)
"$BIN/muster" --data "$work/run/node1/data" roster import --quiet "$work/rosters.csv" >/dev/null
sleep 2 # for followers and compaction
echo "roster import: $((($(cpu) - before) / $(wc -l <"$work/rosters.csv") / NODES)) µs of CPU per contact pair and node"
