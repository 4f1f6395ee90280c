#!/usr/bin/env bash
# Builds the packages of HEAD twice, in other directories and with another time, time zone and umask. Verifies that
# both are identical, that GnuPG accepts the signature, and that the SBOM describes the packaged programs.
set -euo pipefail
cd "$(dirname "$0")/../.."

fail() { echo "FAIL packages: $*" >&2; exit 1; }
# shellcheck source=/dev/null
. testdata/packages.sh
packages gpg gpg-agent
[ "${1:-}" != --install ] || exit 0

work=$(mktemp -d)
export GNUPGHOME=$work/gnupg
trap 'gpgconf --kill gpg-agent; rm -rf "$work"' EXIT
mkdir -m 700 "$GNUPGHOME"
gpg --batch --quiet --passphrase '' --quick-generate-key release@example.test ed25519 sign never

# build DIRECTORY UMASK VARIABLE...: builds the packages in a new clone.
build() (
	umask "$2"
	git clone --quiet --shared --no-checkout . "$work/$1"
	git -C "$work/$1" checkout --quiet --detach "$(git rev-parse HEAD)"
	env -u BIN "${@:3}" make -s -C "$work/$1" packages
)
build first 022 SIGN_KEY=release@example.test
build other/second 077 TZ=Asia/Tokyo

cd "$work/first/dist"
gpg --verify SHA256SUMS.asc SHA256SUMS
sha256sum --check --strict SHA256SUMS
[ "$(grep -cE '\.(deb|rpm|cdx\.json)$' SHA256SUMS)" = 3 ] || fail "SHA256SUMS does not list the deb, the rpm and the SBOM"
diff -r --exclude SHA256SUMS.asc . "$work/other/second/dist" || fail "two builds differ"
if sed 1d SHA256SUMS | gpg --verify SHA256SUMS.asc - 2>/dev/null; then
	fail "GnuPG accepts altered checksums"
fi

dpkg-deb --extract ./*.deb "$work/root"
for program in "$work"/root/usr/bin/*; do
	grep -qF "$(sha256sum <"$program" | cut -c 1-64)" ./*.cdx.json || fail "the SBOM lacks the hash of $program"
	go version -m "$program" | awk '$1 == "dep" { gsub(/\+/, "%2B", $3); print $2 "@" $3 }' | while read -r module; do
		grep -qF "\"purl\": \"pkg:golang/$module\"" ./*.cdx.json || fail "the SBOM lacks $module"
	done
done
for library in golang/stdlib npm/preact npm/%40preact/signals npm/%40preact/signals-core; do
	grep -qF "\"purl\": \"pkg:$library@" ./*.cdx.json || fail "the SBOM lacks $library"
done
echo "PASS packages"
