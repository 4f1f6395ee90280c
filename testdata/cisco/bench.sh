#!/usr/bin/env bash
# Imports one-to-one messages among 1,000 users from PostgreSQL into a demo cluster, twice. `make bench NAME=cisco`.
#
#   testdata/cisco/bench.sh MESSAGES NODES
set -euo pipefail
messages=$1 nodes=$2 url=postgresql://muster:muster@127.0.0.1:25432/muster
testdata/postgres.sh --install
dir=$(mktemp -d)
chmod 755 "$dir"
testdata/postgres.sh "$dir/postgres" 25432 >"$dir/postgres.log" 2>&1 &
postgres=$!
bin/muster demo run --dir "$dir/run" --nodes "$nodes" --users 1000 --ports 20000 >"$dir/demo.log" 2>&1 &
demo=$!
trap 'kill -INT "$postgres" || true; kill "$demo" || true; wait; rm -rf "$dir"' EXIT
export MUSTER_DATA=$dir/run/node1/data
until psql -c '' "$url" && bin/muster user show user1000@example.test; do
	kill -0 "$postgres" "$demo"
	sleep 2
done >/dev/null 2>&1

psql -q -v ON_ERROR_STOP=1 -f testdata/cisco/database.sql -f - "$url" <<SQL
TRUNCATE tc_rooms, tc_users, tc_msgarchive, jm;
INSERT INTO jm (to_jid, from_jid, sent_date, msg_type, direction, body_string, message_string)
SELECT recipient, sender, timestamp '2020-01-01' + n * interval '1 s', 'c', 'I', body,
       format('<message from=''%s'' to=''%s'' type=''chat'' id=''uid:%s''><body>%s</body><thread>connect%s</thread></message>', sender, recipient, n, body, n % 977)
  FROM generate_series(1, $messages) n, format('user%s@example.test/jabber_1', n % 1000 + 1) sender,
       format('user%s@example.test', (n + n % 7 + 1) % 1000 + 1) recipient, repeat(md5(n::text) || ' ', 3) body;
SQL

node_ticks() { for pid in $(pgrep -P "$demo"); do cat "/proc/$pid/stat"; done | awk '{ sum += $14 + $15 } END { print sum }'; }
for run in import repeat; do
	before=$(node_ticks)
	python3 - "$run" "$messages" bin/muster cisco import --history archives --quiet "$url" <<'PYTHON'
import resource, subprocess, sys, time
messages: int = int(sys.argv[2])
begun: float = time.monotonic()
subprocess.run(sys.argv[3:], check=True)
used: resource.struct_rusage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(f"{sys.argv[1]}: {messages / (time.monotonic() - begun):.0f} messages/s; CLI: {(used.ru_utime + used.ru_stime) / messages * 1e6:.0f} µs CPU per message, {used.ru_maxrss >> 10} MiB")
PYTHON
	echo "$run: nodes: $((($(node_ticks) - before) * 1000000 / $(getconf CLK_TCK) / messages)) µs CPU per message"
done
