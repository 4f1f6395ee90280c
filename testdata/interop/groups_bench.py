"""Measure LDAP group synchronization between slapd and one node, beside ldapsearch. `make bench NAME=groups`.

BIN names the directory of muster and musterd. Fails if an unchanged synchronization changes a group.
"""

import argparse
import asyncio
import os
import subprocess
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from checks import expect
from group_sync import Node, install, running_node
from slapd import SUFFIX, Slapd, entry

INTERVAL = 10  # seconds; the minimum of ldap.groups_interval
MEMBERS = 20  # direct users of a small group
NESTED = 10  # every tenth small group contains the next one, which contains the one after it
FILTER = "(&(objectClass=groupOfNames)(cn=desk-*))"
BIND_DN, PASSWORD = f"cn=search,{SUFFIX}", "searching"


@dataclass
class Size:
    users: int
    groups: int
    large: int

    @classmethod
    def parse(cls, text: str) -> "Size":
        users, _, rest = text.partition(":")
        size = cls(int(users), *(map(int, rest.split(":")) if rest else (int(users) // 15, int(users) * 2 // 3)))
        if size.groups < 1 or not 1 <= size.large <= size.users - MEMBERS:
            raise argparse.ArgumentTypeError(f"{text}: there must be a small group, and {MEMBERS} users outside the large one")
        return size

    def direct(self, group: int) -> list[int]:
        return [(group * MEMBERS + i) % self.users for i in range(MEMBERS)]

    def nests(self, group: int) -> bool:
        return group % NESTED < 2 and group + 1 < self.groups

    def flattened(self, group: int) -> set[int]:
        return set(self.direct(group)) | (self.flattened(group + 1) if self.nests(group) else set())

    def memberships(self) -> int:
        return self.large + sum(len(self.flattened(group)) for group in range(self.groups))

    def entries(self) -> Iterator[str]:
        """The large group has the last users, so that desk-0 can be the other side of the wall."""
        for i in range(self.users):
            yield entry(f"uid=p{i}", "inetOrgPerson", uid=f"p{i}", cn=f"Person {i}", sn=f"Nr{i}")
        for group in range(self.groups):
            members = [f"uid=p{i},{SUFFIX}" for i in self.direct(group)] + ([f"cn=desk-{group + 1},{SUFFIX}"] if self.nests(group) else [])
            yield entry(f"cn=desk-{group}", "groupOfNames", cn=f"desk-{group}", member=members)
        yield entry("cn=desk-large", "groupOfNames", cn="desk-large", member=[f"uid=p{i},{SUFFIX}" for i in range(self.users - self.large, self.users)])


def cpu_seconds(node: Node) -> float:
    fields = Path(f"/proc/{node.cluster.nodes[0]['pid']}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def log_index(node: Node) -> int:
    return int(node.metrics()[0]['muster_log_applied_index{log="control"}'])


def row(name: str, seconds: float, usage: str = "") -> None:
    print(f"  {name:<48}{seconds:>9.2f}{usage}", flush=True)


class Meter:
    """Measures musterd's CPU time and the growth of the control log, which also gets a probe every 2 seconds while idle."""

    def __init__(self, node: Node) -> None:
        self.node, self.index, self.cpu, self.begun = node, log_index(node), cpu_seconds(node), time.monotonic()

    def elapsed(self) -> float:
        return time.monotonic() - self.begun

    def usage(self) -> str:
        return f"{cpu_seconds(self.node) - self.cpu:>15.2f}{log_index(self.node) - self.index:>13}"


def ldapsearch(slapd: Slapd, size: Size) -> float:
    """Lists the users, and the groups with their members, in pages over StartTLS. Returns the seconds."""
    command = ["ldapsearch", "-xLLL", "-ZZ", "-H", f"ldap://127.0.0.1:{slapd.port}", "-D", BIND_DN, "-w", PASSWORD, "-b", SUFFIX, "-E", "pr=500/noprompt"]
    environment = os.environ | {"LDAPTLS_CACERT": str(slapd.dir / "good.pem")}
    begun = time.monotonic()
    output = b"\n".join(subprocess.check_output([*command, *search], env=environment)
                        for search in (("(uid=*)", "uid", "entryUUID"), (FILTER, "cn", "entryUUID", "entryCSN", "member")))
    seconds = time.monotonic() - begun
    expect(output.count(b"\nentryUUID: ") == size.users + size.groups + 1, "ldapsearch did not list all users and groups")
    return seconds


async def settle(node: Node) -> None:
    """Waits up to a minute for the node to finish the background work of earlier writes."""
    for _ in range(60):
        before = cpu_seconds(node)
        await asyncio.sleep(1)
        if cpu_seconds(node) - before < 0.1:
            return
    print("  musterd is still busy, so the next CPU time includes other work", flush=True)


async def measure(node: Node, slapd: Slapd, size: Size) -> None:
    # Account polling is off, so that the CPU times are those of the groups.
    node.configure(authorities=(slapd.dir / "good.pem").read_text(), base=SUFFIX, bind_dn=BIND_DN, accounts_interval="0s", groups_interval="24h")
    node.muster("ldap", "password", given=PASSWORD + "\n")
    node.configure(servers=f"ldap://127.0.0.1:{slapd.port}")
    meter = Meter(node)
    await node.users_synchronized()
    row("preparation: user synchronization", meter.elapsed(), meter.usage())
    await settle(node)
    row("reference: ldapsearch of users and groups", ldapsearch(slapd, size))

    meter = Meter(node)
    node.configure(policy_groups=FILTER)
    row("(a) first synchronization", await node.groups_synchronized(meter.begun) - meter.begun, meter.usage())
    metrics = node.metrics()[0]
    stored = (int(metrics["muster_usergroups"]), int(metrics["muster_usergroup_memberships"]))
    expect(stored == (size.groups + 1, size.memberships()), f"the node has {stored[0]} groups with {stored[1]} memberships")

    # A wall can name only a group that is already synchronized.
    node.muster("wall", "set", "deal", "--side-a", "group:desk-large", "--side-b", "group:desk-0")
    verdict = node.json("wall", "test", f"p0@{node.domain}", f"p{size.users - 1}@{node.domain}")
    expect(not any(check["allowed"] for check in verdict["checks"]), verdict)
    digests = node.digests()
    await settle(node)

    # The new interval applies from the end of the next synchronization, so (c) precedes (b) and determines when (b) starts.
    node.configure(groups_interval=f"{INTERVAL}s")
    meter = Meter(node)
    node.muster("ldap", "sync-groups")
    ended = await node.groups_synchronized(meter.begun)
    reread = (ended - meter.begun, meter.usage())

    due = ended + INTERVAL
    await asyncio.sleep(due - 0.3 - time.monotonic())
    meter = Meter(node)
    expect(time.monotonic() < due, "the machine is too busy to measure the scheduled synchronization from its start")
    row("(b) unchanged, scheduled", await node.groups_synchronized(due - 1) - due, meter.usage())
    row("(c) unchanged, full reread (muster ldap sync-groups)", *reread)

    meter = Meter(node)
    for _ in range(8):
        node.metrics()
        await asyncio.sleep(0.5)
    row("overhead: idle node, polled as in (a) to (c)", meter.elapsed(), meter.usage())
    meter = Meter(node)
    node.muster("--version")
    row("overhead: CLI startup, included in (a) and (c)", meter.elapsed())
    expect(node.digests() == digests, "an unchanged synchronization changed the groups.* tables")
    print("  (b) and (c) wrote no group: the digests of the groups.* tables are unchanged", flush=True)


async def main(sizes: list[Size], ports: int) -> None:
    install("slapd", "ldap-utils")
    for size in sizes:
        print(f"{size.users:,} users, {size.groups:,} small groups and one of {size.large:,}: {size.memberships():,} memberships")
        print(f"  {'':<48}{'elapsed/s':>9}{'musterd CPU/s':>15}{'log records':>13}", flush=True)
        async with running_node(ports) as node:
            (node.work / "slapd").mkdir()
            slapd = Slapd(node.work / "slapd", size.entries())
            try:
                slapd.start()
                await asyncio.wait_for(measure(node, slapd, size), 3600)
            finally:
                slapd.stop()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sizes", nargs="+", type=Size.parse, metavar="USERS[:GROUPS:LARGE]",
                        help="Numbers of users, small groups (default: USERS/15) and members of the large group (default: two thirds of USERS).")
    parser.add_argument("--ports", type=int, default=20200, help="Offset added to the node's ports.")
    arguments = parser.parse_args()
    asyncio.run(main(arguments.sizes, arguments.ports))
