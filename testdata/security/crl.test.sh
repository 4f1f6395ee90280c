#!/usr/bin/env bash
# Tests certificate revocation with openssl ca, Prosody and OpenLDAP.
set -euo pipefail
cd "$(dirname "$0")"
fail() {
	echo "crl: $*" >&2
	exit 1
}
# shellcheck source=/dev/null
. ../packages.sh
packages openssl python3 prosody lua-unbound slapd ldap-utils
[ "${1:-}" != --install ] || exit 0
PYTHONPATH=../interop exec python3 -B tls_revocation.py
