#!/usr/bin/env bash
# The audit export against rsyslog, on three nodes.
set -euo pipefail
HERE=$(dirname "$0")

fail() {
	echo "siem: $*" >&2
	exit 1
}

# shellcheck source=/dev/null
. "$HERE/../packages.sh"
packages rsyslog rsyslog-gnutls openssl
[ "${1:-}" != --install ] || exec "$HERE/../browser/run.sh" --install-browser
ONLY=../security/siem DEMO_NODES=3 exec "$HERE/../browser/run.sh"
