"""CPU time per message of two peered clusters, within one cluster and between them.

    intercluster.py [MESSAGES [ROUNDS [NODES]]]     after make build, with the Python of testdata/interop/run.sh

Ten pairs of users chat at once. The figures are medians of interleaved rounds, without what the idle nodes use.
"""

import asyncio
import os
import shutil
import statistics
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "interop"))

from checks import until
from mesh import Site, pair
from person import Person

PORTS = int(os.environ.get("PEERING_PORTS", "13000"))
MESSAGES, ROUNDS, NODES = (int(value) for value in [*sys.argv[1:], *["10000", "5", "1"][len(sys.argv) - 1 :]])
PAIRS = 10
WINDOW = int(os.environ.get("WINDOW", "10"))  # messages of a pair that may be under way


class Reader(Person):
    """Counts the messages that arrive."""

    def __init__(self, site: Site, name: str) -> None:
        super().__init__(site.cluster, site.create(name))
        self.arrivals: asyncio.Queue[None] = asyncio.Queue()

    def _on_message(self, message: object) -> None:
        self.arrivals.put_nowait(None)


def spent(site: Site) -> float:
    """CPU time of a cluster's nodes so far, in seconds."""
    return sum(time.clock_gettime((~node["pid"] << 3) | 2) for node in site.cluster.nodes)  # the clock of clock_getcpuclockid(3)


async def converse(sender: Reader, reader: Reader, count: int) -> None:
    for n in range(count + WINDOW):
        if n >= WINDOW:
            await asyncio.wait_for(reader.arrivals.get(), 120)
        if n < count:
            sender.send_raw(f"<message to='{reader.bare}' type='chat' id='m{n}'><body>A line as people write it, {n}</body></message>")


async def measure(sites: list[Site], idle: list[float], senders: list[Reader], readers: list[Reader]) -> list[float]:
    """Microseconds per message of each cluster."""
    before, begun = [spent(site) for site in sites], time.monotonic()
    await asyncio.gather(*(converse(sender, reader, MESSAGES // PAIRS) for sender, reader in zip(senders, readers, strict=True)))
    await asyncio.sleep(0.2)  # the queues are trimmed
    took = time.monotonic() - begun
    return [(spent(site) - start - rest * took) / MESSAGES * 1e6 for site, start, rest in zip(sites, before, idle, strict=True)]


async def compare(emea: Site, apac: Site) -> None:
    sites = [emea, apac]
    await asyncio.gather(emea.started(), apac.started())
    senders, near, far = ([Reader(site, f"{name}{n}") for n in range(PAIRS)] for site, name in ((emea, "sender"), (emea, "near"), (apac, "far")))
    pair(emea, apac)
    for n, person in enumerate(senders + near + far):
        await person.arrive(f"node{n % NODES + 1}")
    await until(lambda: all(person.is_connected() for person in far), 60, "all are online")
    await measure(sites, [0, 0], senders, far)  # warm-up
    await asyncio.sleep(2)
    before = [spent(site) for site in sites]
    await asyncio.sleep(3)
    idle = [(spent(site) - start) / 3 for site, start in zip(sites, before, strict=True)]
    rounds = [[(await measure(sites, idle, senders, near))[0], *await measure(sites, idle, senders, far)] for _ in range(ROUNDS)]
    local, sending, receiving = (statistics.median(column) for column in zip(*rounds, strict=True))
    print(f"local {local:.0f} us, sending cluster {sending:.0f} us ({sending / local:.2f}), receiving cluster {receiving:.0f} us ({receiving / local:.2f})")
    await asyncio.gather(*(person.leave() for person in senders + near + far))


async def main() -> None:
    work = Path(tempfile.mkdtemp(prefix="intercluster."))
    sites = [Site(work, "emea", PORTS, NODES), Site(work, "apac", PORTS + 200, NODES)]
    try:
        await compare(*sites)
    finally:
        for site in sites:
            site.stop()
            site.wait()
        shutil.rmtree(work)


asyncio.run(main())
