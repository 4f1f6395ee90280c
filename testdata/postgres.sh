#!/usr/bin/env bash
# Runs Debian's PostgreSQL on loopback until it is interrupted, with a database for Muster's external archive. `make postgres`.
#
#   testdata/postgres.sh DIR PORT     creates the server in DIR on the first run
#   testdata/postgres.sh --install    only installs the package
#
# The database, its owner and the password are "muster". TLS uses the self-signed certificate DIR/server.crt.
# The process becomes the postmaster, so a caller can signal it.
set -euo pipefail

fail() {
	echo "postgres: $*" >&2
	exit 1
}

# shellcheck source=/dev/null
. "$(dirname "$0")/packages.sh"
packages postgresql openssl
[ "${1:-}" != --install ] || exit 0
[ $# = 2 ] || fail "usage: $0 DIR PORT"

programs=$(dirname "$(find /usr/lib/postgresql -name initdb | sort -V | tail -1)")
mkdir -p "$1"
dir=$(cd "$1" && pwd) port=$2
owner=()
if [ "$(id -u)" = 0 ]; then # PostgreSQL refuses to run as root
	owner=(setpriv --reuid=postgres --regid=postgres --clear-groups)
	chown postgres: "$dir"
	"${owner[@]}" test -w "$dir" || fail "the user postgres cannot reach $dir; choose a directory such as /tmp/muster-postgres"
fi
cd "$dir"

if [ ! -e created ]; then
	[ ! -e data ] || fail "$dir/data is not a complete database of this script; remove it or choose another directory"
	"${owner[@]}" openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=muster-postgres \
		-addext subjectAltName=IP:127.0.0.1 -keyout server.key -out server.crt 2>setup.log || fail "openssl: $(cat setup.log)"
	chmod 600 server.key
	"${owner[@]}" "$programs/initdb" -D data -U postgres -E UTF8 --locale=C --auth-local=peer --auth-host=scram-sha-256 --no-sync >setup.log 2>&1 ||
		fail "initdb: $(tail -3 setup.log)"
	"${owner[@]}" "$programs/postgres" --single -F -D data -c exit_on_error=on postgres >setup.log 2>&1 <<-'SQL' || fail "creating the database: $(tail -3 setup.log)"
		CREATE ROLE muster LOGIN CREATEDB PASSWORD 'muster'
		CREATE DATABASE muster OWNER muster
	SQL
	touch created
fi

cat <<TEXT
PostgreSQL starts on 127.0.0.1:$port. To use it:
  echo muster | muster secret set postgresql
  muster settings set postgresql.authorities -- "\$(cat $dir/server.crt)"
  muster settings set postgresql.servers 127.0.0.1:$port
  psql postgresql://muster:muster@127.0.0.1:$port/muster
TEXT
exec "${owner[@]}" "$programs/postgres" -D data -p "$port" -c listen_addresses=127.0.0.1 -c unix_socket_directories= \
	-c ssl=on -c ssl_cert_file="$dir/server.crt" -c ssl_key_file="$dir/server.key"
