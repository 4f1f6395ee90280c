#!/usr/bin/env bash
# Runs a backup destination on loopback until it is interrupted. `make suite NAME=backups` uses it.
#
#   testdata/destinations.sh s3 DIR ADDRESS     MinIO from conda-forge; access key "muster", secret "muster-secret"
#   testdata/destinations.sh sftp DIR ADDRESS   Debian's OpenSSH, for the current user and the keys in DIR/authorized_keys
#   testdata/destinations.sh --install          only installs both; MinIO goes into .cache
#
# OpenSSH has the host key DIR/host.pub, accepts the client key DIR/client, and logs SFTP requests in DIR/requests.
# The process becomes the server, so a caller can signal it.
set -euo pipefail

fail() {
	echo "destinations: $*" >&2
	exit 1
}

root=$(cd "$(dirname "$0")/.." && pwd)
minio=$root/.cache/minio

install_servers() {
	# shellcheck source=/dev/null
	. "$root/testdata/packages.sh"
	packages openssh-server
	[ ! -x "$minio/bin/minio" ] || return 0
	local conda
	conda=$(command -v micromamba || command -v mamba || command -v conda) || fail "please install micromamba or conda: MinIO comes from conda-forge"
	"$conda" create -q -y -p "$minio" --override-channels -c conda-forge minio-server=2025.01.20.14.49.07
}

run_s3() {
	export MINIO_ROOT_USER=muster MINIO_ROOT_PASSWORD=muster-secret MINIO_UPDATE=off MINIO_BROWSER=off
	exec "$minio/bin/minio" server --quiet --certs-dir "$1/certs" --address "$2" "$1/data"
}

run_sftp() {
	local name
	for name in host client; do
		[ -e "$1/$name" ] || ssh-keygen -q -t ed25519 -N '' -f "$1/$name"
	done
	cat "$1/client.pub" >>"$1/authorized_keys"
	[ "$(id -u)" != 0 ] || mkdir -p /run/sshd
	cat >"$1/sshd_config" <<-EOF
		ListenAddress $2
		HostKey $1/host
		AuthorizedKeysFile $1/authorized_keys
		AllowUsers $(id -un)
		AuthenticationMethods publickey
		PidFile none
		StrictModes no
		DisableForwarding yes
		Subsystem sftp internal-sftp
		ForceCommand /usr/lib/openssh/sftp-server -e -l VERBOSE 2>>$1/requests
	EOF
	exec /usr/sbin/sshd -D -e -f "$1/sshd_config"
}

case "$#:${1:-}:${3:-}" in
1:--install:) install_servers ;;
3:s3:127.* | 3:sftp:127.*)
	install_servers
	mkdir -p "$2"
	"run_$1" "$(cd "$2" && pwd)" "$3"
	;;
*) fail "usage: $0 s3|sftp DIR 127.0.0.1:PORT" ;;
esac
