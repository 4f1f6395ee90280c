#!/usr/bin/env bash
# Builds the deb, the rpm, the SBOM and the checksums in dist/ from the programs in bin/. make packages calls it.
#
# VERSION and REVISION name the packages. SIGN_KEY, if set, is the GnuPG key that signs the checksums.
# Nothing but the signature depends on the time, the host, the directory or the umask.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022

GO=${GO:-go}
ARCH=$("$GO" env GOARCH)
if [ -z "${SOURCE_DATE_EPOCH:-}" ] && ! SOURCE_DATE_EPOCH=$(git log -1 --format=%ct 2>/dev/null); then
	SOURCE_DATE_EPOCH=$(date +%s)
	echo "Not a git repository: set SOURCE_DATE_EPOCH for reproducible packages." >&2
fi
export ARCH SOURCE_DATE_EPOCH VERSION REVISION LC_ALL=C TZ=UTC

rm -rf dist
if [ -n "${SIGN_KEY:-}" ] && ! gpg --list-secret-keys "$SIGN_KEY" >/dev/null; then
	echo "SIGN_KEY: GnuPG has no secret key $SIGN_KEY; no packages were built." >&2
	exit 1
fi

mkdir -p dist/root
packaging/install.sh dist/root /usr
chmod -R u=rwX,go=rX dist/root
find dist/root -exec touch -h -d "@$SOURCE_DATE_EPOCH" {} +

# 2.49.2 needs an untagged module that not every proxy serves.
(cd dist && GOFLAGS='-mod=mod -trimpath' GOBIN=$PWD/tool "$GO" install github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1)
for form in deb rpm; do
	dist/tool/nfpm package --config packaging/nfpm.yaml --packager "$form" --target dist/
done
"$GO" run ./packaging/sbom -version "$VERSION-$REVISION" -epoch "$SOURCE_DATE_EPOCH" dist/root/usr/bin/* >"dist/muster_$VERSION-${REVISION}_$ARCH.cdx.json"
rm -rf dist/root dist/tool

cd dist
sha256sum muster* >SHA256SUMS
if [ -n "${SIGN_KEY:-}" ]; then
	gpg --local-user "$SIGN_KEY" --armor --detach-sign --output SHA256SUMS.asc SHA256SUMS
fi
