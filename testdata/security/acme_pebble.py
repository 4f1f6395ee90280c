"""Orders, renewals and failures of the ACME client against Pebble, with external account binding."""

import base64
import contextlib
import json
import os
import socket
import ssl
import urllib.request
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from checks import expect
from tls_fixture import PATIENCE, PORTS, Authority, Demo, demo, listens, read_until, running, until

PEBBLE = Path(os.environ["PEBBLE"])
KEY_ID, EAB_KEY = "muster", base64.urlsafe_b64encode(b"the EAB key of the ACME test >>>").decode().rstrip("=")


def passed(what: str) -> None:
    print(f"PASS  {what}", flush=True)


class Site:
    """The cluster and its CA. Pebble resolves every name to 127.0.0.1, so it reaches the node that listens on self.http."""

    def __init__(self, cluster: Demo, work: Path) -> None:
        self.cluster, self.work, self.ca = cluster, work, Authority(work / "ca")
        self.ca.issue("acme.test", work / "pebble.crt", work / "pebble.key")
        self.dns, self.dns_admin, self.port, self.admin, self.http, self.unused = range(PORTS + 6520, PORTS + 6526)
        self.alive, self.roots = [0, 1, 2], ""

    @contextlib.contextmanager
    def pebble(self, validity: int) -> Iterator[None]:
        """Runs a CA with new roots and no accounts. It rejects a fifth of all nonces."""
        config = self.work / "pebble.json"
        config.write_text(json.dumps({"pebble": {
            "listenAddress": f"127.0.0.1:{self.port}", "managementListenAddress": f"127.0.0.1:{self.admin}", "httpPort": self.http, "tlsPort": self.http,
            "certificate": str(self.work / "pebble.crt"), "privateKey": str(self.work / "pebble.key"), "retryAfter": {"authz": 1, "order": 1},
            "externalAccountBindingRequired": True, "externalAccountMACKeys": {KEY_ID: EAB_KEY}, "domainBlocklist": ["blocked.test"],
            "profiles": {"default": {"description": "test", "validityPeriod": validity}},
        }}))
        environment = ("env", "GODEBUG=", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "PEBBLE_WFE_NONCEREJECT=20")
        with running(*environment, PEBBLE / "pebble", "-config", config, "-dnsserver", f"127.0.0.1:{self.dns}", log=self.work / "pebble.log"):
            until("Pebble listens", lambda: listens(self.port) and listens(self.admin))
            context = ssl.create_default_context(cafile=self.ca.pem)
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
            with opener.open(f"https://127.0.0.1:{self.admin}/roots/0", timeout=PATIENCE) as answer:
                self.roots = answer.read().decode()
            yield

    def must(self, *args: object, stdin: str = "") -> str:
        return self.cluster.must(*args, stdin=stdin, node=self.alive[0])

    def set(self, name: str, *value: object) -> None:
        self.must("settings", "set", f"acme.{name}", *value)

    def status(self) -> dict[str, Any]:
        status: dict[str, Any] = json.loads(self.must("status", "acme", "--json"))
        return status

    def fails_with(self, *texts: str) -> None:
        try:
            until(f"the status names {texts}", lambda: all(text in self.status()["problem"] for text in texts))
        finally:
            print(f"      {self.status()['problem']}", flush=True)

    def alarms(self, node: int) -> str:
        return self.cluster.muster("alarm", "list", node=node).stdout

    def log(self, node: int) -> str:
        return Path(self.cluster.nodes[node]["log"]).read_text()

    def leader(self) -> int:
        """Returns the node that orders; -1 during an election."""
        return next((n for n in self.alive if self.job_runs(n)), -1)

    def job_runs(self, node: int) -> bool:
        events = [line for line in self.log(node).splitlines() if "job_begins" in line or "job_left" in line]
        own = [line for line in events if "acme" in line and "acme-listener" not in line]
        return bool(own) and "job_begins" in own[-1]

    def validate_at(self, node: int) -> None:
        self.set("listen", f"127.0.0.1:{self.http}", "--node", self.cluster.nodes[node]["name"])

    def serial(self, node: int, listener: str) -> str:
        """Returns the serial number of a node's certificate; "" unless it verifies against Pebble's root."""
        context = ssl.create_default_context(cadata=self.roots)
        try:
            with socket.create_connection(("127.0.0.1", self.cluster.port(listener, node)), PATIENCE) as s, context.wrap_socket(s, server_hostname=self.cluster.domain) as tls:
                return str((tls.getpeercert() or {})["serialNumber"])
        except ssl.SSLCertVerificationError:
            return ""

    def new_certificate(self, old: str = "") -> str:
        """Waits until XMPP clients and browsers get another certificate of Pebble from all nodes."""
        serials: set[str] = set()

        def served() -> bool:
            serials.clear()
            serials.update(self.serial(n, listener) for n in self.alive for listener in ("client_tls", "https"))
            return len(serials) == 1 and not serials & {"", old}

        until("all nodes serve a new certificate", served)
        return serials.pop()


def failures(site: Site) -> None:
    expect("ACME is off" in site.must("status", "acme"), "ACME is on by default")
    site.set("listen", "")
    site.set("directory", f"https://127.0.0.1:{site.port}/dir")
    site.fails_with("cannot read the ACME directory", "unknown authority")
    site.set("authorities", "--file", site.ca.pem)
    site.fails_with("terms of service are not accepted")
    site.set("accept_terms", "true")
    site.fails_with("external account binding is incomplete")
    site.set("eab_key_id", KEY_ID)
    site.must("secret", "set", "acme", stdin="not a key!\n")
    site.fails_with("not base64url")
    site.must("secret", "set", "acme", stdin=EAB_KEY[::-1] + "\n")
    site.fails_with("account cannot be registered", "external account binding")
    site.must("secret", "set", "acme", stdin=EAB_KEY + "\n")
    site.fails_with("no node listens")
    site.set("names", "other.test")
    site.fails_with("lacks the IM domains " + site.cluster.domain)
    site.set("names", site.cluster.domain + " blocked.test")
    site.fails_with("did not complete the order", "blocked.test")
    site.set("listen", f"127.0.0.1:{site.unused}", "--node", "node1")
    site.must("settings", "reset", "acme.names")
    site.fails_with("could not validate", "connection refused")
    until("the alarm", lambda: "acme-failed" in site.alarms(2))
    expect("could not validate" in site.cluster.muster("check").stdout, "muster check hides the failure")
    site.must("settings", "reset", "acme.listen", "--node", "node1")
    passed("each failure names its cause")


def first_order(site: Site) -> str:
    cluster, leader = site.cluster, site.leader()
    other = (leader + 1) % 3
    user = cluster.users[0]
    session = cluster.log_in(cluster.context(), user["jid"].partition("@")[0], user["password"])
    with socket.create_server(("127.0.0.1", site.http)):
        site.validate_at(other)
        until("the leader reports the other node's listener", lambda: "acme-listen" in site.alarms(leader) and "address already in use" in site.alarms(leader))
        expect(cluster.muster("test", "acme").returncode != 0, "the test passes without the listener")
    until("the listener opens", lambda: listens(site.http))
    passed("a port that is in use raises an alarm, and is opened once it is free")

    site.set("email", "pki@example.com")  # a change ends the backoff
    serial = site.new_certificate()
    expect("acme_certificate_installed" in site.log(leader) and "acme_challenge_answered" not in site.log(leader), "the leader did not order, or validated itself")
    expect("acme_challenge_answered" in site.log(other), "the other node answered no challenge")
    session.sendall(b"<iq type='get' id='alive'><ping xmlns='urn:xmpp:ping'/></iq>")
    expect("alive" in read_until(session, "alive"), "the session ended")
    session.close()
    cluster.log_in(ssl.create_default_context(cadata=site.roots), user["jid"].partition("@")[0], user["password"]).close()
    until("the alarms clear, although the certificate lasts only a day", lambda: not any(word in site.alarms(leader) for word in ("acme-", "certificate")))
    expect(f"conference.{cluster.domain}" in site.status()["names"], "the service domains are missing")
    expect("ACME client" in site.must("audit", "list"), "the installation is not audited")
    print(site.must("status", "acme") + site.must("test", "acme"))
    passed("the CA validates at a node that did not order, and clients get the certificate without a restart")
    return serial


def renewal_after_failover(site: Site, serial: str) -> None:
    leader = site.leader()
    site.set("email", "certificates@example.com")
    site.cluster.kill(site.cluster.nodes[leader]["name"])
    site.alive.remove(leader)
    until("another node runs the job", lambda: site.leader() >= 0)
    site.must("acme", "renew")
    site.new_certificate(serial)
    accounts = (site.work / "pebble.log").read_text()
    expect("now 1 accounts" in accounts and "now 2 accounts" not in accounts, "the new leader registered another account")
    passed("after kill -9 of the leader, another node renews with the same account")


def automatic_renewal(site: Site) -> None:
    site.set("key_type", "p256")
    site.new_certificate(site.new_certificate())
    passed("a short-lived certificate is renewed automatically")


def nothing_leaks(site: Site) -> None:
    archive = site.work / "diagnosis.zip"
    site.must("diagnose", archive)
    with zipfile.ZipFile(archive) as files:
        texts = [files.read(name).decode(errors="replace") for name in files.namelist()]
    texts += [site.must("audit", "list", "--json"), site.must("config", "export"), *map(site.log, range(3))]
    expect(not any(secret in text for text in texts for secret in (EAB_KEY, "PRIVATE KEY")), "a key leaked")
    site.must("settings", "reset", "acme.directory")
    until("the listener closes", lambda: not listens(site.http))
    passed("no key is in logs, audit entries, exports or diagnostics; turning ACME off closes the port")


def main() -> None:
    with demo(3) as (cluster, work):
        site = Site(cluster, work)
        off = [f"-{server}=" for server in ("http01", "https01", "tlsalpn01", "doh", "defaultIPv6")]
        with running(PEBBLE / "pebble-challtestsrv", *off, f"-dnsserver=127.0.0.1:{site.dns}", f"-management=127.0.0.1:{site.dns_admin}", log=work / "dns.log"):
            until("the DNS server listens", lambda: listens(site.dns))
            with site.pebble(validity=86400):
                failures(site)
                renewal_after_failover(site, first_order(site))
            with site.pebble(validity=30):
                automatic_renewal(site)
                nothing_leaks(site)


if __name__ == "__main__":
    main()
