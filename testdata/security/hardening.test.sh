#!/usr/bin/env bash
# Installs a cluster, hardens it with the commands of docs/operator/hardening.md, and chats with slixmpp.
set -euo pipefail
cd "$(dirname "$0")/../.."
fail() {
	echo "hardening: $*" >&2
	exit 1
}
# shellcheck source=/dev/null
. testdata/packages.sh
packages rsyslog rsyslog-gnutls openssl
testdata/interop/run.sh --install-slixmpp
[ "${1:-}" != --install ] || exit 0
PYTHONPATH=testdata/interop exec .cache/interop/bin/python -B testdata/security/hardening.py
