"""Debian's Alertmanager posts to a room with its Slack receiver.

alertmanager.py run/cluster.json
"""

import asyncio
import json
import re
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Sequence
from pathlib import Path

from checks import Checks, until
from cluster import Cluster
from person import Person

ROOT = Path(__file__).resolve().parents[2]
PATIENCE = 90
STORM = 160  # alerts at once, each in its own group


def fire(address: str, names: Sequence[str] = ("DiskFull",), **times: str) -> None:
    alerts = [{"labels": {"alertname": name, "instance": "db1"}, **times} for name in names]
    request = urllib.request.Request(f"http://{address}/api/v2/alerts", json.dumps(alerts).encode(), {"Content-Type": "application/json"})
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE).close()


def start(work: Path, url: str, ca: str) -> subprocess.Popen[bytes]:
    slack = {"api_url": url, "channel": "#alerts", "send_resolved": True, "http_config": {"tls_config": {"ca_file": str(Path(ca).resolve())}}}
    route = {"receiver": "chat", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s"}
    (work / "config.yml").write_text(json.dumps({"route": route, "receivers": [{"name": "chat", "slack_configs": [slack]}]}))
    flags = [f"--config.file={work}/config.yml", f"--storage.path={work}", "--web.listen-address=127.0.0.1:0", "--cluster.listen-address="]
    with (work / "log").open("w") as log:
        return subprocess.Popen(["prometheus-alertmanager", "--log.level=debug", *flags], stderr=log)


async def play(checks: Checks, cluster: Cluster, work: Path) -> None:
    def muster(*args: str) -> str:
        command = [cluster.bin / "muster", "--data", cluster.nodes[0]["data"], *args]
        return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True, timeout=PATIENCE).stdout

    def logged(pattern: str) -> list[str]:
        return re.findall(pattern, (work / "log").read_text())

    def posted(text: str) -> bool:
        return any(sender == room and text in body for sender, body in alice.inbox)

    def storm() -> tuple[list[str], int]:
        """Returns the storm's alerts that were posted, and how many refusals the room was told of."""
        text = "\n".join(body for sender, body in alice.inbox if sender == room)
        return re.findall(r"FIRING:1\] (HostDown\d+)", text), sum(map(int, re.findall(r"refused (\d+) of this webhook", text)))

    tag = int(time.time())
    room, bot = f"ops{tag}@conference.{cluster.domain}", f"alerts{tag}-bot@{cluster.domain}"
    alice = Person(cluster, cluster.users[0])
    muster("room", "create", room, "--owner", alice.bare)
    muster("bot", "create", bot)
    url = json.loads(muster("webhook", "create", "Alerts", "--to", room, "--bot", bot, "--json"))["url"]
    await alice.arrive(cluster.nodes[-1]["name"], PATIENCE)
    alice.send_raw(f"<presence to='{room}/alice'><x xmlns='http://jabber.org/protocol/muc'/></presence>")
    process = start(work, url, cluster.ca)
    try:
        listening = r"address=(127\.0\.0\.1:[1-9]\d*)"
        await until(lambda: logged(listening), PATIENCE, "Alertmanager's listener")
        fire(logged(listening)[0])
        await checks.attempt("an alert reaches the room", until(lambda: posted("[FIRING:1] DiskFull (db1)"), PATIENCE, "the alert"), PATIENCE)
        await checks.attempt("Alertmanager accepts the response", until(lambda: logged("Notify success"), PATIENCE, "its log entry"), PATIENCE)
        fire(logged(listening)[0], endsAt="2020-01-01T00:00:00Z")
        await checks.attempt("the resolution follows", until(lambda: posted("[RESOLVED] DiskFull"), PATIENCE, "the resolution"), PATIENCE)
        fire(logged(listening)[0], [f"HostDown{i}" for i in range(STORM)])
        # With this group interval, Alertmanager disconnects after 10 seconds, and repeats each alert until it gets status 200.
        await checks.attempt("the room is told of a storm's refusals", until(lambda: storm()[1], PATIENCE, "the notice"), PATIENCE)
        await checks.attempt("the storm ends", until(lambda: len(logged("Notify success")) >= STORM + 2, PATIENCE, "its log entries"), PATIENCE)
        await checks.attempt("all its alerts arrive", until(lambda: len(set(storm()[0])) == STORM, PATIENCE, "the alerts"), PATIENCE)
        checks.record("none arrives twice", len(storm()[0]) == STORM, f"{len(storm()[0])} posts")
    finally:
        process.kill()
        process.wait()
    print(*logged("level=error.*\n")[:5], sep="", end="")
    await alice.leave()
    muster("room", "destroy", room)
    muster("user", "delete", bot, "--yes")


async def main() -> int:
    checks = Checks()
    with tempfile.TemporaryDirectory() as work:
        await play(checks, Cluster(sys.argv[1], ROOT), Path(work))
    return checks.close()


sys.exit(asyncio.run(main()))
