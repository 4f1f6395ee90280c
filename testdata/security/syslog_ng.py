"""syslog-ng makes one record of each event, and gets them also from a node whose certificate lacks clientAuth."""

import contextlib
import json
import os
from collections.abc import Iterator
from pathlib import Path

from checks import expect
from slapd import free_port, run
from tls_fixture import Authority, Demo, demo, listens, running, until

ROOT = Path(os.environ["SYSLOG_NG"]).resolve()
LIBRARIES = ROOT / "usr/lib/syslog-ng"
BATCH = 20

CONFIG = """@version: {version}
log {{
  source {{ {driver}(ip(127.0.0.1) port({port}) transport(tls)
    tls(cert-file("{work}/siem.crt") key-file("{work}/siem.key") ca-file("{work}/ca/ca.pem") peer-verify({verify}))); }};
  destination {{ file("{work}/records" template("$MESSAGE\\n")); }};
}};
"""


def issue_server_only(ca: Authority, stem: Path, names: str) -> tuple[Path, Path]:
    cert, key, request = stem.with_suffix(".crt"), stem.with_suffix(".key"), ca.dir / "request.pem"
    extensions = ["-addext", "extendedKeyUsage=serverAuth", "-addext", f"subjectAltName={names}"]
    run("openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={stem.name}", *extensions, "-keyout", key, "-out", request)
    run("openssl", "ca", "-batch", "-notext", "-config", ca.config, "-in", request, "-out", cert)
    cert.write_text(cert.read_text() + ca.pem.read_text())
    return cert, key


@contextlib.contextmanager
def syslog_ng(work: Path, port: int, driver: str, verify: str) -> Iterator[Path]:
    """Yields the file of its records."""
    modules = next(LIBRARIES.glob("[0-9]*"))
    (work / "records").write_text("")
    (work / "ng.conf").write_text(CONFIG.format(version=modules.name, driver=driver, port=port, work=work, verify=verify))
    command = ("env", f"LD_LIBRARY_PATH={LIBRARIES}", ROOT / "usr/sbin/syslog-ng", "--foreground", "--stderr", "--no-caps", f"--module-path={modules}",
               "-f", work / "ng.conf", "-R", work / "ng.persist", "-p", work / "ng.pid", "-c", work / "ng.ctl")
    with running(*command, log=work / "ng.log") as process:
        until("syslog-ng listens", lambda: process.poll() is not None or listens(port))
        expect(process.poll() is None, (work / "ng.log").read_text())
        yield work / "records"


def deliver(cluster: Demo, work: Path, port: int, driver: str, verify: str, alarm: bool = False) -> None:
    notices = [f"{driver}-{verify}-{i}" for i in range(BATCH)]
    for notice in notices:  # while the receiver is down, so that they form one batch
        cluster.set("console.notice", notice)

    with syslog_ng(work, port, driver, verify) as records:
        cluster.must("test", "siem")
        until("the queue is empty", lambda: json.loads(cluster.must("status", "siem", "--json"))["queued"] == 0)
        lines = [line for line in records.read_text().splitlines() if '"seq"' in line]
        subjects = {json.loads(line[line.index("{"):]).get("subject") for line in lines}
        expect(all(f"console.notice = {notice}" in subjects for notice in notices), f"{len(lines)} records of {BATCH} events")
        if alarm:
            cluster.set("notify.syslog", f"tls://127.0.0.1:{port}")
            cluster.must("test", "alarm", "syslog")
            until("the alarm arrives", lambda: "test alarm" in records.read_text())
        expect("\n\n" not in records.read_text(), "a record includes the line feed")
    print(f"PASS  {driver}() with peer-verify({verify}): {BATCH} events, each in its own record", flush=True)


def main(cluster: Demo, work: Path) -> None:
    ca, port = Authority(work / "ca"), free_port()
    issue_server_only(ca, work / "siem", "IP:127.0.0.1")
    cluster.set("tls.trusted_cas", "--file", ca.pem)
    cluster.set("siem.server", f"tls://127.0.0.1:{port}")
    for driver in ("network", "syslog"):
        deliver(cluster, work, port, driver, "optional-untrusted", alarm=True)

    server = issue_server_only(ca, work / "server", f"DNS:{cluster.domain},DNS:*.{cluster.domain},IP:127.0.0.1")
    for command in (("test", *server), ("install", *server)):
        said = cluster.must("certs", *command)
        expect(f"checks for it: siem.server (tls://127.0.0.1:{port})." in said, said)
    until("the certificate is in use", lambda: "clientAuth" in cluster.must("certs", "reload"))
    for verify in ("optional-trusted", "required-untrusted"):
        deliver(cluster, work, port, "syslog", verify)


if __name__ == "__main__":
    with demo(1) as started:
        main(*started)
