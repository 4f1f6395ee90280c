#!/usr/bin/env bash
# Tests the web console and the web chat in a headless Chromium. Each script gets a new cluster of three nodes.
#
#   testdata/browser/run.sh             runs the scripts that --list prints: `make suite NAME=browser`
#   ONLY='chat sso' testdata/browser/run.sh  runs the named scripts. These run only when they are named:
#       chat-calls*, chat-group-calls, *softphone*  the suites `calls` and `softphone`
#       converse                        another web client, converse.js, whose node is killed
#       keycloak                        single sign-on with Keycloak (needs Java and Maven)
#       chat-galene                     meetings with the Galène that was built from its source in the directory GALENE
#   testdata/browser/run.sh DIR         takes the pictures of the operator guide instead, into DIR, those of the chat into DIR/../chat,
#                                       and those of the README into DIR/../../pictures
#   testdata/browser/run.sh --install   only installs what the scripts need; --install-browser: only Chromium and its driver
#
# DEB is a package that from-cisco installs instead of building one. SHOTS is a directory for screenshots of demo's steps.
# API_EXAMPLES is the number of random requests that api sends for each REST API operation (default 20).
# PYTHON is the interpreter of a virtual environment for slixmpp (default: one in .cache/).
# Chromium, Firefox, WebKitGTK and Gajim come from the system's packages; what drives them goes into .cache/ and is kept.
set -euo pipefail

SCRIPTS='from-cisco demo manual newcomer chat-login administration chat walk integrations chat-compose chat-sending
	chat-actions chat-finding chat-reading chat-webhooks chat-large-room chat-basics chat-membership chat-contacts chat-links
	chat-sidebar chat-languages chat-alerts chat-worker chat-presence chat-screen chat-firefox chat-webkit chat-gajim
	chat-reopen chat-people migration chat-day chat-failover chat-duties sso compliance live conditions restore chat-departments api'
if [ "${1:-}" = --list ]; then
	echo $SCRIPTS
	exit
fi
SCRIPTS=${ONLY:-$SCRIPTS}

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
install_converse() {
	local version=14.0.0 # as its makers built it; npm cannot install what it is built from
	export CONVERSE=$BROWSER_MODULES/converse-$version
	[ ! -d "$CONVERSE" ] || return 0
	rm -rf "$BROWSER_MODULES/package"
	(cd "$BROWSER_MODULES" && npm pack --silent "converse.js@$version" && tar xzf "converse.js-$version.tgz" package/dist && rm "converse.js-$version.tgz") >/dev/null ||
		fail "converse.js cannot be fetched"
	mv "$BROWSER_MODULES/package/dist" "$CONVERSE"
}
install_keycloak() {
	local version=26.7.3
	export KEYCLOAK_HOME=$ROOT/.cache/keycloak-$version
	[ ! -d "$KEYCLOAK_HOME" ] || return 0
	mvn --quiet dependency:copy "-Dartifact=org.keycloak:keycloak-quarkus-dist:$version:tar.gz" "-DoutputDirectory=$ROOT/.cache" || fail "Keycloak cannot be fetched"
	tar xzf "$ROOT"/.cache/keycloak-*.tar.gz -C "$ROOT/.cache"
	rm "$ROOT"/.cache/keycloak-*.tar.gz
}
# install SCRIPT: installs what a script needs besides Chromium.
install() {
	case $1 in
	api) install_probe ;;
	chat-calls-firefox | chat-firefox) packages firefox-esr libnss3-tools ;;
	chat-departments) packages slapd ldap-utils && install_slixmpp ;;
	chat-duties) install_slixmpp ;;
	chat-gajim | chat-webkit) packages webkit2gtk-driver gajim xvfb xdotool dbus-daemon ;;
	chat-worker) packages libnss3-tools ;;
	conditions) packages slapd ;;
	converse) install_converse ;;
	from-cisco | integrations | restore) packages slapd postgresql openssl ;;
	keycloak) install_keycloak && install_slixmpp ;;
	*softphone*) packages kamailio kamailio-tls-modules kamailio-presence-modules kamailio-sqlite-modules baresip-core sip-tester firefox-esr ;;
	sso) packages simplesamlphp php-cli php-xml php-mbstring openssl ;;
	walk) packages profanity tmux ;;
	esac
}
if [ $# = 0 ] || [ "$1" = --install ]; then
	for name in $SCRIPTS; do install "$name"; done
fi
[ "${1:-}" != --install ] || exit 0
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
stop_cluster() {
	if kill -INT "${DEMO:-}" 2>/dev/null; then
		wait "$DEMO" || true
	fi
	DEMO=
	rm -rf "${WORK:?}"/*
	chmod 700 "$WORK"
}
export BIN NODE_EXTRA_CA_CERTS=$WORK/run/ca.pem CLUSTER=$WORK/run/cluster.json

if [ $# != 0 ]; then
	packages fonts-wqy-microhei fonts-noto-color-emoji
	start_cluster --people
	node "$HERE/demo.mjs" "$WORK/log" "$1/../../pictures"
	stop_cluster
	start_cluster --nodes 3
	node "$HERE/pictures.mjs" "$1"
	node "$HERE/ward.mjs" "$1/../chat"
	exit
fi

# The REST API keeps to its own description, whatever a client sends.
probe_api() (
	token=$("$BIN/muster" --data "$WORK/run/node1/data" token create probe --role help-desk | sed -n 's/^token *//p')
	address=$(sed -n 's/.*"https": "\(.*\)".*/\1/p' "$CLUSTER" | head -1)
	cd "$WORK" # it leaves files where it runs
	"$PROBE/bin/schemathesis" run "https://$address/api/openapi.json" --header "Authorization: Bearer $token" --tls-verify "$WORK/run/ca.pem" --max-examples "${API_EXAMPLES:-20}" --exclude-path-regex '/events$' --phases coverage,fuzzing \
		--checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance,unsupported_method,ignored_auth
)
run() {
	case $1 in
	from-cisco) env -u NODE_EXTRA_CA_CERTS PORTS="$PORTS" CLUSTER="$WORK/cluster.json" node "$HERE/from-cisco.mjs" ;; # sets up its own cluster
	demo) start_cluster --people && node "$HERE/demo.mjs" "$WORK/log" ;;
	api) start_cluster --nodes 3 && probe_api ;;
	*) start_cluster --nodes "${DEMO_NODES:-3}" && node "$HERE/$1.mjs" ;;
	esac
}
FAILED=()
for name in $SCRIPTS; do
	stop_cluster
	start=$SECONDS
	run "$name" || FAILED+=("$name")
	echo "     $name took $((SECONDS - start)) s"
done
[ ${#FAILED[@]} = 0 ] || fail "failed: ${FAILED[*]}; repeat one with ONLY=NAME"
