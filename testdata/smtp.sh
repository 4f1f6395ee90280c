#!/usr/bin/env bash
# Runs Debian's Exim on loopback until it is interrupted, as an archiving service for journaling. `make smtp`.
#
#   testdata/smtp.sh DIR PORT TLSPORT   STARTTLS on PORT, implicit TLS on TLSPORT
#   testdata/smtp.sh --install          only installs the package
#
# It requires TLS (self-signed, DIR/server.crt) and the user and password "muster", or XOAUTH2 for that user with the
# token in DIR/token. It accepts only journal@archive.test and *@users.test,
# stores each email in DIR/mail/new, and relays nothing. While the file DIR/refuse or DIR/defer exists, an email whose
# subject contains the file's text gets 550 or 451. While DIR/refuse-large exists, an email over 100 KiB gets 554.
# The process becomes the daemon, so a caller can signal it.
set -euo pipefail

fail() {
	echo "smtp: $*" >&2
	exit 1
}

# shellcheck source=/dev/null
. "$(dirname "$0")/packages.sh"
packages exim4-daemon-light openssl
[ "${1:-}" != --install ] || exit 0
[ $# = 3 ] || fail "usage: $0 DIR PORT TLSPORT"

mkdir -p "$1"
dir=$(cd "$1" && pwd) port=$2 tlsport=$3
owner=()
if [ "$(id -u)" = 0 ]; then # Exim does not deliver as root
	owner=(setpriv --reuid=nobody --regid=nogroup --clear-groups)
	chown nobody:nogroup "$dir"
	"${owner[@]}" test -w "$dir" || fail "the user nobody cannot reach $dir; choose a directory such as /tmp/muster-smtp"
fi
cd "$dir"

[ -e server.crt ] || "${owner[@]}" openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=muster-smtp \
	-addext subjectAltName=IP:127.0.0.1 -keyout server.key -out server.crt 2>setup.log || fail "openssl: $(cat setup.log)"

cat >exim.conf <<CONF
DIR = $dir
exim_user = $("${owner[@]}" id -u)
exim_group = $("${owner[@]}" id -g)
daemon_smtp_ports = $port : $tlsport
tls_on_connect_ports = $tlsport
CONF
cat >>exim.conf <<'CONF'
primary_hostname = archive.test
local_interfaces = 127.0.0.1
spool_directory = DIR/spool
log_file_path = DIR/%s.log
pid_file_path = DIR/exim.pid
keep_environment =
deliver_drop_privilege
smtp_accept_queue_per_connection = 0
message_size_limit = 3M
tls_certificate = DIR/server.crt
tls_privatekey = DIR/server.key
auth_advertise_hosts = ${if def:tls_in_cipher{*}}
acl_smtp_rcpt = recipient
acl_smtp_data = data

begin acl
recipient:
  accept authenticated = *
         recipients = journal@archive.test : *@users.test
data:
  deny   !verify = header_syntax
  deny   condition = ${if exists{DIR/refuse}{${if match{$h_subject:}{${readfile{DIR/refuse}{}}}}}}
         message = refused by policy
  defer  condition = ${if exists{DIR/defer}{${if match{$h_subject:}{${readfile{DIR/defer}{}}}}}}
  deny   condition = ${if and{{exists{DIR/refuse-large}}{>{$message_size}{100K}}}}
         message = 554 attachment rejected
  accept

begin routers
archive:
  driver = accept
  transport = maildir

begin transports
maildir:
  driver = appendfile
  directory = DIR/mail
  maildir_format
  user = $exim_uid
  group = $exim_gid

begin authenticators
plain:
  driver = plaintext
  public_name = PLAIN
  server_condition = ${if and{{eq{$auth2}{muster}}{eq{$auth3}{muster}}}}
xoauth2:
  driver = plaintext
  public_name = XOAUTH2
  server_advertise_condition = ${if exists{DIR/token}}
  server_prompts = :
  server_condition = ${if eq{$auth1}{user=muster\001auth=Bearer ${readfile{DIR/token}{}}\001\001}}
CONF

cat <<TEXT
Exim starts on 127.0.0.1:$port and stores emails in $dir/mail/new. To use it:
  echo muster | muster secret set journal
  muster settings set journal.user muster
  muster settings set journal.authorities -- "\$(cat $dir/server.crt)"
  muster settings set journal.to journal@archive.test
  muster settings set journal.server smtp://127.0.0.1:$port
TEXT
exec "${owner[@]}" /usr/sbin/exim4 -C "$dir/exim.conf" -bdf
