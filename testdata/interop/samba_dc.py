"""A temporary Samba Active Directory domain controller that serves only LDAP, on a loopback address."""

import base64
import contextlib
import os
import socket
import subprocess
import time
from collections.abc import Iterable
from pathlib import Path

from checks import expect
from slapd import SUFFIX, run

PACKAGES = ("samba-ad-dc", "samba-ad-provision", "samba-dsdb-modules", "samba-vfs-modules", "ldb-tools", "ldap-utils")
REALM, PASSWORD = "corp.test", "Temporary-domain-1"
ENABLED, DISABLED, NO_PASSWORD = 512, 514, 544  # userAccountControl


def unit(name: str) -> str:
    return f"dn: OU={name},{SUFFIX}\nobjectClass: organizationalUnit\n"


def user(dn: str, flags: int = ENABLED) -> str:
    name = dn.split(",")[0].removeprefix("CN=")
    password = base64.b64encode(f'"{PASSWORD}"'.encode("utf-16-le")).decode()
    text = f"dn: {dn}\nobjectClass: user\nsAMAccountName: {name}\nuserAccountControl: {flags}\n"
    return text if flags == NO_PASSWORD else f"{text}unicodePwd:: {password}\n"


def group(dn: str, members: Iterable[str]) -> str:
    return f"dn: {dn}\nobjectClass: group\n" + "".join(f"member: {member}\n" for member in members)


class Samba:
    """Samba's LDAP ports are fixed, so each instance has its own address in 127.0.0.0/8."""

    def __init__(self, folder: Path) -> None:
        self.dir, self.config, self.certificate = folder, folder / "etc/smb.conf", folder / "tls.pem"
        self.address = f"127.63.{os.getpid() // 250 % 250}.{os.getpid() % 250 + 1}"
        self.url = f"ldaps://{self.address}"
        self.process: subprocess.Popen[bytes] | None = None
        folder.mkdir()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=dc1", "-addext", f"subjectAltName=IP:{self.address}",
            "-days", "2", "-keyout", folder / "tls.key", "-out", self.certificate)
        options = {
            "server services": "ldap", "interfaces": f"{self.address}/8", "bind interfaces only": "yes",
            "tls keyfile": folder / "tls.key", "tls certfile": self.certificate, "tls cafile": self.certificate,
            "pid directory": folder, "ncalrpc dir": folder / "ncalrpc", "winbindd socket directory": folder / "winbindd", "log file": folder / "log",
        }
        self.options = [f"--option={name}={value}" for name, value in options.items()]
        run("samba-tool", "domain", "provision", f"--targetdir={folder}", "--configfile=/dev/null", f"--realm={REALM}", "--domain=CORP", "--host-name=dc1",
            f"--host-ip={self.address}", "--server-role=dc", "--dns-backend=NONE", *self.options)

    def ldb(self, tool: str, *arguments: str, text: str | None = None) -> str:
        return run(tool, "-H", self.dir / "private/sam.ldb", "--configfile", self.config, "--nosync", *arguments, text=text)

    def load(self, entries: Iterable[str]) -> None:
        """Adds the entries in one transaction."""
        self.ldb("ldbadd", "-o", "batch_mode:1", "-o", "transaction_index_cache_size:20000", text="\n".join(entries))

    def modify(self, dn: str, operation: str, attribute: str, value: object) -> None:
        self.ldb("ldbmodify", text=f"dn: {dn}\nchangetype: modify\n{operation}: {attribute}\n{attribute}: {value}\n")

    def read(self, account: str, dn: str, attribute: str) -> list[tuple[str, str]]:
        """Reads an attribute over LDAP, and returns each value with the attribute description in the response."""
        ldif = run("env", f"LDAPTLS_CACERT={self.certificate}", "ldapsearch", "-xLLL", "-o", "ldif-wrap=no", "-H", self.url,
                   "-D", account, "-w", PASSWORD, "-s", "base", "-b", dn, attribute)
        return [(name, value) for name, _, value in (line.partition(": ") for line in ldif.splitlines()[1:]) if value]

    def start(self) -> None:
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind((self.address, 636))
            except OSError as error:
                raise AssertionError(f"Samba cannot listen on {self.address}:636: {error}; stop any LDAP server that listens on all addresses") from None
        log = self.dir / "output"
        with log.open("ab") as output:  # Samba exits when its standard input is closed, so it cannot outlive the test
            self.process = subprocess.Popen(["/usr/sbin/samba", "--interactive", "--model=single", f"--configfile={self.config}", *self.options],
                                            stdin=subprocess.PIPE, stdout=output, stderr=output, start_new_session=True)
        for _ in range(600):
            expect(self.process.poll() is None, f"Samba exited: {log.read_text()}")
            with contextlib.suppress(OSError), socket.create_connection((self.address, 636), 1):
                return
            time.sleep(0.1)
        raise AssertionError(f"Samba does not listen after 60 s: {log.read_text()}")

    def stop(self) -> None:
        if self.process:
            self.process.terminate()
            self.process.communicate()
            self.process = None
