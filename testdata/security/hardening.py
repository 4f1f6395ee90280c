"""A cluster from muster setup fails the hardening check, and passes it after the steps of the hardening page."""

import asyncio
import base64
import hmac
import json
import re
import shlex
import ssl
import tempfile
import time
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

import checks
from checks import expect
from person import Person
from slapd import run
from tls_fixture import BIN, PATIENCE, PORTS, Authority, Demo, listens, running, until

PAGE = Path(__file__).resolve().parents[2] / "docs/operator/hardening.md"
DOMAIN, PASSWORD = "example.test", "correct horse battery"
CLUSTER, CLIENT, HTTPS, SIEM = (f"127.0.0.1:{port + PORTS}" for port in (7400, 5222, 8443, 6514))

RSYSLOG = """global(workDirectory="{0}" defaultNetstreamDriverCAFile="{0}/siem-ca.pem"
  defaultNetstreamDriverCertFile="{0}/siem.pem" defaultNetstreamDriverKeyFile="{0}/siem.key")
module(load="imtcp" streamDriver.name="gtls" streamDriver.mode="1" streamDriver.authMode="x509/certvalid")
input(type="imtcp" address="127.0.0.1" port="{1}")
action(type="omfile" file="{0}/events")
"""


def prepare(work: Path) -> Demo:
    """Writes the files that an administrator has before the installation."""
    ca = Authority(work / "ca")
    ca.issue(DOMAIN, work / "issued.pem", work / "private.pem")
    ca.issue("siem.test", work / "siem.pem", work / "siem.key")
    node = {"name": "im1", "data": str(work / "data"), "addresses": {"client": CLIENT, "https": HTTPS}}
    listeners = {"cluster": {"listen": CLUSTER}, "client": {"listen": CLIENT, "tls_listen": "off"}, "https": {"listen": HTTPS}, "server": {"listen": "off"}}
    files = {
        "fullchain.pem": (work / "issued.pem").read_text() + ca.pem.read_text(),
        "siem-ca.pem": ca.pem.read_text(),
        "rsyslog.conf": RSYSLOG.format(work, 6514 + PORTS),
        "password": PASSWORD,
        "musterd.yaml": f"name: im1\ndata: {node['data']}\n" + "".join(f"{key}: {json.dumps(value)}\n" for key, value in listeners.items()),
        "setup.yaml": json.dumps({"host": "localhost", "domain": DOMAIN, "password": {"file": "password"}}),
        "cluster.json": json.dumps({"domain": DOMAIN, "ca": str(ca.pem), "nodes": [node]}),
    }
    for name, text in files.items():
        (work / name).write_text(text)
    return Demo(work / "cluster.json", work)


def findings(cluster: Demo, status: int) -> dict[str, Any]:
    """Returns the results that need attention, by name. Each must have a problem and a remedy."""
    done = cluster.muster("check", "--hardening", "--json")
    expect(done.returncode == status, f"exit status {done.returncode}, want {status}: {done.stdout}")
    report, _ = json.JSONDecoder().raw_decode(done.stdout)
    bad = {r["name"].removeprefix("hardening-"): r for r in report["results"] if r["status"] in ("warning", "unknown", "critical")}
    expect(all(r.get("problem") and r.get("fix") for r in bad.values()), f"a finding lacks its problem or fix: {bad}")
    return bad


def page_commands(work: Path) -> list[list[str]]:
    """Returns the commands of the numbered sections, with this test's paths and addresses."""
    text = PAGE.read_text().partition("## Verify")[0]
    text = text.replace("/var/lib/muster", str(work / "data")).replace("siem.example.com:6514", SIEM)
    return [[str(work / word) if word.endswith(".pem") else word for word in shlex.split(line)] for line in re.findall(r"^    (.+)$", text, re.MULTILINE)]


def totp(key: str) -> str:
    digest = hmac.digest(base64.b32decode(key), (int(time.time()) // 30).to_bytes(8, "big"), "sha1")
    start = digest[-1] & 15
    return f"{(int.from_bytes(digest[start : start + 4], 'big') & 0x7FFFFFFF) % 10**6:06}"


def enroll(context: ssl.SSLContext) -> str:
    """Logs the administrator in to the console, enrolls a second factor, and returns the console's hardening page."""
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context), urllib.request.HTTPCookieProcessor())

    def load(path: str, **form: str) -> str:
        with browser.open(f"https://{HTTPS}/console/{path}", urllib.parse.urlencode(form).encode() or None, PATIENCE) as response:
            return str(response.read().decode())

    page = load("login", name=f"admin@{DOMAIN}", password=PASSWORD)
    load("login", ticket=re.findall(r'name="ticket" value="([^"]+)"', page)[0], code=totp(re.findall(r'id="key"[^>]*>(\w+)', page)[0]))
    return load("hardening")


async def chat(cluster: Demo) -> None:
    alice, bob = [await Person(cluster, {"jid": f"{name}@{DOMAIN}", "password": PASSWORD}).arrive("im1") for name in ("alice", "bob")]
    alice.send_message(mto=bob.boundjid, mbody="hardened", mtype="chat")
    await checks.until(lambda: (alice.bare, "hardened") in bob.inbox, PATIENCE, "bob receives the message")
    print(f"PASS  slixmpp logs in with {alice.mechanism} over {alice.tls.version()}, and chats")
    await asyncio.gather(alice.leave(), bob.leave())


def harden(cluster: Demo, work: Path) -> None:
    (work / "data").chmod(0o750)
    print(cluster.muster("check", "--hardening").stdout)
    bad = findings(cluster, 2)
    expect(set(bad) - {"disk"} == {"permissions", "firewall", "certificates", "passwords", "totp", "siem"}, f"a new cluster: {list(bad)}")
    expect("temporary certificate" in bad["certificates"]["cause"], f"{bad['certificates']}")
    expect("hardening" not in cluster.muster("check", "--json").stdout, "the health check has hardening results")
    print("PASS  a new cluster fails")

    for command in page_commands(work):
        if command[0] == "muster":
            cluster.must(*command[1:])
        else:
            run(*command)
    until("the node serves the new certificate", lambda: cluster.ready("im1"))
    expect(list(findings(cluster, 1)) == ["totp-enrolled"], "only the enrollment must be missing")
    page = enroll(cluster.context())
    expect("Attested, not verified" in page and "Rule set IM-7" in page and "All checks passed" not in page, page)
    print(output := cluster.must("check", "--hardening"))
    expect(output.startswith("OK: ") and "[attested] im1: the firewall" in output, "the attestation is not shown")
    print("PASS  the hardened cluster passes")

    for name in "alice", "bob":
        cluster.must("user", "create", f"{name}@{DOMAIN}", "--stdin", stdin=PASSWORD)
    asyncio.run(chat(cluster))
    events = work / "events"
    until("the SIEM has the enrollment and the login", lambda: events.exists() and all(text in events.read_text() for text in ("totp.enroll", '"user":"bob@')))


def main(work: Path) -> None:
    cluster, config, log = prepare(work), work / "musterd.yaml", work / "setup.log"
    with running(BIN / "muster", "--config", config, "setup", "--file", work / "setup.yaml", log=log) as setup:
        until("setup asks for musterd", lambda: "musterd --config" in log.read_text() or setup.poll() is not None)
        with running(BIN / "musterd", "--config", config, log=work / "musterd.log"):
            expect(setup.wait(PATIENCE) == 0, log.read_text())
            with running("/usr/sbin/rsyslogd", "-n", "-f", work / "rsyslog.conf", "-i", "NONE", log=work / "rsyslog.log"):
                until("rsyslog listens", lambda: listens(6514 + PORTS))
                harden(cluster, work)
            expect("siem" in findings(cluster, 2), "the check passes without the SIEM")
            print("PASS  it fails while the SIEM is down")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as directory:
        main(Path(directory))
