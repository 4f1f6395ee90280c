#!/usr/bin/env bash
# The required second factor, in Chromium.
set -euo pipefail
HERE=$(dirname "$0")

[ "${1:-}" != --install ] || exec "$HERE/../browser/run.sh" --install-browser
ONLY=../security/totp DEMO_NODES=1 exec "$HERE/../browser/run.sh"
