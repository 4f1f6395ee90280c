#!/usr/bin/env bash
# Runs the web chat's unit tests: `make suite NAME=js`. The tools are installed in .cache/chat; --install only does that.
# Arguments name single files, such as jstest/timeline.test.mjs.
set -euo pipefail
cd "$(dirname "$0")/.."

TOOLS=$(cd ../../.. && pwd)/.cache/chat
if ! cmp -s package.json "$TOOLS/installed.json"; then
	rm -rf "$TOOLS"
	mkdir -p "$TOOLS"
	cp package.json "$TOOLS/"
	(cd -P "$TOOLS" && npm install --include dev --engine-strict --no-package-lock --no-audit --no-fund --loglevel error)
	cp package.json "$TOOLS/installed.json"
fi
[ "${1:-}" != --install ] || exit 0
[ $# != 0 ] || set -- jstest/*.test.mjs
node --import ./jstest/register.mjs --test --test-reporter spec "$@"
