"""OpenLDAP's slapd on the loopback interface, with the people and groups that a test needs."""

import contextlib
import os
import shutil
import signal
import socket
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path

from checks import expect

SUFFIX = "dc=corp,dc=test"
CONFIG = """include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/inetorgperson.schema
modulepath /usr/lib/ldap
moduleload back_mdb
allow bind_anon_dn
TLSCertificateFile {dir}/{certificate}.pem
TLSCertificateKeyFile {dir}/good.key
database mdb
maxsize 1073741824
suffix {suffix}
rootdn cn=root,{suffix}
rootpw root
limits dn.exact="cn=search,{suffix}" size=unlimited
directory {dir}/db
index objectClass,uid,entryUUID eq
index cn,displayName,givenName,sn,mail eq,sub
dbnosync
"""

AUTHORITY = """[ca]
default_ca = own
[own]
new_certs_dir = {dir}
database = {dir}/index.txt
rand_serial = yes
default_md = sha256
policy = names
x509_extensions = extensions
[names]
commonName = supplied
[extensions]
subjectAltName = IP:127.0.0.1
[req]
distinguished_name = names
"""


def run(*command: object, text: str | None = None, status: int = 0) -> str:
    done = subprocess.run([str(c) for c in command], input=text, capture_output=True, text=True, check=False)
    expect(done.returncode == status, f"{command[0]} {command[1]}: {done.stderr or done.stdout}")
    return done.stdout


def free_port() -> int:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def install() -> None:
    os.environ["PATH"] += ":/usr/sbin"
    if not shutil.which("slapd") or not shutil.which("ldapmodify"):
        expect(os.geteuid() == 0, "please install: apt-get install slapd ldap-utils")
        run("apt-get", "update")
        run("env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "-y", "--no-install-recommends", "slapd", "ldap-utils")


def entry(name: str, kind: str, **attributes: str | list[str]) -> str:
    """An entry below the suffix, as LDIF has it."""
    lines = [f"dn: {name},{SUFFIX}", f"objectClass: {kind}"]
    for attribute, values in attributes.items():
        lines += [f"{attribute}: {value}" for value in ([values] if isinstance(values, str) else values)]
    return "\n".join(lines) + "\n"


class Slapd:
    """It says yes to an empty password, as Active Directory does."""

    def __init__(self, folder: Path, entries: Iterable[str], host: str = "127.0.0.1") -> None:
        install()
        self.dir, self.host, self.port = folder, host, free_port()
        self.process: subprocess.Popen[bytes] | None = None
        (self.dir / "db").mkdir()
        make = ("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=directory", "-addext", f"subjectAltName=IP:{host}")
        run(*make, "-days", "2", "-keyout", self.dir / "good.key", "-out", self.dir / "good.pem")
        first = [f"dn: {SUFFIX}\nobjectClass: dcObject\nobjectClass: organization\no: Corp\ndc: corp\n",
                 f"dn: cn=search,{SUFFIX}\nobjectClass: applicationProcess\nobjectClass: simpleSecurityObject\ncn: search\nuserPassword: searching\n"]
        self.show("good")
        run("slapadd", "-q", "-f", self.dir / "slapd.conf", text="\n".join([*first, *entries]))

    def show(self, certificate: str) -> None:
        """Has the next start use a certificate: "good" or "expired"."""
        (self.dir / "slapd.conf").write_text(CONFIG.format(dir=self.dir, suffix=SUFFIX, certificate=certificate))

    def expire(self) -> None:
        """Makes the certificate that ended years ago, and uses it."""
        config, request = self.dir / "authority.conf", self.dir / "request.pem"
        config.write_text(AUTHORITY.format(dir=self.dir))
        (self.dir / "index.txt").touch()
        run("openssl", "req", "-new", "-key", self.dir / "good.key", "-subj", "/CN=directory", "-config", config, "-out", request)
        run("openssl", "ca", "-batch", "-notext", "-selfsign", "-config", config, "-keyfile", self.dir / "good.key", "-in", request,
            "-startdate", "20200101000000Z", "-enddate", "20200102000000Z", "-out", self.dir / "expired.pem")
        self.show("expired")

    def start(self) -> None:
        self.process = subprocess.Popen(["slapd", "-f", self.dir / "slapd.conf", "-h", f"ldap://{self.host}:{self.port}", "-d", "0"], stderr=subprocess.DEVNULL)
        for _ in range(600):
            with contextlib.suppress(OSError), socket.create_connection((self.host, self.port), 1):
                return
            time.sleep(0.05)
        raise AssertionError("slapd does not start")

    def stop(self) -> None:
        if self.process:
            self.process.send_signal(signal.SIGTERM)
            self.process.wait()
            self.process = None

    def modify(self, name: str, change: str) -> None:
        """Changes an entry: "add: member\\nmember: …"."""
        text = f"dn: {name},{SUFFIX}\nchangetype: modify\n{change}\n"
        run("ldapmodify", "-x", "-H", f"ldap://{self.host}:{self.port}", "-D", f"cn=root,{SUFFIX}", "-w", "root", text=text)
