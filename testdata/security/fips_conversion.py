"""Converts a cluster to FIPS mode node by node, then tests what the mode refuses and what it keeps working."""

import asyncio
import base64
import hashlib
import hmac
import json
import os
import re
import signal
import socket
import ssl
import sys
import tempfile
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any
from xml.etree.ElementTree import Element

from checks import SLACK, Checks, expect, until
from person import Person
from restored_cluster import DOMAIN, HANG, RestoredCluster, free_addresses

LIMIT = HANG / SLACK
COMPONENT = f"tickets.{DOMAIN}"
TURN_SECRET = "short"
UPLOAD = "urn:xmpp:http:upload:0"
REFUSED = "not available in FIPS mode"


def set_mode(fips: bool) -> None:
    """Selects the mode of the programs that start from now on."""
    os.environ["GODEBUG"] = "fips140=only" if fips else "fips140=off"


def connect(address: str) -> socket.socket:
    host, port = address.split(":")
    return socket.create_connection((host, int(port)), HANG)


def exchange(conn: socket.socket, request: str, end: str) -> str:
    """Sends a request, and reads until the response matches the pattern end."""
    conn.sendall(request.encode())
    response = ""
    while not re.search(end, response):
        data = conn.recv(4096)
        expect(data, f"the connection closed after {response!r}")
        response += data.decode()
    return response


class Conversion:
    def __init__(self, cluster: RestoredCluster) -> None:
        self.cluster = cluster
        self.home = cluster.home
        self.paths: dict[str, str] = {}  # of the download URLs, by file name
        taken = {address for node in cluster.nodes for address in node["addresses"].values()}
        free = (address for address in free_addresses() if address not in taken)
        self.sip, self.component = next(free), next(free)
        config = json.loads((self.home / "n1.yaml").read_text())
        (self.home / "n1.yaml").write_text(json.dumps({**config, "sip": {"listen": self.sip}, "component": {"listen": self.component}}))
        for name in "new", "restored-on", "restored-off", "restored-old":
            (self.home / f"{name}.yaml").write_text(json.dumps({**config, "data": name, "name": name}))

    def muster(self, *args: str | Path, stdin: str = "") -> str:
        return str(self.cluster.muster("n1", *args, stdin=stdin))

    def status(self) -> Any:
        return json.loads(self.muster("status", "--json"))

    def converted(self) -> list[str]:
        return sorted(node["name"] for node in self.status()["nodes"] if node["version"].endswith("+fips"))

    def transfer(self, method: str, path: str, content: bytes | None = None) -> bytes:
        """Sends an HTTPS request to the address of n1, which the restored nodes have too."""
        request = urllib.request.Request(f"https://{self.cluster.node('n1')['addresses']['https']}{path}", content, method=method)
        with urllib.request.urlopen(request, timeout=HANG, context=ssl.create_default_context(cafile=self.home / "cert.pem")) as response:
            return bytes(response.read())

    async def upload(self, name: str) -> None:
        """Uploads a file that contains its name (XEP-0363)."""
        alice = Person(self.cluster, self.cluster.data["users"][0])
        await alice.arrive("n1", LIMIT)
        request = alice.make_iq_get(ito=f"upload.{DOMAIN}")
        request.append(Element(f"{{{UPLOAD}}}request", filename=name, size=str(len(name))))
        slot = (await request.send(timeout=HANG)).xml
        put, get = (urllib.parse.urlsplit(slot.find(f".//{{{UPLOAD}}}{tag}").get("url")) for tag in ("put", "get"))
        self.transfer("PUT", put._replace(scheme="", netloc="").geturl(), name.encode())
        self.paths[name] = get.path
        await alice.leave()

    def back_up(self, file: str) -> None:
        """Requires a backup that lacks only the files of the release's backup, which has none of their content."""
        inherited = len(json.loads(self.muster("file", "list", "--json"))["files"]) - len(self.paths)
        try:
            self.muster("backup", "create", self.home / file)
        except RuntimeError as error:
            expect(f"can be restored, but lacks {inherited} uploaded files" in str(error), str(error))

    async def prepare(self) -> None:
        """an ordinary cluster stores a secret and a file, and writes a backup"""
        set_mode(False)
        self.cluster.restore()
        await until(lambda: sum(bool(node.get("voter")) for node in self.cluster.replication()["nodes"]) == 3, LIMIT, "three voters")
        self.muster("secret", "set", "turn", stdin=TURN_SECRET)
        self.muster("settings", "set", "components.domains", COMPONENT)
        await self.upload("ordinary.txt")
        self.back_up("old.mbk")
        expect("fips_module" not in self.status() and not self.converted(), "the status claims FIPS mode")

    async def convert(self) -> None:
        """each node restarts in FIPS mode, and users chat between the modes"""
        set_mode(True)
        names = [node["name"] for node in self.cluster.nodes]
        for i, name in enumerate(names):
            self.cluster.kill(name)
            self.cluster.start(name)
            await until(lambda want=names[:i + 1]: self.converted() == want, LIMIT, f"the status shows the mode of {name}")
            expect(name == names[-1] or not self.status()["complete"], "a mixed cluster counts as complete")
            alice, bob = (Person(self.cluster, user, name) for user in self.cluster.users[:2])
            await alice.arrive(name, LIMIT)
            await bob.arrive(names[(i + 1) % 3], LIMIT)
            alice.send_message(mto=bob.boundjid, mbody=name, mtype="chat")
            await until(lambda bob=bob, sent=(alice.bare, name): sent in bob.inbox, LIMIT, "bob receives the message")
            await alice.leave()
            await bob.leave()
        expect("FIPS mode is on at n1" in self.muster("status"), "the status does not show the mode")

    async def scram(self) -> None:
        """SCRAM-SHA-1 is not offered, and is refused with the reason"""
        header = f"<stream:stream xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams' to='{DOMAIN}' version='1.0'>"
        with connect(self.cluster.node("n1")["addresses"]["client"]) as plain:
            exchange(plain, header, "</stream:features>")
            exchange(plain, "<starttls xmlns='urn:ietf:params:xml:ns:xmpp-tls'/>", "<proceed.*>")
            with ssl.create_default_context(cafile=self.cluster.ca).wrap_socket(plain, server_hostname=DOMAIN) as conn:
                features = exchange(conn, header, "</stream:features>")
                expect("SCRAM-SHA-256" in features and "SCRAM-SHA-1" not in features, features)
                first = base64.b64encode(b"n,,n=alice,r=0123456789abcdef").decode()
                response = exchange(conn, f"<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='SCRAM-SHA-1'>{first}</auth>", "</failure>|</challenge>")
                expect(REFUSED in response, response)

    async def new_user(self) -> None:
        """a new user logs in, sets an avatar, and gets TURN credentials from the earlier secret"""
        user = {"jid": f"dave@{DOMAIN}", "password": "correct horse battery"}
        self.muster("user", "create", user["jid"], "--stdin", stdin=user["password"])
        self.muster("settings", "set", "calls.servers", f"turn:{self.component}")
        dave = Person(self.cluster, user)
        await dave.arrive("n1", LIMIT)
        vcard = dave.plugin["xep_0054"].make_vcard()
        vcard["PHOTO"]["TYPE"], vcard["PHOTO"]["BINVAL"] = "image/png", b"\x89PNG\r\n\x1a\n"
        await dave.plugin["xep_0054"].publish_vcard(vcard, timeout=HANG)
        request = dave.make_iq_get(ito=DOMAIN)
        request.append(Element("{urn:xmpp:extdisco:2}services"))
        service = (await request.send(timeout=HANG)).xml.find(".//{urn:xmpp:extdisco:2}service")
        want = base64.b64encode(hmac.digest(TURN_SECRET.encode(), service.get("username").encode(), "sha1")).decode()
        expect(service.get("password") == want, "the TURN password is wrong")
        await dave.leave()

    async def components(self) -> None:
        """an external component logs in"""
        secret = re.search(r'"secret": *"([^"]+)"', self.muster("component", "list", "--json"))
        expect(secret, "the component has no secret")
        with connect(self.component) as conn:
            header = exchange(conn, f"<stream:stream xmlns='jabber:component:accept' xmlns:stream='http://etherx.jabber.org/streams' to='{COMPONENT}'>", "<stream:stream.*>")
            stream = re.findall(r"""\bid=['"]([^'"]+)""", header)[0]
            exchange(conn, f"<handshake>{hashlib.sha1((stream + secret[1]).encode()).hexdigest()}</handshake>", "<handshake/>")

    async def sip_digest(self) -> None:
        """a SIP phone is refused with the reason"""
        with connect(self.sip) as conn:
            own = f"127.0.0.1:{conn.getsockname()[1]}"
            lines = [f"REGISTER sip:{DOMAIN} SIP/2.0", f"Via: SIP/2.0/TCP {own};branch=z9hG4bK1", "Max-Forwards: 70", f"From: <sip:alice@{DOMAIN}>;tag=1",
                     f"To: <sip:alice@{DOMAIN}>", "Call-ID: fips", "CSeq: 1 REGISTER", f"Contact: <sip:alice@{own}>", "Content-Length: 0", "", ""]
            response = exchange(conn, "\r\n".join(lines), r"SIP/2.0 [2-6](.|\n)*\r\n\r\n")
        expect("SIP/2.0 403" in response and REFUSED in response, response)

    async def turn(self) -> None:
        """the built-in TURN server raises an alarm with the reason"""
        self.muster("settings", "set", "turn.enabled", "true")
        await until(lambda: REFUSED in self.muster("alarm", "list", "--json"), LIMIT, "the alarm")

    async def backups(self) -> None:
        """backups restore in both modes, and a new cluster is created"""
        await self.upload("fips.txt")
        self.back_up("fips.mbk")
        expect((self.home / "fips.mbk").read_bytes().startswith(b"MUSTERBK\x03"), "the backup does not have the FIPS format")
        self.cluster.close()
        self.cluster.muster("new", "cluster", "init", "--domain", DOMAIN)
        self.cluster.start("new")
        self.cluster.kill("new")
        for name, file, fips in ("restored-old", "old.mbk", True), ("restored-on", "fips.mbk", True), ("restored-off", "fips.mbk", False):
            set_mode(fips)
            self.cluster.muster(name, "restore", self.home / file)
            self.cluster.start(name)
            users = self.cluster.muster(name, "user", "list")
            expect("alice" in users and ("dave" in users) == (file == "fips.mbk"), f"{name}: {users}")
            for uploaded in self.paths if file == "fips.mbk" else ["ordinary.txt"]:
                expect(self.transfer("GET", self.paths[uploaded]) == uploaded.encode(), f"{name}: {uploaded} has other content")
            self.cluster.kill(name)

    async def no_panic(self) -> None:
        """no node used an undeclared algorithm"""
        for log in self.home.glob("*.log"):
            found = [line for line in log.read_text().splitlines() if "FIPS 140-only" in line or "panic" in line]
            expect(not found, f"{log.name}: {found}")


async def main(cluster: RestoredCluster) -> int:
    c, checks = Conversion(cluster), Checks()
    for step in c.prepare, c.convert:
        if not await checks.attempt(step.__doc__, step(), 2 * LIMIT):
            cluster.print_logs()
            return int(checks.close())
    for step in c.scram, c.new_user, c.components, c.sip_digest, c.turn, c.backups, c.no_panic:
        await checks.attempt(step.__doc__, step(), 2 * LIMIT)
    return int(checks.close())


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="fips.") as home:
        restored = RestoredCluster(Path(home))
        try:
            sys.exit(asyncio.run(main(restored)))
        finally:
            restored.close()
