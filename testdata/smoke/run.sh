#!/usr/bin/env bash
# Runs the smoke test: `make suite NAME=smoke`. With --install, only installs slixmpp and Chromium.
set -euo pipefail
cd "$(dirname "$0")/../.."

testdata/interop/run.sh --install-slixmpp
testdata/browser/run.sh --install-browser
[ "${1:-}" != --install ] || exit 0

export BIN=${BIN:-$PWD/bin} BROWSER_MODULES=$PWD/.cache/browser PYTHONPATH=testdata/interop PYTHONDONTWRITEBYTECODE=1
exec .cache/interop/bin/python testdata/smoke/smoke.py
