#!/usr/bin/env bash
# Tests the report of peers without Extended Master Secret, with openssl s_client and s_server.
set -euo pipefail
cd "$(dirname "$0")"
fail() {
	echo "master-secret: $*" >&2
	exit 1
}
# shellcheck source=/dev/null
. ../packages.sh
packages openssl python3
[ "${1:-}" != --install ] || exit 0
PYTHONPATH=../interop exec python3 -B master_secret.py
