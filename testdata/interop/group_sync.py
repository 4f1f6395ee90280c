"""A one-node cluster that synchronizes LDAP groups, shared by active_directory.py and groups_bench.py."""

import asyncio
import contextlib
import http.client
import json
import signal
import ssl
import tempfile
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

from checks import expect
from mesh import ROOT, Site
from slapd import run


def install(*packages: str) -> None:
    """Installs the missing Debian packages without starting their services."""
    run("bash", "-c", 'fail() { echo "$*" >&2; exit 1; }; . "$0"; packages "$@"', ROOT / "testdata/packages.sh", *packages)


class Node(Site):
    def __init__(self, work: Path, ports: int) -> None:
        super().__init__(work, "muster", ports, 1)
        self.work = work

    def json(self, *command: str) -> Any:
        return json.loads(self.muster(*command, "--json"))

    def configure(self, **settings: str) -> None:
        for name, value in settings.items():
            self.muster("settings", "set", "ldap." + name, "--", value)

    def metrics(self) -> tuple[dict[str, float], float]:
        """Returns the metrics and the monotonic time of the request."""
        context = ssl.create_default_context(cafile=self.cluster.ca)
        context.check_hostname = False  # the certificate names the IM domain, not the IP address
        with contextlib.closing(http.client.HTTPSConnection(self.cluster.nodes[0]["addresses"]["https"], context=context, timeout=60)) as connection:
            connection.connect()
            requested = time.monotonic()
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line.startswith("muster_"))}, requested

    def digests(self) -> dict[str, str]:
        """Returns the digests of the groups.* tables."""
        found = {t["table"]: t["digests"]["node1"] for t in self.json("replication", "status")["tables"] if t["table"].startswith("groups.")}
        expect(int(found["groups.members"], 16), "the table groups.members is empty")
        return found

    async def users_synchronized(self) -> None:
        self.muster("ldap", "sync-users")
        status = {"running": True}
        while status.get("running"):
            await asyncio.sleep(0.5)
            status = self.json("ldap", "users")
        expect(not status.get("failed") and not status.get("skipped"), status)

    async def groups_synchronized(self, after: float) -> float:
        """Waits for a group synchronization that ends after a monotonic time, and returns when it ended."""
        while True:
            metrics, requested = self.metrics()
            ended = requested - metrics.get("muster_directory_groups_age_seconds", float("inf"))
            if ended > after:
                return ended
            if metrics['muster_job_failing{name="directory"}']:
                raise AssertionError(f"group synchronization failed: {self.json('ldap', 'groups').get('problem')}")
            await asyncio.sleep(0.5)


@contextlib.asynccontextmanager
async def running_node(ports: int) -> AsyncIterator[Node]:
    """Runs a node in a temporary directory, and removes both afterwards, also on SIGTERM."""
    task = asyncio.current_task()
    assert task
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, task.cancel)
    with tempfile.TemporaryDirectory(prefix="groups.") as work:
        node = Node(Path(work), ports)
        try:
            await node.started()
            yield node
        finally:
            node.stop()
            node.wait()
