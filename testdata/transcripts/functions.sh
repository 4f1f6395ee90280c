# shellcheck shell=bash
# Sourced before each step of a chapter. The working directory is $HOME.
set -o pipefail
export MUSTER_CONFIG=$HOME/node1.yaml MUSTER_PASSPHRASE='open sesame 1234' SSL_CERT_FILE=$HOME/ca.pem CURL_CA_BUNDLE=$HOME/ca.pem
export PASSWORD=correct-horse-7 NODE=https://node1.example.com:8443
export API=$NODE/api/operations
# shellcheck source=/dev/null
[ ! -e variables ] || . ./variables

# keep NAME VALUE: sets a variable for the later steps.
keep() {
	[ -n "$2" ] && [ "$2" != null ] && printf 'export %s=%q\n' "$1" "$2" >>variables
}

# field FILTER, element NAME: print a value from the JSON or XML output of the last recorded step.
field() { grep -v '^HTTP ' last | jq -r "$1"; }
element() { grep -oP "<$1>\K[^<]+" last; }

# await COMMAND-LINE: repeats it until it succeeds.
await() {
	until eval "$1" >awaited 2>&1; do
		[ $SECONDS -lt 60 ] || { cat awaited >&2 && return 1; }
		sleep 0.5
	done
}

# configure N [NAME]: writes nodeN.yaml.
configure() {
	local ip=127.0.0.1$1
	cat >"node$1.yaml" <<-YAML
		data: run/node$1/data
		name: ${2:-node$1}
		cluster: {listen: "$ip:7400", advertise: "node$1.example.com:7400"}
		client: {listen: "$ip:5222", tls_listen: "$ip:5223"}
		https: {listen: "$ip:8443"}
		server: {listen: "$ip:5269"}
		sip: {listen: "$ip:5060", mutual_tls_listen: "$ip:5062"}
		sip_federation: {listen: "$ip:5061"}
		component: {listen: "$ip:5347"}
		certificates: {cert: fullchain.pem, key: key.pem}
	YAML
}

# on N COMMAND...: runs a command against node N.
on() { MUSTER_CONFIG=$HOME/node$1.yaml "${@:2}"; }

start() {
	(
		musterd --config "node$1.yaml" &
		echo $! >"node$1.pid"
		wait
		rm "node$1.pid"
	) >>"../node$1.log" 2>&1 &
}

ready() { await "command curl -fsS https://node$1.example.com:8443/health/ready"; }

# stop N [SIGNAL]
stop() { kill "-${2:-TERM}" "$(cat "node$1.pid")" && await "[ ! -e node$1.pid ]"; }

# original COMMAND...: runs a command with the programs of $ORIGIN, the release from which clusters are upgraded, if any.
original() { PATH=${ORIGIN:+$ORIGIN:}$PATH "$@"; }

# launch N: starts the first node of a cluster, and upgrades it if there is an $ORIGIN.
launch() {
	original start "$1" && ready "$1" || return
	[ -n "${ORIGIN:-}" ] || return 0
	stop "$1" && start "$1" && ready "$1" && await "on $1 newest"
}

# newest: raises the cluster version, unless $ORIGIN already has the newest one.
newest() { muster cluster version raise || muster cluster version --json | jq -e '.version == .newest'; }

# cluster N [DOMAIN [NODE-NAME]]: starts node N as a new cluster.
cluster() {
	configure "$1" "${3:-}" && original on "$1" muster cluster init --name acme --domain "${2:-example.com}" && launch "$1"
}

users() {
	printf "%s@example.com,$PASSWORD\n" "$@" | muster user import --no-heading -
}

# token ROLE: creates $TOKEN.
token() { keep TOKEN "$(muster token create "$1" --role "$1" --json | jq -r .token)"; }

# changed PREFIX: prints the values of the changed settings, except for certificates and keys.
changed() {
	muster settings list "$1" --changed --json | jq 'map({(.name): (.value | sub("(?s)(?<a>BEGIN CERTIFICATE|ssh-ed25519).*"; .a))}) | add'
}

curl() { command curl -sS -w '\nHTTP %{http_code}\n' "$@"; }

# body FILTER: applies a jq filter to the body in curl's output.
body() { cat >response && grep -v '^HTTP ' response | jq "$1" && tail -1 response; }

# events N: prints the first N server-sent events.
events() { grep -m $((2 * $1)) -E '^(event|data):' | sed 's/^data: //'; }

# rest METHOD PATH [CURL-OPTION...], pws KEY METHOD PATH [CURL-OPTION...], soap KEY NAMESPACE OPERATION CONTENT
rest() { curl -X "$1" -H "Authorization: Bearer ${TOKEN:-}" "$NODE$2" "${@:3}"; }
pws() { curl -X "$2" -H "Presence-Session-Key: $1" -H 'Presence-Expiry: 3600' "$NODE/presence-service$3" "${@:4}"; }
soap() {
	local space="xmlns='urn:cisco:cup:$2:soap'"
	curl -H 'Content-Type: text/xml' "$NODE/presence-service/soap" -d "<e:Envelope xmlns:e='http://schemas.xmlsoap.org/soap/envelope/'>
		<e:Header><session-key $space>$1</session-key></e:Header><e:Body><$3 $space>$4</$3></e:Body></e:Envelope>"
}

# epas OPERATION [CONTENT [ATTRIBUTES]]: calls Jabber's SOAP service with the session key $SESSION.
epas() {
	local space="xmlns='urn:cisco:epas:soap'"
	curl -H 'Content-Type: application/soap+xml' "$NODE/EPASSoap/service${VERSION:+/$VERSION}" -d "<e:Envelope xmlns:e='http://www.w3.org/2003/05/soap-envelope'>
		<e:Header><session-key $space>${SESSION:-}</session-key></e:Header><e:Body><$1 $space ${3:-}>${2:-}</$1></e:Body></e:Envelope>"
}

# mock PATH [NAME=VALUE...]: controls the mocks of cmd/musterd/compattest.
mock() {
	local value form=()
	for value in "${@:2}"; do form+=(--data-urlencode "$value"); done
	command curl -sS --fail-with-body "http://localhost/$1" "${form[@]}"
}

# xmpp USER STANZAS [NAME-OR-ID]: sends stanzas, and waits for an element or else until the server has read them.
xmpp() {
	if [ $# = 3 ]; then
		mock "xmpp/$1" "send=$2" "until=$3"
	else
		xmpp "$1" "$2<iq type='get' id='ping'><ping xmlns='urn:xmpp:ping'/></iq>" ping
	fi
}

# upload USER NAME CONTENT: uploads a file and sets $URL.
upload() {
	local slot
	slot=$(xmpp "$1" "<iq type='get' id='u' to='upload.example.com'><request xmlns='urn:xmpp:http:upload:0' filename='$2' size='${#3}'/></iq>" u) &&
		keep URL "$(grep -oP "get url=.\K[^'\"]+" <<<"$slot")" &&
		curl -X PUT -H Content-Type: -d "$3" "$(grep -oP "put url=.\K[^'\"]+" <<<"$slot" | sed 's/&amp;/\&/g')"
}

# stored KIND...: waits until the repository has a backup of each kind, and none is being written.
stored() { await "muster backup list --json | jq -e '.backups | all(.partial | not) and (\$ARGS.positional - map(.kind) == [])' --args $*"; }

# postgres: starts PostgreSQL with a certificate for the manual's host names.
postgres() {
	"$REPOSITORY/testdata/postgres.sh" pg 5432 >../postgres.log 2>&1 &
	await "sql 'SELECT 1'" && cat fullchain.pem >pg/server.crt && cat key.pem >pg/server.key && kill -HUP $!
}

sql() { psql -XAq -v ON_ERROR_STOP=1 -P footer=off postgresql://muster:muster@127.0.0.1/muster -c "$1"; }

# ssh HOST COMMAND: stands in for the remote shell of the manual's pipelines.
ssh() { bash -c "$2"; }

# rows QUERY: prints each row as a JSON object, so that an added column is compatible.
rows() { sql "SELECT json_agg(r) FROM ($1) r" | tail -n +2; }

join_token() { muster node token | grep -oE '\S{40,}' | head -1 >token.txt; }

# voters N: waits until both logs have that many voters.
voters() { await "muster status --json | jq -e '.complete and ([., .logs[] | .nodes[] | select(.voter)] | length == 2 * $1)'"; }

# recreate_in_cucm USER-ID...: gives each ID to a new end user of Unified CM.
recreate_in_cucm() {
	local id
	for id; do curl -f -X POST "https://cucm1.example.com:8443/simulation/"{remove,add}"/$id" || return; done
	muster cucm sync
}

# saml_login URL: logs in as a browser would.
saml_login() {
	local name form=()
	command curl -fsSL -c cookies "$1" | sed 's/&#43;/+/g' >form.html || return
	for name in SAMLResponse RelayState; do form+=(--data-urlencode "$name=$(grep -oP "name=\"$name\" value=\"\K[^\"]*" form.html)"); done
	curl -L --fail-with-body -b cookies "${form[@]}" "$(grep -oP 'action="\K[^"]+' form.html)"
}

# totp_code KEY: prints the current code (RFC 6238) of a Base32 key.
totp_code() {
	local key mac
	key=$(base32 -d <<<"$1" | basenc --base16 -w0)
	mac=$(printf %016X $(($(date +%s) / 30)) | basenc --base16 -d | openssl mac -digest SHA1 -macopt "hexkey:$key" HMAC)
	printf %06d $(((16#${mac:2*16#${mac: -1}:8} & 0x7fffffff) % 1000000))
}

# enroll_totp USER: enrolls a second factor in the web console.
enroll_totp() {
	local browser=(curl -fsSL -b cookies -c cookies --data-urlencode "password=$PASSWORD") key nonce
	command "${browser[@]}" -d "name=$1" -d next=/console/totp "$NODE/console/login" >totp.html || return

	key=$(grep -oP 'id="key"[^>]*>\K[^<]+' totp.html | tr -d ' ')
	nonce=$(grep -oP 'name="nonce" value="\K[^"]+' totp.html)
	command "${browser[@]}" -d "nonce=$nonce" -d "code=$(totp_code "$key")" "$NODE/console/totp" >/dev/null
}
