"""What a message over a link to another server costs Muster, Prosody and ejabberd, in CPU time of the server.

    links.py [MESSAGES [ROUNDS]]     by hand, after make build and testdata/interop/run.sh, whose Python it needs

Each of them talks with the same other server, a Prosody of its own, in turn. Everybody has one client there, so that
nothing but the link differs. Only the processes under test are measured, without what they take at rest.
ejabberd plays twice: once it forgets what it has passed on, and once it keeps all in PostgreSQL.
"""

import asyncio
import gzip
import os
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "interop"))

from checks import until
from cluster import Cluster
from names import Names
from partners import Ejabberd, Partner, Prosody
from person import Person

ROOT = HERE.parents[1]
BIN = Path(os.environ.get("BIN", ROOT / "bin"))
PORTS = int(os.environ.get("LINKS_PORTS", "13200"))
MESSAGES = int(sys.argv[1]) if len(sys.argv) > 1 else 4000
ROUNDS = int(sys.argv[2]) if len(sys.argv) > 2 else 3
WINDOW = 500  # messages that may be under way
REST = 3  # seconds
LIVE = "<no-store xmlns='urn:xmpp:hints'/>"  # of the moment: Muster writes nothing to disk


class Archive:
    """A PostgreSQL with ejabberd's tables, as it is installed: with fsync."""

    def __init__(self, work: Path, port: int) -> None:
        installed = subprocess.run(["dpkg", "-L", "ejabberd", "postgresql-15", "postgresql-16", "postgresql-17"], capture_output=True, text=True, check=False).stdout.split()
        programs = Path(next(f for f in installed if f.endswith("/bin/initdb"))).parent
        schema = Path(next(f for f in installed if f.endswith(("/sql/pg.sql", "/sql/pg.sql.gz"))))
        self.port, self.dir = port, work / "postgres"
        self.dir.mkdir()
        work.chmod(0o755)
        self.account: str | None = "postgres" if os.geteuid() == 0 else None  # it refuses to run as root
        if self.account:
            shutil.chown(self.dir, self.account, self.account)
        data, where = self.dir / "data", ["-h", "127.0.0.1", "-p", str(port), "-U", "bench"]
        subprocess.run([programs / "initdb", "-D", data, "-A", "trust", "-U", "bench"], check=True, capture_output=True, user=self.account, cwd=self.dir)
        settings = ["-c", "listen_addresses=127.0.0.1", "-c", f"unix_socket_directories={self.dir}"]
        self.process = subprocess.Popen([programs / "postgres", "-D", data, "-p", str(port), *settings], user=self.account, cwd=self.dir, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while subprocess.run([programs / "pg_isready", "-q", *where], check=False).returncode:
            time.sleep(0.2)
        subprocess.run([programs / "createdb", *where, "ejabberd"], check=True)
        text = gzip.decompress(schema.read_bytes()) if schema.suffix == ".gz" else schema.read_bytes()
        subprocess.run([programs / "psql", "-q", "-v", "ON_ERROR_STOP=1", *where, "ejabberd"], input=text, check=True, capture_output=True)

    def options(self) -> str:
        """What ejabberd's configuration gets at its end."""
        return f"""  mod_mam: {{db_type: sql, default: always}}
sql_type: pgsql
sql_server: "127.0.0.1"
sql_port: {self.port}
sql_username: bench
sql_database: ejabberd
"""

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait(30)


def family(pid: int) -> list[int]:
    """A process and those that it has started."""
    children = [int(child) for task in Path(f"/proc/{pid}/task").glob("*/children") for child in task.read_text().split()]
    return [pid, *(p for child in children for p in family(child))]


def spent(pids: list[int]) -> float:
    """CPU time of processes so far, in seconds."""
    return sum(time.clock_gettime((~pid << 3) | 2) for root in pids for pid in family(root))  # as clock_getcpuclockid(3) names their clocks


async def at_rest(pids: list[int]) -> float:
    """The part of a processor that a server takes when nobody writes."""
    before = spent(pids)
    await asyncio.sleep(REST)
    return (spent(pids) - before) / REST


def listens(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


class Listener(Person):
    """Counts what arrives, with as little work as can be."""

    got = 0

    def _on_message(self, message) -> None:
        self.got += message["type"] == "chat"


async def log_in(host: object, jid: str, password: str, port: int) -> Listener:
    person = Listener(host, {"jid": jid, "password": password})
    person.connect("127.0.0.1", port)
    await until(lambda: person.session_bind_event.is_set(), 60, f"{jid} is online")
    person.send_presence()
    return person


async def send(sender: Listener, reader: Listener, hint: str, count: int) -> None:
    begun = reader.got
    for sent in range(0, count, 50):
        await until(lambda at=sent: reader.got - begun > at - WINDOW, 120, f"{reader.bare} reads")
        text = "".join(f"<message to='{reader.bare}' type='chat' id='m{sent + i}'><body>A line as people write it, {sent + i}</body>{hint}</message>" for i in range(50))
        sender.send_raw(text)
        await asyncio.sleep(0)
    await until(lambda: reader.got - begun >= count, 120, f"{reader.bare} has read all, not {reader.got - begun}")


async def measure(pids: list[int], here: Listener, there: Listener) -> dict[str, float]:
    cost, rest = {}, await at_rest(pids)
    for what, hint in (("kept", ""), ("live", LIVE)):
        for way, sender, reader in (("out", here, there), ("in", there, here)):
            await send(sender, reader, hint, 200)  # the stream stands
            before, begun = spent(pids), time.monotonic()
            await send(sender, reader, hint, MESSAGES)
            cost[f"{what} {way}"] = (spent(pids) - before - rest * (time.monotonic() - begun)) / MESSAGES * 1e6
    return cost


async def main() -> None:
    work = Path(tempfile.mkdtemp(prefix="links."))
    home, peers, archive = None, [], None
    domain, other = "muster.example", "other.example"
    try:
        with (work / "log").open("wb") as log:
            home = subprocess.Popen([BIN / "muster", "demo", "run", "--binary", BIN / "musterd", "--dir", work / "run", "--nodes", "1", "--domain", domain, "--ports", str(PORTS)], stdout=log, stderr=log, cwd=ROOT)
        await until(lambda: b"What to do next" in (work / "log").read_bytes(), 180, "the cluster is up")
        cluster = Cluster(work / "run" / "cluster.json", ROOT)
        node = cluster.nodes[0]
        names = Names({domain: [int(node["addresses"]["server"].rpartition(":")[2])]})
        names.start()
        local = Names(names.servers, "localhost")
        local.start()
        archive = Archive(work, PORTS + 850)
        keeper = Ejabberd(work, "keeper.example", PORTS + 800, cluster.ca, local.port)
        with (keeper.dir / "ejabberd.yml").open("a") as config:
            config.write(archive.options())
        tested: list[Partner] = [Prosody(work, "prosody.example", PORTS + 500, cluster.ca, names.port), Ejabberd(work, "ejabberd.example", PORTS + 600, cluster.ca, local.port), keeper]
        peers = [Prosody(work, other, PORTS + 700, cluster.ca, names.port), *tested]
        for p in peers:
            names.servers[p.domain] = [p.server]
            for i in range(4):
                p.add(f"user{i}", "secret12")
            if isinstance(p, Prosody):
                p.config.write_text(p.config.read_text().replace('"debug"', '"warn"'))  # else it mostly writes its log
            p.start()
        muster = [BIN / "muster", "--data", node["data"], "settings", "set"]
        for name, value in (("federation.dns", f"127.0.0.1:{names.port}"), ("federation.trust", "dialback"), ("federation.peer_stanza_rate", "1000000"), ("federation.peer_byte_rate", "1000000000"),
                            ("c2s.stanza_rate", "1000000"), ("c2s.stanza_burst", "1000000"), ("c2s.byte_rate", "1000000000"), ("c2s.byte_burst", "1000000000"), ("federation.policy", "open")):  # fmt: skip
            subprocess.run([*muster, name, value], check=True, capture_output=True)
        await until(lambda: all(listens(p.client) and listens(p.server) for p in peers), 120, "all listen")
        user = cluster.users[0]
        here = {"muster": ([node["pid"]], await log_in(cluster, user["jid"], user["password"], cluster.address(node["name"])[1]))}
        for p in tested:
            here[p.domain.partition(".")[0]] = ([p.process.pid, *([archive.process.pid] if p is keeper else [])], await log_in(p, f"user0@{p.domain}", "secret12", p.client))
        there = {name: await log_in(peers[0], f"user{i}@{other}", "secret12", peers[0].client) for i, name in enumerate(here)}
        costs: dict[str, list[dict[str, float]]] = {name: [] for name in here}
        for _ in range(ROUNDS):
            for name, (pids, person) in here.items():
                costs[name].append(await measure(pids, person, there[name]))
        kinds = list(costs["muster"][0])
        print(f"CPU time of the server for a message, in µs; medians of {ROUNDS} rounds of {MESSAGES} messages")
        print("| server | " + " | ".join(kinds) + " |\n|---|" + "---|" * len(kinds))
        for name, rounds in costs.items():
            print(f"| {name} | " + " | ".join(f"{statistics.median(r[k] for r in rounds):.0f}" for k in kinds) + " |")
    finally:
        for p in peers:
            p.stop()
        if archive:
            archive.stop()
        if home:
            home.send_signal(signal.SIGINT)
            home.wait(60)
        shutil.rmtree(work) if not os.environ.get("KEEP") else print("kept:", work)


asyncio.run(main())
