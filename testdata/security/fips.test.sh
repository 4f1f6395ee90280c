#!/usr/bin/env bash
# Tests FIPS mode under GODEBUG=fips140=only, in which an algorithm that is neither approved nor a declared exception fails.
set -euo pipefail
cd "$(dirname "$0")/../.."

testdata/smoke/run.sh --install
[ "${1:-}" != --install ] || exit 0

export SMOKE_PORTS=$PORTS
GODEBUG=fips140=only testdata/smoke/run.sh
PYTHONPATH=testdata/interop:testdata/smoke .cache/interop/bin/python -B testdata/security/fips_conversion.py

only() { go test -vet=off -count=1 -exec 'env GODEBUG=fips140=only' "$@"; }
only ./replication/backup ./replication/pki ./internal/storage/fileserver ./internal/storage/bucket ./feature/telephony/turn
only -run '^TestFIPS' ./edges/calendar ./feature/identity/roles ./feature/operations/notify ./internal/sip/media
only -run '^(TestForms|TestSealedKeys)$' ./internal/security/certs
