"""Revocation of a federation partner, a SIP trunk, an LDAP server and CUCM, by CRLs from openssl ca."""

import contextlib
import hashlib
import hmac
import re
import socket
import ssl
import sys
from pathlib import Path

from checks import expect
from names import Names
from partners import Prosody
from slapd import SUFFIX, Slapd, entry, free_port
from tls_fixture import PATIENCE, PORTS, Authority, Demo, demo, listens, read_until, running, until

PARTNER, SECRET = "partner.test", "dialback secret of the partner"


def passed(what: str) -> None:
    print(f"PASS  {what}", flush=True)


def has_ended(s: socket.socket) -> bool:
    """Waits for the peer to close the connection."""
    try:
        read_until(s)
    except TimeoutError:
        return False
    return True


class Site:
    """The cluster, its CA and the CA's CRL file."""

    def __init__(self, cluster: Demo, work: Path) -> None:
        self.cluster, self.work, self.ca, self.crl = cluster, work, Authority(work / "ca"), work / "ca.crl"
        self.ca.publish(self.crl)
        for setting in ("tls.trusted_cas", "federation.authorities", "sip.authorities"):
            cluster.set(setting, "--file", self.ca.pem)
        cluster.set("tls.crls", self.crl)
        cluster.must("tls", "refresh")

    def revoke(self, cert: Path) -> None:
        self.ca.revoke(cert)
        self.ca.publish(self.crl)
        self.cluster.must("tls", "refresh")

    def expect_refusal(self, *test: str, node: int = 0) -> None:
        done = self.cluster.muster("test", *test, node=node)
        expect(done.returncode != 0 and "was revoked by" in done.stdout, f"muster test {test}: {done.stdout}")

    def closed_connection_to(self, port: int) -> bool:
        logs = "".join(Path(n["log"]).read_text() for n in self.cluster.nodes)
        return any("tls_connection_revoked" in line and str(port) in line for line in logs.splitlines())

    def dialback(self, context: ssl.SSLContext) -> tuple[socket.socket, str]:
        """Opens an s2s stream with a key that Prosody confirms, and returns the answer."""
        domain = self.cluster.domain
        header = ("<stream:stream xmlns='jabber:server' xmlns:db='jabber:server:dialback' xmlns:stream='http://etherx.jabber.org/streams' "
                  f"from='{PARTNER}' to='{domain}' version='1.0'>").encode()
        s = socket.create_connection(("127.0.0.1", self.cluster.port("server", 1)), PATIENCE)
        s.sendall(header)
        read_until(s, "</stream:features>")
        s.sendall(b"<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>")
        read_until(s, "/>")
        s = context.wrap_socket(s, server_hostname=domain)
        s.sendall(header)
        stream = re.search(r""" id=['"]([^'"]+)""", read_until(s, "</stream:features>"))
        if not stream:
            return s, "refused"
        key = hmac.new(hashlib.sha256(SECRET.encode()).hexdigest().encode(), f"{domain} {PARTNER} {stream[1]}".encode(), "sha256").hexdigest()
        s.sendall(f"<db:result from='{PARTNER}' to='{domain}'>{key}</db:result>".encode())
        return s, "invalid" if "invalid" in (answer := read_until(s, "valid")) else "valid" if "valid" in answer else answer


def federation(site: Site) -> None:
    cluster = site.cluster
    names = Names({cluster.domain: [cluster.port("server")], PARTNER: [5269 + PORTS + 50]})
    names.start()
    prosody = Prosody(site.work, PARTNER, PORTS + 50, cluster.ca, names.port)
    prosody.config.write_text(f'dialback_secret = "{SECRET}"\n' + prosody.config.read_text())
    prosody.add("pat", "secret")
    cert, key = prosody.dir / "cert.pem", prosody.dir / "key.pem"
    site.ca.issue(PARTNER, cert, key)
    for name, value in {"dns": f"127.0.0.1:{names.port}", "partners": PARTNER, "trust": "dialback", "policy": "partners"}.items():
        cluster.set(f"federation.{name}", value)
    prosody.start()
    try:
        until("the s2s ports are open", lambda: listens(prosody.server) and listens(cluster.port("server")) and listens(cluster.port("server", 1)))
        user = cluster.users[0]
        client = cluster.log_in(cluster.context(), user["jid"].partition("@")[0], user["password"])
        client.sendall(f"<iq type='get' id='p' to='{PARTNER}'><ping xmlns='urn:xmpp:ping'/></iq>".encode())
        expect("result" in (answer := read_until(client, PARTNER)), f"ping of Prosody: {answer}")
        with_cert = cluster.context()
        with_cert.load_cert_chain(cert, key)
        streams = [site.dialback(context) for context in (with_cert, cluster.context())]
        expect([answer for _, answer in streams] == ["valid", "valid"], streams)

        site.revoke(cert)
        expect(site.closed_connection_to(prosody.server), "the stream to Prosody is open")
        expect(all(has_ended(s) for s, _ in streams), "an inbound stream is open")
        site.expect_refusal("federation", PARTNER)
        answers = [site.dialback(context)[1] for context in (with_cert, cluster.context())]
        expect(answers == ["refused", "invalid"], answers)
        passed("federation: streams end, and dialback admits the partner neither with nor without its certificate")

        prosody.stop()
        site.ca.issue(PARTNER, cert, key)
        prosody.start()
        until("Prosody listens", lambda: listens(prosody.server))
        cluster.must("test", "federation", PARTNER)
        passed("federation: a new certificate works")
    finally:
        prosody.stop()
        cluster.set("federation.policy", "off")


def trunk(site: Site) -> None:
    cluster, port, node = site.cluster, free_port(), site.cluster.nodes[2]
    cert, key = site.work / "trunk.pem", site.work / "trunk.key"
    site.ca.issue("trunk.test", cert, key)
    cluster.set("sip.trunks", "")  # the demo trusts the loopback address
    cluster.set("sip.trunk_names", "trunk.test")
    config = Path(node["config"])
    config.write_text(re.sub("mutual_tls_listen: .*", f"mutual_tls_listen: 127.0.0.1:{port}", config.read_text()))
    cluster.kill(node["name"])
    cluster.start(node["name"])
    until("the mutual TLS port is open", lambda: listens(port))
    context, user = cluster.context(), cluster.users[0]["jid"]
    context.load_cert_chain(cert, key)

    def publish(session: ssl.SSLSession | None, refreshes: str = "") -> tuple[ssl.SSLSocket, str]:
        """Publishes presence on a new connection, or refreshes the publication of an earlier answer."""
        s = context.wrap_socket(socket.create_connection(("127.0.0.1", port), PATIENCE), server_hostname=cluster.domain, session=session)
        own, tag = s.getsockname()[1], re.search(r"SIP-ETag: (.*\r\n)", refreshes)
        body = "" if tag else f"<presence xmlns='urn:ietf:params:xml:ns:pidf' entity='sip:{user}'><tuple id='t'><status><basic>open</basic></status></tuple></presence>"
        header = f"SIP-If-Match: {tag[1]}" if tag else "Content-Type: application/pidf+xml\r\n"
        with contextlib.suppress(OSError):  # a refused handshake
            s.sendall((f"PUBLISH sip:{user} SIP/2.0\r\nVia: SIP/2.0/TLS 127.0.0.1:{own};branch=z9hG4bK{own}\r\nMax-Forwards: 70\r\nFrom: <sip:{user}>;tag=1\r\n"
                       f"To: <sip:{user}>\r\nCall-ID: {own}\r\nCSeq: 1 PUBLISH\r\nEvent: presence\r\nExpires: 3600\r\n{header}Content-Length: {len(body)}\r\n\r\n{body}").encode())
        return s, read_until(s, "\r\n\r\n")

    first, answer = publish(None)
    session = first.session
    resumed, answer = publish(session, answer)
    expect("SIP/2.0 200" in answer and resumed.session_reused, f"the trunk resumes its TLS session: {answer}")
    site.ca.revoke(cert)
    site.ca.publish(site.crl)  # and no muster tls refresh
    expect(has_ended(first) and has_ended(resumed), "a trunk connection is open")
    expect(not publish(session)[1] and not publish(None)[1], "the revoked trunk was answered")
    site.ca.issue("trunk.test", cert, key)
    context.load_cert_chain(cert, key)

    def withdrawn() -> bool:
        nonlocal answer
        _, answer = publish(None, answer)
        return "SIP/2.0 412" in answer

    until("the revoked trunk's publication ends", withdrawn)
    passed("trunk: a changed file ends its connections and publications, and its TLS session cannot be resumed")


def directory(site: Site) -> None:
    cluster, folder = site.cluster, site.work / "ldap"
    folder.mkdir()
    slapd = Slapd(folder, [entry("uid=lena", "inetOrgPerson", uid="lena", cn="Lena", sn="L", userPassword="secret")])
    site.ca.issue("ldap.test", folder / "good.pem", folder / "good.key")
    slapd.start()
    try:
        cluster.must("secret", "set", "ldap", stdin="searching\n")
        for name, value in {"make_accounts": "true", "base": SUFFIX, "bind_dn": f"cn=search,{SUFFIX}", "servers": f"ldap://127.0.0.1:{slapd.port}"}.items():
            cluster.set(f"ldap.{name}", value)
        cluster.must("test", "ldap", "lena")
        cluster.log_in(cluster.context(), "lena", "secret").close()
        site.revoke(folder / "good.pem")
        expect(site.closed_connection_to(slapd.port), "the pooled LDAP connection is open")
        site.expect_refusal("ldap", "lena")
        passed("LDAP: pooled connections end, and STARTTLS is refused")
    finally:
        slapd.stop()
        cluster.must("settings", "reset", "ldap.servers")


def cucm_and_url(site: Site) -> None:
    cluster, port, web = site.cluster, free_port(), free_port()
    cert, key = site.work / "cucm.pem", site.work / "cucm.key"
    site.ca.issue("cucm.test", cert, key)
    with running("openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-cert", cert, "-key", key, log=site.work / "cucm.log"):
        with running(sys.executable, "-m", "http.server", "--bind", "127.0.0.1", "--directory", site.work, web, log=site.work / "http.log"):
            until("the servers listen", lambda: listens(port) and listens(web))
            cluster.set("tls.crls", f"http://127.0.0.1:{web}/ca.crl")
            site.revoke(cert)
        cluster.set("cucm.certificate", "--file", cert)
        cluster.set("cucm.servers", f"127.0.0.1:{port}")
        site.expect_refusal("cucm")
        passed("CUCM: a CRL from a URL revokes even a pinned certificate")
        cluster.kill("node3")
        cluster.start("node3")
        site.expect_refusal("cucm", node=2)
        done = cluster.muster("tls", "refresh")
        expect(done.returncode != 0 and "connection refused" in done.stdout, done.stdout)
        passed("the CRL stays in force through a restart while its URL is down")


def own_certificate(site: Site) -> None:
    cluster, cert, key = site.cluster, site.work / "own.pem", site.work / "own.key"
    site.ca.issue(cluster.domain, cert, key)
    cluster.must("certs", "install", cert, key)
    site.revoke(cert)
    until("the alarm is raised", lambda: "is revoked, so clients may reject" in cluster.muster("alarms").stdout)
    report = cluster.muster("check", "--hardening").stdout
    expect("is revoked, so clients may reject" in report, report)
    passed("a revoked server certificate raises an alarm and fails the hardening check")


def staleness(site: Site) -> None:
    site.ca.publish(site.crl, "-crlsec", "1")
    site.cluster.set("tls.crls", site.crl)
    until("the alarm is raised", lambda: "crl-stale" in site.cluster.muster("alarms").stdout)
    report = site.cluster.muster("check")
    expect(report.returncode != 0 and "is stale since" in report.stdout, report.stdout)
    print(site.cluster.must("status", "tls"))
    site.ca.publish(site.crl)
    until("the alarm clears", lambda: "crl-" not in site.cluster.muster("alarms").stdout)
    passed("a stale CRL raises an alarm, and a new one clears it")


if __name__ == "__main__":
    with demo(3) as started:
        whole = Site(*started)
        for step in (federation, trunk, directory, cucm_and_url, staleness, own_certificate):
            step(whole)
