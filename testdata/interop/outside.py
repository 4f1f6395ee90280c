"""Files leave the cluster: MinIO keeps them in a bucket, OpenSSH's server gets a copy of each, and a scanner judges them.

    outside.py run/cluster.json        MINIO names the program; without it, and without one in the PATH, the bucket is passed over
"""

import argparse
import asyncio
import getpass
import hashlib
import http.server
import os
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.error
from pathlib import Path

from checks import Checks, expect, until
from cluster import Cluster
from files import Sender, at_home
from person import Person

SSHD = """\
Port {port}
ListenAddress 127.0.0.1
HostKey {dir}/host
AuthorizedKeysFile {dir}/authorized
PermitRootLogin prohibit-password
StrictModes no
UsePAM no
PidFile none
Subsystem sftp {program}
"""


def free_port() -> int:
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


def answers(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


class Scanner(http.server.BaseHTTPRequestHandler):
    """Judges files by their names, as administrators' own would by what is in them."""

    judged: list[str] = []

    def do_POST(self) -> None:
        content = self.rfile.read(int(self.headers["Content-Length"]))
        whole = hashlib.sha256(content).hexdigest() == self.headers["Muster-Sha256"]
        bad = "virus" in self.headers["Muster-Name"]
        self.judged.append(f"{self.headers['Muster-Sender']} {self.headers['Muster-Name']} {whole}")
        self.send_response(403 if bad else 200)
        self.end_headers()
        if bad:
            self.wfile.write(b"it holds a virus")

    def log_message(self, *_: object) -> None:
        pass


class Outside:
    """What stands outside the cluster, and the cluster's settings for it."""

    def __init__(self, cluster: Cluster, sender: Sender) -> None:
        self.cluster, self.sender = cluster, sender
        self.dir = Path(tempfile.mkdtemp(prefix="interop-outside."))
        self.running: list[subprocess.Popen] = []
        self.changed: list[str] = []

    def muster(self, *command: str, given: str | None = None, node: int = 0) -> str:
        data = self.cluster.nodes[node]["data"]
        done = subprocess.run([self.cluster.bin / "muster", "--data", data, *command], input=given, cwd=self.cluster.root, capture_output=True, text=True, timeout=60, check=False)
        expect(done.returncode in (0, 22), f"muster {' '.join(command)}: {done.stderr.strip()}")  # 22: what it tried does not work, and it says why
        return done.stdout

    async def set(self, name: str, value: str) -> None:
        self.changed.append(name)
        await asyncio.to_thread(self.muster, "settings", "set", name, "--", value)

    async def run(self, port: int, *command: str, **env: str) -> subprocess.Popen:
        with open(self.dir / "log", "ab") as log:
            server = subprocess.Popen(command, env={**os.environ, **env}, stdout=log, stderr=log)
        self.running.append(server)
        await until(lambda: server.poll() is not None or answers(port), 30, f"{command[0]} listens")
        expect(server.poll() is None, f"{command[0]} ended: {(self.dir / 'log').read_text()[-500:]}")
        return server

    async def all_is_well(self, of: str) -> None:
        told = await asyncio.to_thread(self.muster, "file", "test", of)
        expect("Test passed" in told, told)

    async def close(self) -> None:
        for name in reversed(self.changed):
            await asyncio.to_thread(self.muster, "settings", "reset", name)
        for server in self.running:
            server.terminate()
            server.wait(10)
        shutil.rmtree(self.dir, ignore_errors=True)

    async def bucket(self, program: str) -> str:
        """The bucket keeps a file that every node gives, whole and in part, and is told of when it is away."""
        port, store = free_port(), self.dir / "store"
        (store / "people").mkdir(parents=True)
        command = (program, "server", "--address", f"127.0.0.1:{port}", "--console-address", f"127.0.0.1:{free_port()}", str(store))
        secret = {"MINIO_ROOT_USER": "muster", "MINIO_ROOT_PASSWORD": "interoperable"}
        server = await self.run(port, *command, **secret)
        await self.set("files.bucket", f"http://127.0.0.1:{port}/people")
        await self.set("files.bucket_key", "muster")
        await asyncio.to_thread(self.muster, "file", "secret", "bucket", given="interoperable\n")
        await self.all_is_well("bucket")
        await self.set("files.storage", "bucket")
        url = await self.sender.upload()
        expect(len(list(store.glob("people/*/*"))) == 1, "the bucket has nothing")
        for node in (n["name"] for n in self.cluster.nodes):
            status, _, content = await asyncio.to_thread(self.sender.fetch, url, node)
            expect(status == 200 and content == self.sender.content, f"{node} answers {status} with {len(content)} bytes")
            status, _, content = await asyncio.to_thread(self.sender.fetch, url, node, Range="bytes=2000000-2000009")
            expect(status == 206 and content == self.sender.content[2000000:2000010], f"{node} answers a range with {status}")
        server.terminate()
        server.wait(10)
        try:
            await asyncio.to_thread(self.sender.fetch, url)
            expect(False, "a file came from a store that is away")
        except urllib.error.HTTPError as e:
            expect(e.code == 503 and b"try again later" in e.read(), f"a store that is away gives {e.code}")
        await self.run(port, *command, **secret)
        for node in range(len(self.cluster.nodes)):  # a starting MinIO asks for a minute's pause, which a successful test ends
            await until(lambda node=node: "Test passed" in self.muster("file", "test", "bucket", node=node), 30, "the bucket is back")
        await asyncio.to_thread(self.muster, "file", "delete", url)
        await until(lambda: not list(store.glob("people/*/*/xl.meta")), 60, "the object goes with its file")
        await asyncio.to_thread(self.muster, "file", "forget", "bucket")
        return "MinIO"

    async def copies(self) -> str:
        """OpenSSH's server is recognised, lets the cluster in by its key, and gets a copy."""
        port, copies = free_port(), self.dir / "copies"
        await asyncio.to_thread(subprocess.run, ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self.dir / "host"], check=True)
        program = next(str(p) for p in (Path("/usr/lib/openssh/sftp-server"), Path("/usr/libexec/openssh/sftp-server")) if p.exists())
        (self.dir / "config").write_text(SSHD.format(port=port, dir=self.dir, program=program))
        ours = (await asyncio.to_thread(self.muster, "file", "key")).partition("ssh-ed25519 ")[1:]
        (self.dir / "authorized").write_text("".join(ours))
        if os.getuid() == 0:
            Path("/run/sshd").mkdir(exist_ok=True)  # sshd wants it
        await self.run(port, shutil.which("sshd", path="/usr/sbin:/usr/bin") or "sshd", "-D", "-e", "-f", str(self.dir / "config"))
        await self.set("files.copies", f"sftp://{getpass.getuser()}@127.0.0.1:{port}{copies}")
        told = await asyncio.to_thread(self.muster, "file", "test", "copies")
        key = " ".join((self.dir / "host.pub").read_text().split()[:2])
        expect(key in told.replace("\n", ""), f"the server's key is not shown: {told}")
        await self.set("files.copies_host_key", key)
        await self.all_is_well("copies")
        await self.sender.upload()
        await until(lambda: list(copies.glob("*/*/* holiday.jpg")), 60, "a copy comes")
        copy = next(copies.glob("*/*/* holiday.jpg"))
        expect(copy.read_bytes() == self.sender.content, "the copy differs")
        return "OpenSSH"


    async def check(self) -> None:
        """A scanner sees each file before people do. What it refuses nobody gets, and the record says whose it was."""
        from slixmpp.plugins.xep_0363.http_upload import FileUploadError  # it loads what reads the authorities

        scanner = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Scanner)
        threading.Thread(target=scanner.serve_forever, daemon=True).start()
        try:
            await self.set("files.check", f"http://127.0.0.1:{scanner.server_port}/check")
            url = await self.sender.upload("plan.txt", "text/plain")
            _, _, content = await asyncio.to_thread(self.sender.fetch, url)
            expect(content == self.sender.content, "the file has changed")
            try:
                await self.sender.upload("virus.txt", "text/plain")
                expect(False, "a file that was refused has arrived")
            except FileUploadError as e:
                expect("it holds a virus" in str(e), f"its sender reads {e}")
            me = self.sender.person.bare
            expect(Scanner.judged == [f"{me} plan.txt True", f"{me} virus.txt True"], f"the scanner saw {Scanner.judged}")

            def refused() -> list[str]:
                return [line for line in self.muster("file", "log", "--days", "1").splitlines() if "refused" in line and "virus.txt" in line]

            for _ in range(100):
                if lines := await asyncio.to_thread(refused):
                    break
                await asyncio.sleep(0.1)
            expect(lines and me in lines[0] and "127.0.0.1" in lines[0], f"the record has {lines}")
        finally:
            await asyncio.to_thread(self.muster, "settings", "reset", "files.check")
            scanner.shutdown()


async def main(cluster: Cluster) -> int:
    checks = Checks()
    person = Person(cluster, cluster.users[0])
    person.register_plugin("xep_0363")
    await person.arrive(cluster.nodes[0]["name"])
    outside = Outside(cluster, Sender(cluster, person))
    try:
        await checks.attempt("files: a file server gets a copy of each", outside.copies(), limit=120)
        await checks.attempt("files: a scanner holds one back", outside.check(), limit=60)
        if minio := os.environ.get("MINIO") or shutil.which("minio"):
            await checks.attempt("files: a bucket keeps them", outside.bucket(minio), limit=150)
        else:
            print("NOT RUN  files: a bucket keeps them: there is no MinIO; name one in MINIO, or install micromamba", file=sys.stderr)
        await person.leave()
    finally:
        await outside.close()
    return checks.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("cluster", help="run/cluster.json")
    target = Cluster(parser.parse_args().cluster, Path(__file__).resolve().parents[2])
    at_home(target.domain, str(target.ca))
    sys.exit(asyncio.run(main(target)))
