#!/usr/bin/env bash
# Smack's own integration tests on a cluster: smack/run.sh run/cluster.json. What is not run stands in exceptions.txt.
# TESTS=PubSubIntegrationTest runs only the named classes or methods, comma-separated.
#
# Needs Java and Maven. Smack is kept under .cache/.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
CACHE=$(cd "$HERE/../../.." && pwd)/.cache/interop-smack
RELEASE=$(sed -n 's/.*<maven.compiler.release>\([0-9]*\)<.*/\1/p' "$HERE/pom.xml")
CLUSTER=$1
WORK=$(mktemp -d /tmp/smack.XXXXXX)
LOG=$WORK/log
BIN=${BIN:-$HERE/../../../bin}
trap 'rm -rf "$WORK"' EXIT

fail() {
	echo "smack: $*" >&2
	exit 1
}

if ! command -v javac >/dev/null || ! command -v mvn >/dev/null; then
	fail "a JDK and Maven are required; see CONTRIBUTING.md"
fi
if ! cmp -s "$HERE/pom.xml" "$CACHE/pom.xml"; then
	rm -rf "$CACHE"
	mkdir -p "$CACHE"
	mvn -B -q -f "$HERE/pom.xml" dependency:copy-dependencies -DoutputDirectory="$CACHE/jars" >"$LOG" 2>&1 || fail "Smack cannot be installed: $(tail -5 "$LOG")"
	cp "$HERE/pom.xml" "$CACHE/"
fi

[ "$CLUSTER" != --install ] || exit 0
DATA=$(python3 -c 'import json, sys; print(json.load(open(sys.argv[1]))["nodes"][0]["data"])' "$CLUSTER")
trap 'rm -rf "$WORK"; "$BIN/muster" --data "$DATA" settings reset presence.max_updates >/dev/null' EXIT

# The tests change presence more often than a person does, and wait for each change.
"$BIN/muster" --data "$DATA" settings set presence.max_updates 0 >/dev/null

# The administrator makes the accounts; the tests' connections are spread over the nodes.
arguments=$(python3 - "$CLUSTER" <<'PY'
import json, os, sys
cluster = json.load(open(sys.argv[1]))
port = lambda node, name: node["addresses"][name].rpartition(":")[2]
nodes, admin = cluster["nodes"], cluster["admin"]
print(admin["jid"].partition("@")[0], admin["password"], cluster["domain"], os.path.abspath(cluster["ca"]), port(nodes[0], "https"), *(port(n, "client") for n in nodes))
PY
)
read -r admin password domain ca https ports <<<"$arguments"
# Over TCP there are two clients. The modular one is left out: it may forget to open its stream after STARTTLS.
# shellcheck disable=SC2086 # several ports
java --source "$RELEASE" -Dtests="${TESTS:-}" -Djava.io.tmpdir="$WORK" -cp "$CACHE/jars/*" -Dsinttest.adminAccountUsername="$admin" -Dsinttest.adminAccountPassword="$password" \
	-Dsinttest.securityMode=required -Dsinttest.replyTimeout="${REPLY:-20000}" -Dsinttest.enabledConnections=tcp,modular-websocket-okhttp,modular-websocket-java11 \
	"$HERE/Smack.java" "$domain" "$ca" "$HERE/exceptions.txt" "$LOG" "wss://$domain:$https/xmpp-websocket" $ports 2>"$LOG.err" || {
	grep -v SLF4J "$LOG.err" | tail -20 >&2
	exit 1
}
