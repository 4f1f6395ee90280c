#!/usr/bin/env bash
# The web console and the web chat in a headless Chromium, on a cluster of three. `make browser-test`.
#
#   testdata/browser/run.sh             visits every page as a newcomer would, and stops a node meanwhile
#   ONLY='chat chat-basics' testdata/browser/run.sh  runs only the named scripts
#   OTHERS=yes testdata/browser/run.sh  tries another web client, converse.js, instead, and kills its node
#   SSO=only testdata/browser/run.sh    tests only single sign-on, with SimpleSAMLphp; SSO=keycloak: with Keycloak (needs Java and Maven)
#   RESTORE=only testdata/browser/run.sh  tests only a legal hold across a restore, with PostgreSQL
#   SOFTPHONE=only testdata/browser/run.sh  tests the softphone instead, with Kamailio and baresip
#   GALENE=DIR ONLY=chat-galene testdata/browser/run.sh  tests meetings with the Galène that was built from its source in DIR
#   CISCO=only testdata/browser/run.sh  tests only the migration from Cisco IM and Presence; DEB=FILE installs that package for it
#   ONLY=demo testdata/browser/run.sh   tests only the demo of make run DEMO=1; SHOTS=DIR saves screenshots of its steps
#   testdata/browser/run.sh DIR         takes the pictures of the operator guide instead, into DIR, those of the chat into DIR/../chat,
#                                       and those of the README into DIR/../../pictures
#   testdata/browser/run.sh --install   only installs what the tests need; --install-browser: only Chromium and its driver
#
# API_EXAMPLES is the number of random requests for each REST API operation (default 20).
# PYTHON is the interpreter of a virtual environment for slixmpp (default: one in .cache/).
# Chromium, Firefox, WebKitGTK and Gajim come from the system's packages; what drives them goes into .cache/ and is kept.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
ROOT=$(cd "$HERE/../.." && pwd)
BIN=${BIN:-$ROOT/bin}
PORTS=${PORTS:-10900} # added to the usual ports of a cluster
export BROWSER_MODULES=$ROOT/.cache/browser

fail() {
	echo "browser: $*" >&2
	exit 1
}

. "$HERE/../packages.sh"
command -v chromium >/dev/null || packages chromium
command -v npm >/dev/null || fail "Node.js and npm are required; see CONTRIBUTING.md"
if ! cmp -s "$HERE/package.json" "$BROWSER_MODULES/installed.json"; then
	rm -rf "$BROWSER_MODULES"
	mkdir -p "$BROWSER_MODULES"
	cp "$HERE/package.json" "$BROWSER_MODULES/"
	npm install --prefix "$BROWSER_MODULES" --engine-strict --no-package-lock --no-audit --no-fund --loglevel error || fail "the packages cannot be installed"
	cp "$HERE/package.json" "$BROWSER_MODULES/installed.json"
fi
[ "${1:-}" != --install-browser ] || exit 0
PROBE=$ROOT/.cache/api
install_probe() {
	[ ! -x "$PROBE/bin/schemathesis" ] || return 0
	python3 -m venv "$PROBE" || fail "python3 and its venv are needed (Debian: apt-get install python3-venv)"
	"$PROBE/bin/pip" install --quiet schemathesis==4.32.5 || fail "schemathesis cannot be installed"
}
export PYTHON=${PYTHON:-$ROOT/.cache/slixmpp/bin/python}
install_slixmpp() {
	[ -x "$PYTHON" ] || python3 -m venv "$ROOT/.cache/slixmpp"
	"$PYTHON" -m pip install --quiet --disable-pip-version-check "$(grep '^slixmpp==' "$HERE/../interop/requirements.txt")" || fail "slixmpp cannot be installed"
}
IDP_PACKAGES=(simplesamlphp php-cli php-xml php-mbstring openssl)
DESKTOP_PACKAGES=(webkit2gtk-driver gajim xvfb xdotool dbus-daemon)
if [ "${SOFTPHONE:-}" = only ]; then
	packages kamailio kamailio-tls-modules kamailio-presence-modules kamailio-sqlite-modules baresip-core sip-tester firefox-esr
	[ "${1:-}" != --install ] || exit 0
	ONLY='chat-softphone softphone softphone-voicemail'
fi
if [ "${1:-}" = --install ]; then
	packages firefox-esr libnss3-tools profanity tmux slapd ldap-utils postgresql "${IDP_PACKAGES[@]}" "${DESKTOP_PACKAGES[@]}"
	install_probe
	install_slixmpp
	exit
fi
[ -x "$BIN/musterd" ] || fail "no $BIN/musterd: run make build first"

WORK=$(mktemp -d /tmp/browser.XXXXXX)
dissolve() {
	local status=$?
	if kill -INT "${DEMO:-}" 2>/dev/null; then
		wait "$DEMO" || true
	fi
	if [ $status != 0 ]; then
		tail -n 5 "$WORK"/*log "$WORK"/run/*/musterd.log >&2 2>/dev/null || true
	fi
	rm -rf "$WORK"
}
trap dissolve EXIT
trap 'exit 130' INT TERM
# The migration sets up its own cluster, so it runs before the demo cluster starts.
if [ $# = 0 ] && [ -z "${OTHERS:-}${SSO:-}${RESTORE:-}${ONLY:-}" ]; then
	packages slapd postgresql openssl
	PORTS=$PORTS CLUSTER=$WORK/cluster.json node "$HERE/from-cisco.mjs"
	[ "${CISCO:-}" != only ] || exit 0
	rm -rf "${WORK:?}"/*
	chmod 700 "$WORK"
fi
start_cluster() {
	"$BIN/muster" demo run --binary "$BIN/musterd" --dir "$WORK/run" --domain example.test --ports "$PORTS" --clean "$@" >"$WORK/log" 2>&1 &
	DEMO=$!
	local tries=0
	until grep -qs 'What to do next' "$WORK/log"; do
		kill -0 $DEMO 2>/dev/null || fail "the cluster did not come up"
		tries=$((tries + 1))
		[ $tries -lt 2400 ] || fail "the cluster did not come up within four minutes"
		sleep 0.1
	done
}
FAILED=()
# try NAME: runs a script. The run continues after a failure, so that it shows all of them.
try() {
	local start=$SECONDS
	node "$HERE/$1.mjs" || FAILED+=("$1")
	echo "     $1 took $((SECONDS - start)) s"
}
report() {
	[ ${#FAILED[@]} = 0 ] || fail "failed: ${FAILED[*]}. The scripts share a cluster, so one failure can cause the next; repeat one with ONLY=NAME"
}
export BIN NODE_EXTRA_CA_CERTS=$WORK/run/ca.pem CLUSTER=$WORK/run/cluster.json

# The simulated company has a cluster of its own.
if [ "${ONLY:-}" = demo ] || [ -z "${OTHERS:-}${SSO:-}${RESTORE:-}${ONLY:-}" ]; then
	[ $# = 0 ] || packages fonts-wqy-microhei fonts-noto-color-emoji
	start_cluster --people
	node "$HERE/demo.mjs" "$WORK/log" ${1:+"$1/../../pictures"}
	[ "${ONLY:-}" != demo ] || exit 0
	kill -INT $DEMO
	wait $DEMO
	rm "$WORK/log"
fi

start_cluster --nodes "${DEMO_NODES:-3}"
if [ $# != 0 ]; then
	packages fonts-wqy-microhei # for the label of the language switch
	node "$HERE/pictures.mjs" "$1"
	node "$HERE/ward.mjs" "$1/../chat"
	exit
fi
if [ -n "${ONLY:-}" ]; then
	[[ $ONLY != *chat-duties* && $ONLY != *chat-departments* ]] || install_slixmpp
	for name in $ONLY; do try "$name"; done
	report
	exit
fi
if [ -n "${OTHERS:-}" ]; then
	VERSION=14.0.0 # as its makers built it; npm cannot install what it is built from
	export CONVERSE=$BROWSER_MODULES/converse-$VERSION
	if [ ! -d "$CONVERSE" ]; then
		rm -rf "$BROWSER_MODULES/package"
		(cd "$BROWSER_MODULES" && npm pack --silent "converse.js@$VERSION" && tar xzf "converse.js-$VERSION.tgz" package/dist && rm "converse.js-$VERSION.tgz") >/dev/null ||
			fail "converse.js cannot be fetched"
		mv "$BROWSER_MODULES/package/dist" "$CONVERSE"
	fi
	node "$HERE/converse.mjs"
	exit
fi
if [ "${SSO:-}" = keycloak ]; then
	VERSION=26.7.3
	export KEYCLOAK_HOME=$ROOT/.cache/keycloak-$VERSION
	if [ ! -d "$KEYCLOAK_HOME" ]; then
		mvn --quiet dependency:copy "-Dartifact=org.keycloak:keycloak-quarkus-dist:$VERSION:tar.gz" "-DoutputDirectory=$WORK" || fail "Keycloak cannot be fetched"
		tar xzf "$WORK"/keycloak-*.tar.gz -C "$ROOT/.cache"
	fi
	install_slixmpp
	node "$HERE/keycloak.mjs"
	exit
fi
if [ "${RESTORE:-}" = only ]; then
	node "$HERE/restore.mjs"
	exit
fi
packages "${IDP_PACKAGES[@]}"
if [ "${SSO:-}" = only ]; then
	node "$HERE/sso.mjs"
	exit
fi
try manual
try newcomer
try chat-login
try administration
try chat
packages profanity tmux # what somebody at a terminal talks with
try walk
packages slapd
try integrations
try chat-compose
try chat-sending
try chat-actions
try chat-finding
try chat-reading
try chat-webhooks
try chat-large-room
try chat-basics
try chat-membership
try chat-contacts
try chat-links
try chat-sidebar
try chat-languages
try chat-alerts
packages libnss3-tools
try chat-worker
try chat-presence
try chat-screen
packages firefox-esr
try chat-firefox
packages "${DESKTOP_PACKAGES[@]}"
try chat-webkit
try chat-gajim
try chat-reopen
try chat-people
try migration
try chat-day
try chat-failover
install_slixmpp
try chat-duties
try sso
try compliance
try live
try restore
packages ldap-utils
try chat-departments

# The interface for programs keeps to its own description, for whatever a program sends.
install_probe
TOKEN=$("$BIN/muster" --data "$WORK/run/node1/data" token create probe --role help-desk | sed -n 's/^token *//p')
ADDRESS=$(sed -n 's/.*"https": "\(.*\)".*/\1/p' "$CLUSTER" | head -1)
cd "$WORK" # it leaves files where it runs
"$PROBE/bin/schemathesis" run "https://$ADDRESS/api/openapi.json" --header "Authorization: Bearer $TOKEN" --tls-verify "$WORK/run/ca.pem" --max-examples "${API_EXAMPLES:-20}" --exclude-path-regex '/events$' --phases coverage,fuzzing \
	--checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,unsupported_method,ignored_auth >"$WORK/api.log" ||
	{ cat "$WORK/api.log"; fail "the interface does not do as it says"; }
echo "ok   the interface for programs"
report
