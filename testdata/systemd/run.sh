#!/usr/bin/env bash
# Tests the deb package on three systemd-nspawn containers: `make suite NAME=systemd`. Needs root.
# ONLY names some of the scripts that --list prints.
# With --install, only installs the tools and Debian's root file system (from MIRROR), which is kept in .cache/systemd.
set -euo pipefail
cd "$(dirname "$0")/../.."

SCRIPTS='new_site service'
if [ "${1:-}" = --list ]; then
	echo "$SCRIPTS"
	exit
fi

fail() { echo "FAIL systemd: $*" >&2; exit 1; }
[ "$(id -u)" = 0 ] || fail "containers need root"
# shellcheck source=/dev/null
. testdata/packages.sh
packages systemd-container debootstrap iproute2 slapd samba samba-ad-provision samba-dsdb-modules samba-vfs-modules
testdata/browser/run.sh --install-browser
testdata/interop/run.sh --install-slixmpp

cache=$PWD/.cache/systemd
image=$cache/bookworm
if [ ! -d "$image" ]; then
	rm -rf "$image.new"
	mkdir -p "$cache"
	unshare --mount debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus bookworm "$image.new" \
		"${MIRROR:-http://deb.debian.org/debian}" >"$cache/debootstrap.log" || fail "see $cache/debootstrap.log"
	mv "$image.new" "$image"
fi
nfpm=$(grep -o 'github.com/goreleaser/nfpm/[^)]*' packaging/packages.sh)
GOFLAGS='-mod=mod -trimpath' GOBIN=$cache "${GO:-go}" install "$nfpm"
[ "${1:-}" != --install ] || exit 0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# package NAME BIN: builds NAME.deb from the sources in the tar archive on standard input, and the programs in BIN.
package() (
	mkdir "$work/$1"
	cd "$work/$1"
	tar -x
	ln -s "$2" bin
	packaging/install.sh dist/root /usr
	echo 'deb: {compression: none}' >>packaging/nfpm.yaml # faster
	ARCH=$(dpkg --print-architecture) VERSION=$(cat VERSION) REVISION=1 \
		"$cache/nfpm" package --config packaging/nfpm.yaml --target "$work/$1.deb"
)
git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - |
	package new "$(realpath "${BIN:-bin}")" >/dev/null

export PYTHONPATH=testdata/interop PYTHONDONTWRITEBYTECODE=1 BROWSER_MODULES=$PWD/.cache/browser
for script in ${ONLY:-$SCRIPTS}; do
	if [ "$script" = service ]; then
		released=$(awk '/^\| [0-9]+ \|/ { commit = $4 } END { print commit }' docs/releases.md)
		git archive "$released" | package released "$(testdata/release/build.sh "$released")" >/dev/null
	fi

	mkdir "$work/$script"
	ln "$work"/*.deb "$work/$script"
	unshare --net --mount .cache/interop/bin/python "testdata/systemd/$script.py" "$image" "$work/$script"
done
