#!/usr/bin/env bash
# Builds musterd and muster of a released commit from the git history, and prints their directory.
# The result is kept in .cache/releases. Usage: testdata/release/build.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/../.."

if ! commit=$(git rev-parse --quiet --verify "${1:?usage: $0 COMMIT}^{commit}"); then
	echo "$0: the git history lacks commit $1; run git fetch --unshallow" >&2
	exit 1
fi
bin=$PWD/.cache/releases/$commit
if [ ! -d "$bin" ]; then
	mkdir -p .cache/releases
	work=$(mktemp -d "$bin.XXXXXX")
	trap 'rm -rf "$work"' EXIT
	git archive "$commit" | tar -x -C "$work"
	version=$(cat "$work/VERSION" 2>/dev/null || echo "${commit:0:7}")
	CGO_ENABLED=0 GOGC=400 "${GO:-go}" build -C "$work" -mod=mod -trimpath -buildvcs=false -ldflags "-s -w -X main.version=$version" \
		-o bin/ ./cmd/musterd ./cmd/muster >&2
	mv -T "$work/bin" "$bin" || [ -d "$bin" ] # a concurrent build may have finished first
fi
echo "$bin"
