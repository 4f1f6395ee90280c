#!/usr/bin/env bash
# The audit export and alarms against syslog-ng. Its package conflicts with rsyslog, so it is unpacked in .cache.
set -euo pipefail
cd "$(dirname "$0")"
fail() {
	echo "syslog-ng: $*" >&2
	exit 1
}
# shellcheck source=/dev/null
. ../packages.sh
packages openssl python3 libglib2.0-0 libivykis0 libjson-c5 libnet1 libpcre3 libwrap0

export SYSLOG_NG=$PWD/../../.cache/syslog-ng
if [ ! -x "$SYSLOG_NG/usr/sbin/syslog-ng" ]; then
	mkdir -p "$SYSLOG_NG"
	(
		cd "$SYSLOG_NG"
		apt-get -qq download syslog-ng-core || { apt-get -qq update && apt-get -qq download syslog-ng-core; }
		dpkg -x syslog-ng-core_*.deb .
	) || fail "cannot download and unpack the package syslog-ng-core"
fi
[ "${1:-}" != --install ] || exit 0
PYTHONPATH=../interop exec python3 -B syslog_ng.py
