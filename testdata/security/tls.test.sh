#!/usr/bin/env bash
# Tests the TLS profiles with openssl s_client and s_server.
set -euo pipefail
cd "$(dirname "$0")"
fail() {
	echo "tls: $*" >&2
	exit 1
}
# shellcheck source=/dev/null
. ../packages.sh
packages openssl python3
[ "${1:-}" != --install ] || exit 0
PYTHONPATH=../interop exec python3 -B tls_profile.py
