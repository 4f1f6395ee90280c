"""Three nodes of this build that start from the latest release's backup (testdata/release)."""

import json
import os
import re
import socket
import subprocess
from pathlib import Path

from cluster import Cluster

ROOT = Path(__file__).resolve().parents[2]
DOMAIN = "example.test"
HANG = 180  # seconds after which anything counts as hung; nothing is expected to take this long


def free_addresses():
    """Yields loopback addresses below the ephemeral port range, so that a killed node finds its ports free."""
    offset = int(os.environ.get("SMOKE_PORTS", "0"))
    for port in range(9500 + offset, 10000 + offset):
        with socket.socket() as s:
            try:
                s.bind(("127.0.0.1", port))
            except OSError:
                continue
        yield f"127.0.0.1:{port}"


class RestoredCluster(Cluster):
    def __init__(self, home):
        super().__init__(home / "cluster.json", ROOT)
        self.home, self.processes = home, {}
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "90", "-subj", f"/CN={DOMAIN}",
                        "-addext", f"subjectAltName=DNS:{DOMAIN},IP:127.0.0.1", "-keyout", "key.pem", "-out", "cert.pem"], cwd=home, check=True, capture_output=True)
        free, nodes = free_addresses(), []
        for name in "n1", "n2", "n3":
            addresses = {listener: next(free) for listener in ("cluster", "client", "https")}
            config = {listener: {"listen": address} for listener, address in addresses.items()}
            config["client"]["tls_listen"] = "off"
            (home / f"{name}.yaml").write_text(json.dumps({"data": name, "name": name, "certificates": {"cert": "cert.pem", "key": "key.pem"}, **config}))
            nodes.append({"name": name, "data": str(home / name), "addresses": addresses})
        admin, *users = ({"jid": f"{name}@{DOMAIN}", "password": f"pw-{name}"} for name in ("admin", "alice", "bob", "carol"))
        self.path.write_text(json.dumps({"domain": DOMAIN, "ca": str(home / "cert.pem"), "admin": admin, "users": users, "nodes": nodes}))

    def muster(self, name, *args, stdin=""):
        done = subprocess.run([self.bin / "muster", "--config", self.home / f"{name}.yaml", *args], input=stdin, text=True, capture_output=True,
                              env={**os.environ, "MUSTER_PASSPHRASE": "open sesame"}, timeout=HANG + 10, check=False)
        if done.returncode != 0:
            raise RuntimeError(f"muster {args} on {name}: exit status {done.returncode}: {done.stdout}{done.stderr}")
        return done.stdout

    def restore(self):
        latest = re.findall(r"^\| (\d+) \|", (ROOT / "docs/releases.md").read_text(), re.MULTILINE)[-1]
        self.muster("n1", "restore", ROOT / f"testdata/release/format{latest}/backup.mbk")
        self.start("n1")
        for name in "n2", "n3":
            token = json.loads(self.muster("n1", "node", "token", "--json"))["token"]
            self.muster(name, "node", "join", self.node("n1")["addresses"]["cluster"], "--token-file", "-", stdin=token)
            self.start(name)
        return f"format {latest}"

    def replication(self):
        return json.loads(self.muster("n1", "replication", "runtimestate", "--json"))

    def start(self, name):
        with open(self.home / f"{name}.log", "a") as log:
            self.processes[name] = subprocess.Popen([self.bin / "musterd", "--config", self.home / f"{name}.yaml"], stdout=log, stderr=log)
        self.muster(name, "node", "wait", f"--for={HANG}s")

    def kill(self, name):
        process = self.processes.pop(name)
        process.kill()
        process.wait()

    def close(self):
        for name in list(self.processes):
            self.kill(name)

    def print_logs(self):
        for log in sorted(self.home.glob("*.log")):
            print(f"== {log.name}", *log.read_text().splitlines()[-40:], sep="\n")
