#!/usr/bin/env bash
# Foreign clients on a cluster of three, with nodes killed. `make interop`.
#
#   testdata/interop/run.sh [run/cluster.json]     PARTS=abc by default, PROFANITY=no leaves the terminal client out, CONFORMANCE=no the rules, TOKENS=no the JavaScript client, ARCHIVE=no the archive, PUBLISH=no what clients publish, FILES=no files, DIRECTORY=no the passwords of a directory, SAMBA=no groups and walls from Samba's Active Directory (needs root), CALLMANAGER=no the people of a call manager, PHONES=no SIP phones, SIP_FEDERATION=no Kamailio and SIPp as federated servers, TURN=no coturn's clients, CALENDAR=no calendars, SMACK=no Smack's own tests, FEDERATION=no other servers, PEERING=no peer clusters, MIGRATION=no imports from ejabberd and Prosody
#
# With --install it only installs what the tests need, and with --install-slixmpp only the Python packages.
# Without a file it brings a cluster of its own up in a scratch folder, and down again.
# slixmpp goes into a virtual environment under .cache/ that is kept, xmpp.js beside it.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
ROOT=$(cd "$HERE/../.." && pwd)
CLUSTER=${1:-}
export BIN=${BIN:-$ROOT/bin}
PORTS=${PORTS:-10200} # added to the usual ports of a cluster of our own
VENV=$ROOT/.cache/interop
MODULES=$ROOT/.cache/interop-js
export PYTHONDONTWRITEBYTECODE=1

fail() {
	echo "interop: $*" >&2
	exit 1
}

# found: brings three nodes up and waits until they are described.
found() {
	local tries=0
	WORK=$(mktemp -d /tmp/interop.XXXXXX)
	trap dissolve EXIT
	trap 'exit 130' INT TERM
	(cd "$ROOT" && exec "$BIN/muster" demo run --binary "$BIN/musterd" --dir "$WORK/run" --nodes 3 --domain example.test --users 6 --ports "$PORTS") >"$WORK/log" 2>&1 &
	DEMO=$!
	until grep -q 'What to do next' "$WORK/log"; do
		kill -0 $DEMO 2>/dev/null || fail "the cluster did not come up: $(tail -5 "$WORK/log")"
		tries=$((tries + 1))
		[ $tries -lt 1200 ] || fail "the cluster did not come up within two minutes: $(tail -5 "$WORK/log")"
		sleep 0.1
	done
	CLUSTER=$WORK/run/cluster.json
}

dissolve() {
	local status=$?
	if kill -INT "$DEMO" 2>/dev/null; then
		wait "$DEMO" || true
	fi
	if [ $status != 0 ]; then
		echo "interop: the nodes' messages:" >&2
		tail -n 15 "$WORK"/log "$WORK"/run/*.log "$WORK"/run/*/*.log >&2 2>/dev/null || true
	fi
	rm -rf "$WORK"
}

. "$HERE/../packages.sh"

# bring_minio: names a MinIO, which is brought from conda-forge where micromamba is. Without either the bucket is passed over.
bring_minio() {
	local place=$ROOT/.cache/minio
	if [ -z "${MINIO:-}" ] && ! command -v minio >/dev/null && command -v micromamba >/dev/null; then
		[ -x "$place/bin/minio" ] || micromamba create --quiet --yes --prefix "$place" --channel conda-forge minio-server >/dev/null || return 0
		export MINIO=$place/bin/minio
	fi
}

command -v python3 >/dev/null || fail "python3 is needed"
if ! cmp -s "$HERE/requirements.txt" "$VENV/requirements.txt"; then
	rm -rf "$VENV"
	python3 -m venv "$VENV" || fail "python3 cannot make a virtual environment (Debian: apt-get install python3-venv)"
	"$VENV/bin/pip" install --quiet --disable-pip-version-check -r "$HERE/requirements.txt" || fail "slixmpp cannot be installed"
	cp "$HERE/requirements.txt" "$VENV/requirements.txt"
fi
[ "$CLUSTER" != --install-slixmpp ] || exit 0

if [ "${TOKENS:-yes}" != no ] && ! cmp -s "$HERE/package.json" "$MODULES/installed.json"; then
	command -v npm >/dev/null || fail "Node.js and npm are required; see CONTRIBUTING.md"
	rm -rf "$MODULES"
	mkdir -p "$MODULES"
	cp "$HERE/package.json" "$MODULES/"
	npm install --prefix "$MODULES" --engine-strict --no-package-lock --no-audit --no-fund --loglevel error || fail "xmpp.js cannot be installed"
	cp "$HERE/package.json" "$MODULES/installed.json"
fi

if [ "$CLUSTER" = --install ]; then
	packages coturn profanity tmux slapd ldap-utils sip-tester baresip-core prosody lua-unbound ejabberd openssh-server kamailio kamailio-tls-modules kamailio-presence-modules
	packages prometheus-alertmanager
	[ "${SAMBA:-yes}" = no ] || packages samba-ad-dc samba-ad-provision samba-dsdb-modules samba-vfs-modules ldb-tools
	bring_minio
	exec "$HERE/smack/run.sh" --install
fi

if [ -z "$CLUSTER" ]; then
	[ -x "$BIN/musterd" ] || fail "no $BIN/musterd: run make build first"
	found
fi
[ -r "$CLUSTER" ] || fail "cannot read $CLUSTER"

status=0
if [ "${PROFANITY:-yes}" != no ]; then
	"$HERE/profanity.sh" "$CLUSTER" || status=1
fi
if [ "${CONFORMANCE:-yes}" != no ]; then
	BIN=$BIN "$VENV/bin/python" "$HERE/conformance.py" "$CLUSTER" || status=1
fi
if [ "${TOKENS:-yes}" != no ]; then
	CA=$(PYTHONPATH=$HERE "$VENV/bin/python" -c 'import sys; from cluster import Cluster; print(Cluster(sys.argv[1], sys.argv[2]).ca)' "$CLUSTER" "$ROOT")
	NODE_EXTRA_CA_CERTS=$CA INTEROP_MODULES=$MODULES node "$HERE/tokens.mjs" "$CLUSTER" || status=1
	NODE_EXTRA_CA_CERTS=$CA INTEROP_MODULES=$MODULES node --no-warnings "$HERE/web.mjs" "$CLUSTER" || status=1
fi
if [ "${ARCHIVE:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/archive.py" "$CLUSTER" || status=1
fi
"$VENV/bin/python" "$HERE/rooms.py" "$CLUSTER" || status=1
if [ "${PUBLISH:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/publish.py" "$CLUSTER" || status=1
	"$VENV/bin/python" "$HERE/keeping.py" "$CLUSTER" || status=1
fi
if [ "${DIRECTORY:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/directory.py" "$CLUSTER" || status=1
	"$VENV/bin/python" "$HERE/colleagues.py" "$CLUSTER" || status=1
	"$VENV/bin/python" "$HERE/hardened_directory.py" || status=1
	"$VENV/bin/python" "$HERE/large_directory.py" || status=1
fi
if [ "${SAMBA:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/active_directory.py" || status=1
fi
if [ "${CALLMANAGER:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/callmanager.py" "$CLUSTER" || status=1
	"$VENV/bin/python" "$HERE/company.py" "$CLUSTER" || status=1
fi
if [ "${PHONES:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/phones.py" "$CLUSTER" || status=1
	packages kamailio baresip-core
	"$VENV/bin/python" "$HERE/call_control.py" "$CLUSTER" || status=1
fi
if [ "${SIP_FEDERATION:-yes}" != no ]; then
	packages sip-tester baresip-core kamailio kamailio-tls-modules kamailio-presence-modules
	"$VENV/bin/python" "$HERE/sip_federation.py" "$CLUSTER" || status=1
fi
if [ "${TURN:-yes}" != no ]; then
	packages coturn
	"$VENV/bin/python" "$HERE/turn.py" "$CLUSTER" || status=1
fi
if [ "${CALENDAR:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/calendar_server.py" "$CLUSTER" || status=1
fi
"$VENV/bin/python" "$HERE/policy.py" "$CLUSTER" || status=1
"$VENV/bin/python" "$HERE/component.py" "$CLUSTER" || status=1
packages prometheus-alertmanager
"$VENV/bin/python" "$HERE/alertmanager.py" "$CLUSTER" || status=1
if [ "${SMACK:-yes}" != no ]; then
	"$HERE/smack/run.sh" "$CLUSTER" || status=1
fi
if [ "${FEDERATION:-yes}" != no ]; then
	packages prosody lua-unbound ejabberd
	"$VENV/bin/python" "$HERE/federation.py" || status=1
	"$VENV/bin/python" "$HERE/shared_domain.py" || status=1
fi
if [ "${PEERING:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/peering.py" || status=1
fi
if [ "${MIGRATION:-yes}" != no ]; then
	packages prosody lua-unbound ejabberd
	"$VENV/bin/python" "$HERE/migration.py" "$CLUSTER" || status=1
fi
if [ "${FILES:-yes}" != no ]; then
	"$VENV/bin/python" "$HERE/files.py" "$CLUSTER" || status=1
	packages openssh-server
	bring_minio
	"$VENV/bin/python" "$HERE/outside.py" "$CLUSTER" || status=1
fi
"$VENV/bin/python" "$HERE/webservices.py" "$CLUSTER" || status=1
"$VENV/bin/python" "$HERE/jabber_tokens.py" "$CLUSTER" || status=1
"$VENV/bin/python" "$HERE/resume.py" "$CLUSTER" || status=1
"$VENV/bin/python" "$HERE/two_clients.py" "$CLUSTER" --parts "${PARTS:-abc}" || status=1
exit $status
