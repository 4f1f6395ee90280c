#!/usr/bin/env bash
# Tests the security controls against real programs. `make suite NAME=security`.
#
#   testdata/security/run.sh             runs each NAME.test.sh of this folder, also after a failure
#   ONLY='a b' testdata/security/run.sh  runs only the named tests
#   testdata/security/run.sh --list      prints their names
#   testdata/security/run.sh --install   only installs what the tests need
#
# A test receives BIN, the folder of the programs, and PORTS, the offset of its ports.
# With the argument --install, it only installs its packages.
set -euo pipefail

HERE=$(cd "$(dirname "$0")" && pwd)
export BIN=${BIN:-$HERE/../../bin} PORTS=${PORTS:-13300}

shopt -s nullglob
names=${ONLY:-}
if [ -z "$names" ]; then
	for file in "$HERE"/*.test.sh; do names+=" $(basename "$file" .test.sh)"; done
fi
if [ "${1:-}" = --list ]; then
	echo "$names"
	exit
fi

failed=()
for name in $names; do
	echo "== $name"
	env -u ONLY bash "$HERE/$name.test.sh" "$@" || failed+=("$name")
done
if [ ${#failed[@]} -gt 0 ]; then
	echo "FAIL security: ${failed[*]}" >&2
	exit 1
fi
