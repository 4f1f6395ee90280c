#!/usr/bin/env bash
# Tests ACME against Pebble, the test server of Let's Encrypt, on three nodes.
set -euo pipefail
cd "$(dirname "$0")"
fail() {
	echo "acme: $*" >&2
	exit 1
}
# shellcheck source=/dev/null
. ../packages.sh
packages openssl python3
version=v2.10.3
mkdir -p ../../.cache
PEBBLE=$(cd ../../.cache && pwd)/acme-pebble-$version
export PEBBLE
[ -x "$PEBBLE/pebble" ] && [ -x "$PEBBLE/pebble-challtestsrv" ] ||
	GOBIN=$PEBBLE go install "github.com/letsencrypt/pebble/v2/cmd/...@$version" || fail "cannot build Pebble"
[ "${1:-}" != --install ] || exit 0
PYTHONPATH=../interop exec python3 -B acme_pebble.py
