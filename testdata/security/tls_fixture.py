"""A demo cluster and an OpenSSL CA for the tests of the TLS profile and of revocation."""

import base64
import contextlib
import os
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from checks import expect
from cluster import Cluster
from slapd import run

BIN = Path(os.environ["BIN"]).resolve()
PORTS = int(os.environ["PORTS"])
PATIENCE = 120  # seconds; only a guard against a hang

# Without a crlnumber file, openssl ca writes version 1 CRLs.
CA_CONFIG = """[ca]
default_ca = own
[own]
new_certs_dir = {dir}
database = {dir}/index.txt
certificate = {dir}/ca.pem
private_key = {dir}/ca.key
rand_serial = yes
unique_subject = no
copy_extensions = copy
default_md = sha256
default_days = 90
default_crl_days = 1
policy = names
[names]
commonName = supplied
"""


def until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        expect(time.monotonic() < deadline, f"timed out: {what}")
        time.sleep(0.2)


def listens(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


def read_until(s: socket.socket, *marks: str) -> str:
    """Returns what arrives up to one of the marks, or until the peer closes the connection."""
    text = ""
    with contextlib.suppress(ConnectionError, ssl.SSLError):
        while not any(mark in text for mark in marks) and (data := s.recv(4096)):
            text += data.decode()
    return text


class Authority:
    """A CA that is run with openssl ca."""

    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self.dir, self.pem, self.config = folder, folder / "ca.pem", folder / "ca.conf"
        self.config.write_text(CA_CONFIG.format(dir=folder))
        (folder / "index.txt").touch()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=Test CA", "-days", "90", "-keyout", folder / "ca.key", "-out", self.pem,
            "-addext", "keyUsage=critical,keyCertSign,cRLSign")  # Python rejects a CA without it

    def issue(self, name: str, cert: Path, key: Path) -> None:
        request = self.dir / "request.pem"
        run("openssl", "req", "-new", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-addext", f"subjectAltName=DNS:{name},IP:127.0.0.1", "-keyout", key, "-out", request)
        run("openssl", "ca", "-batch", "-notext", "-config", self.config, "-in", request, "-out", cert)

    def revoke(self, cert: Path) -> None:
        run("openssl", "ca", "-config", self.config, "-revoke", cert)

    def publish(self, to: Path, *options: str) -> None:
        run("openssl", "ca", "-config", self.config, "-gencrl", *options, "-out", self.dir / "new.crl")
        (self.dir / "new.crl").replace(to)


class Demo(Cluster):
    """A running demo cluster."""

    def muster(self, *args: object, stdin: str = "", node: int = 0) -> subprocess.CompletedProcess[str]:
        command = [str(c) for c in (BIN / "muster", "--data", self.nodes[node]["data"], *args)]
        return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, timeout=PATIENCE)

    def must(self, *args: object, stdin: str = "", node: int = 0) -> str:
        done = self.muster(*args, stdin=stdin, node=node)
        expect(done.returncode == 0, f"muster {args}: {done.stdout}")
        return done.stdout

    def set(self, name: str, *value: object) -> None:
        self.must("settings", "set", name, *value)

    def port(self, listener: str, node: int = 0) -> int:
        return int(self.nodes[node]["addresses"][listener].rpartition(":")[2])

    def context(self) -> ssl.SSLContext:
        return ssl.create_default_context(cafile=self.ca)

    def log_in(self, context: ssl.SSLContext, name: str, password: str) -> ssl.SSLSocket:
        s = context.wrap_socket(socket.create_connection(("127.0.0.1", self.port("client_tls")), PATIENCE), server_hostname=self.domain)
        header = f"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='{self.domain}' version='1.0'>"
        secret = base64.b64encode(f"\0{name}\0{password}".encode()).decode()
        for request, mark in (
            (header, "</stream:features>"),
            (f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{secret}</auth>", "<success"),
            (header, "</stream:features>"),
            ("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'><resource>old-client</resource></bind></iq>", "</jid>"),
        ):
            s.sendall(request.encode())
            answer = read_until(s, mark, "</failure>")
            expect(mark in answer, f"login of {name}: {answer}")
        return s


@contextlib.contextmanager
def running(*command: object, log: Path) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("w") as out:
        process = subprocess.Popen([str(c) for c in command], stdin=subprocess.PIPE, stdout=out, stderr=out)
    try:
        yield process
    finally:
        process.terminate()
        process.wait()


@contextlib.contextmanager
def demo(nodes: int) -> Iterator[tuple[Demo, Path]]:
    """Yields a cluster and a scratch directory."""
    with tempfile.TemporaryDirectory() as name:
        work = Path(name)
        command = (BIN / "muster", "demo", "run", "--binary", BIN / "musterd", "--dir", work / "run", "--nodes", nodes, "--ports", PORTS)
        with running(*command, log=work / "demo.log") as process:
            cluster = Demo(work / "run" / "cluster.json", work)

            def ready() -> bool:
                expect(process.poll() is None, (work / "demo.log").read_text())
                return cluster.path.exists() and len(cluster.nodes) == nodes and bool(cluster.users) and all(cluster.ready(n["name"]) for n in cluster.nodes)

            until("the cluster is ready", ready)
            yield cluster, work
