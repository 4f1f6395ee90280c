#!/usr/bin/env bash
# Foreign clients on a cluster of three, with nodes killed. `make suite NAME=interop`.
#
#   testdata/interop/run.sh [run/cluster.json]     runs the parts that --list prints, or those that ONLY names
#
# SAMBA=no leaves out Samba's Active Directory, which needs root. PARTS selects steps of two_clients.py (default abc).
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

status=0
# py SCRIPT...: runs scripts against the cluster. alone SCRIPT...: runs scripts that start their own.
py() { for script; do "$VENV/bin/python" "$HERE/$script.py" "$CLUSTER" || status=1; done; }
alone() { for script; do "$VENV/bin/python" "$HERE/$script.py" || status=1; done; }

part_profanity() { "$HERE/profanity.sh" "$CLUSTER" || status=1; }
part_conformance() { py conformance; }
part_javascript() {
	install_javascript
	CA=$(PYTHONPATH=$HERE "$VENV/bin/python" -c 'import sys; from cluster import Cluster; print(Cluster(sys.argv[1], sys.argv[2]).ca)' "$CLUSTER" "$ROOT")
	NODE_EXTRA_CA_CERTS=$CA INTEROP_MODULES=$MODULES node "$HERE/tokens.mjs" "$CLUSTER" || status=1
	NODE_EXTRA_CA_CERTS=$CA INTEROP_MODULES=$MODULES node --no-warnings "$HERE/web.mjs" "$CLUSTER" || status=1
}
part_messages() { py archive rooms publish keeping; }
part_directory() { py directory colleagues; }
part_directory-limits() { alone hardened_directory large_directory; }
part_active-directory() { [ "${SAMBA:-yes}" = no ] || alone active_directory; }
part_callmanager() { py callmanager company; }
part_phones() {
	packages kamailio baresip-core
	py phones call_control
}
part_sip-federation() {
	packages sip-tester baresip-core kamailio kamailio-tls-modules kamailio-presence-modules
	py sip_federation
}
part_services() {
	packages coturn prometheus-alertmanager
	py turn calendar_server policy component alertmanager
}
part_smack() { "$HERE/smack/run.sh" "$CLUSTER" || status=1; }
part_federation() {
	packages prosody lua-unbound ejabberd
	alone federation shared_domain
}
part_peering() { alone peering; }
part_migration() {
	packages prosody lua-unbound ejabberd
	py migration
}
part_files() {
	packages openssh-server
	bring_minio
	py files outside
}
part_jabber() { py webservices jabber_tokens; }
part_failover() {
	py resume
	"$VENV/bin/python" "$HERE/two_clients.py" "$CLUSTER" --parts "${PARTS:-abc}" || status=1
}

ALL=$(sed -n 's/^part_\([a-z-]*\)().*/\1/p' "$0")
if [ "$CLUSTER" = --list ]; then
	echo $ALL
	exit
fi

command -v python3 >/dev/null || fail "python3 is needed"
if ! cmp -s "$HERE/requirements.txt" "$VENV/requirements.txt"; then
	rm -rf "$VENV"
	python3 -m venv "$VENV" || fail "python3 cannot make a virtual environment (Debian: apt-get install python3-venv)"
	"$VENV/bin/pip" install --quiet --disable-pip-version-check -r "$HERE/requirements.txt" || fail "slixmpp cannot be installed"
	cp "$HERE/requirements.txt" "$VENV/requirements.txt"
fi
[ "$CLUSTER" != --install-slixmpp ] || exit 0

install_javascript() {
	! cmp -s "$HERE/package.json" "$MODULES/installed.json" || return 0
	command -v npm >/dev/null || fail "Node.js and npm are required; see CONTRIBUTING.md"
	rm -rf "$MODULES"
	mkdir -p "$MODULES"
	cp "$HERE/package.json" "$MODULES/"
	npm install --prefix "$MODULES" --engine-strict --no-package-lock --no-audit --no-fund --loglevel error || fail "xmpp.js cannot be installed"
	cp "$HERE/package.json" "$MODULES/installed.json"
}

if [ "$CLUSTER" = --install ]; then
	packages coturn profanity tmux slapd ldap-utils sip-tester baresip-core prosody lua-unbound ejabberd openssh-server kamailio kamailio-tls-modules kamailio-presence-modules
	packages prometheus-alertmanager
	[ "${SAMBA:-yes}" = no ] || packages samba-ad-dc samba-ad-provision samba-dsdb-modules samba-vfs-modules ldb-tools
	install_javascript
	bring_minio
	exec "$HERE/smack/run.sh" --install
fi

if [ -z "$CLUSTER" ]; then
	[ -x "$BIN/musterd" ] || fail "no $BIN/musterd: run make build first"
	found
fi
[ -r "$CLUSTER" ] || fail "cannot read $CLUSTER"

for name in ${ONLY:-$ALL}; do
	declare -F "part_$name" >/dev/null || fail "there is no part $name; the parts are:" $ALL
	"part_$name"
done
exit $status
