"""What a new site already has: LDAP directories and a mail server, at the address of the hosts' network."""

import asyncio
import subprocess
import time
from pathlib import Path

from slapd import SUFFIX, Slapd, entry, run

SERVICES = "192.0.2.254"
PASSWORD = "In-the-directory-1"
EMPLOYEES, WARDS = 6000, 150
REALM = "ad.example.test"


def hospital(folder: Path) -> Slapd:
    """Returns a running slapd in which staff1 and staff151 are in Ward 1, and all wards are nested in All staff."""
    entries = [entry(f"ou={unit}", "organizationalUnit", ou=unit) for unit in ("people", "groups")]
    entries += [entry(f"uid=staff{i},ou=people", "inetOrgPerson", uid=f"staff{i}", cn=f"Employee {i}", sn=str(i), userPassword=PASSWORD)
                for i in range(1, EMPLOYEES + 1)]
    wards = {f"Ward {w}": [f"uid=staff{i},ou=people,{SUFFIX}" for i in range(w, EMPLOYEES + 1, WARDS)] for w in range(1, WARDS + 1)}
    groups = wards | {"All staff": [f"cn={name},ou=groups,{SUFFIX}" for name in wards]}
    entries += [entry(f"cn={name},ou=groups", "groupOfNames", cn=name, member=members) for name, members in groups.items()]

    folder.mkdir()
    slapd = Slapd(folder, entries, SERVICES)
    slapd.start()
    return slapd


class Samba:
    """An Active Directory domain controller that serves only LDAP. ann and ben are in the group Ward 1."""

    def __init__(self, folder: Path) -> None:
        self.config, self.ca = folder / "etc/smb.conf", folder / "cert.pem"
        folder.mkdir()
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=dc",
            "-addext", f"subjectAltName=IP:{SERVICES}", "-keyout", folder / "key.pem", "-out", self.ca)
        options = {"interfaces": SERVICES, "bind interfaces only": "yes", "server services": "ldap", "pid directory": folder,
                   "log file": folder / "log", "tls keyfile": folder / "key.pem", "tls certfile": self.ca, "tls cafile": self.ca,
                   "vfs objects": "dfs_samba4 acl_xattr xattr_tdb"}
        run("samba-tool", "domain", "provision", f"--targetdir={folder}", f"--realm={REALM}", "--domain=AD", "--host-name=dc",
            f"--host-ip={SERVICES}", "--dns-backend=NONE", f"--adminpass={PASSWORD}", "--configfile=/dev/null",
            *(f"--option={name}={value}" for name, value in options.items()))

        for name in ("muster", "ann", "ben"):
            self.tool("user", "create", name, PASSWORD)
        self.tool("group", "add", "Ward 1")
        self.tool("group", "addmembers", "Ward 1", "ann,ben")

        self.process = subprocess.Popen(["samba", "--interactive", "--model=single", "-s", self.config, "--option=server services=ldap"],
                                        stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while ":636" not in run("ss", "-ltn"):
            assert self.process.poll() is None, "samba does not start"
            time.sleep(0.2)

    def tool(self, *arguments: str) -> None:
        run("samba-tool", *arguments, "-s", self.config)

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()


class Mailbox:
    """An SMTP server that accepts everything."""

    def __init__(self) -> None:
        self.emails: list[bytes] = []

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"220 mail\r\n")
        while line := await reader.readline():
            if line.startswith(b"DATA"):
                writer.write(b"354 go on\r\n")
                self.emails.append(await reader.readuntil(b"\r\n.\r\n"))
            writer.write(b"221 bye\r\n" if line.startswith(b"QUIT") else b"250 ok\r\n")
        writer.close()
