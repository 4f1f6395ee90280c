"""Each TLS profile at the listeners and on an outbound connection, changed while the node runs."""

import ssl
import subprocess
from pathlib import Path

from checks import expect
from slapd import free_port
from tls_fixture import PATIENCE, Authority, Demo, demo, listens, read_until, running, until

CHACHA, AES = "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_GCM_SHA256"

# The options of openssl s_client, and the profiles that admit such a client.
CLIENTS = {
    "-tls1_1 -cipher ALL:@SECLEVEL=0": "",
    "-tls1_2 -cipher ECDHE+SHA1": "",
    "-tls1_2 -cipher ECDHE+CHACHA20": "compatible",
    "-tls1_2 -cipher ECDHE+AESGCM": "compatible fips",
    "-tls1_3": "compatible modern fips",
    "-tls1_3 -groups X25519": "compatible modern",
    f"-tls1_3 -ciphersuites {CHACHA}": "compatible modern",
    f"-ciphersuites {CHACHA}:{AES}": "compatible modern fips",
}
LISTENERS = {"client": "-starttls xmpp", "client_tls": "", "https": "", "pws-tls": "", "sip_tls": "", "server": "-starttls xmpp-server"}


def s_client(cluster: Demo, listener: str, options: str) -> str:
    """Returns the negotiated cipher suite, or "" if the handshake failed."""
    command = ["openssl", "s_client", "-brief", "-connect", f"127.0.0.1:{cluster.port(listener)}", "-name", cluster.domain, *options.split()]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False, timeout=PATIENCE)
    return next((line for line in done.stderr.splitlines() if line.startswith("Ciphersuite:")), "")


def listeners(cluster: Demo, profile: str) -> None:
    for listener, starttls in LISTENERS.items():
        for options, admitted in CLIENTS.items():
            suite = s_client(cluster, listener, f"{options} {starttls}")
            expect(bool(suite) == (profile in admitted), f"{profile}, {listener}, {options}: {suite or 'refused'}")
            expect(profile != "fips" or not suite or "GCM" in suite, f"{profile}, {listener}, {options}: {suite}")
    expect(s_client(cluster, "cluster", "-tls1_3") and not s_client(cluster, "cluster", "-tls1_2"), "the cluster port requires TLS 1.3")
    print(f"PASS  {profile}: {len(CLIENTS)} clients at {len(LISTENERS)} listeners", flush=True)


def main(cluster: Demo, work: Path) -> None:
    ca, port = Authority(work / "ca"), free_port()
    ca.issue("syslog.test", work / "cert.pem", work / "key.pem")
    cluster.set("federation.partners", "partner.test")
    cluster.set("federation.hosts", f"partner.test=127.0.0.1:{free_port()}")
    cluster.set("federation.policy", "partners")
    until("the s2s port is open", lambda: listens(cluster.port("server")))
    cluster.set("tls.trusted_cas", "--file", ca.pem)
    cluster.set("notify.syslog", f"tls://127.0.0.1:{port}")
    old_server = ("openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-cert", work / "cert.pem", "-key", work / "key.pem", "-tls1_2", "-cipher", "ECDHE+CHACHA20")
    with running(*old_server, log=work / "s_server.log"):
        until("s_server listens", lambda: listens(port))
        cluster.must("test", "alarm", "syslog")
        context, user = cluster.context(), cluster.users[0]
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        session = cluster.log_in(context, user["jid"].partition("@")[0], user["password"])
        print(cluster.must("status", "tls"))
        report = cluster.muster("check").stdout
        modern, fips = (next((line for line in report.splitlines() if f"profile {p} would lock out" in line), "") for p in ("modern", "fips"))
        expect(user["jid"] in modern and user["jid"] not in fips and all(f"127.0.0.1:{port}" in line for line in (modern, fips)), report)
        print(f"PASS  muster check: {modern}", flush=True)

        listeners(cluster, "compatible")
        for profile in ("modern", "fips"):
            cluster.set("tls.profile", profile)
            listeners(cluster, profile)
            done = cluster.muster("test", "alarm", "syslog")
            expect(done.returncode != 0 and f"tls.profile is {profile}" in done.stdout, done.stdout)
            expect(f"profile {profile} is in force and locks out" in cluster.muster("check").stdout, "muster check names the refused clients")
            print(f"PASS  {profile}: a server with only ChaCha20 in TLS 1.2 is refused", flush=True)
        session.sendall(b"<iq type='get' id='still-open'><ping xmlns='urn:xmpp:ping'/></iq>")
        expect("still-open" in read_until(session, "still-open"), "a change of the profile ended a session")


if __name__ == "__main__":
    with demo(1) as started:
        main(*started)
