"""User groups and ethical walls from Samba's Active Directory, on a one-node cluster. Requires root.

    active_directory.py     BIN names the directory of muster and musterd; SAMBA_PORTS is the cluster's port offset
"""

import asyncio
import os
import sys
import time
from collections.abc import Callable

from checks import SLACK, Checks, expect, until
from group_sync import Node, install, running_node
from mesh import DOMAIN
from person import Person
from samba_dc import DISABLED, NO_PASSWORD, PACKAGES, PASSWORD, REALM, Samba, group, unit, user
from slapd import SUFFIX

PORTS = int(os.environ.get("SAMBA_PORTS", "13800"))
CROWD = 5000
EMEA, APAC, GROUPS = (f"OU={name},{SUFFIX}" for name in ("EMEA", "APAC", "Groups"))
BIND_ACCOUNT = f"search@{REALM}"
# tara, leo and dora are in the innermost group of side A. rita and paul are on side B, and nora is on neither.
USERS = {name: f"CN={name},{base}" for base, names in ((EMEA, ("tara", "leo", "dora", "nora")), (APAC, ("rita", "paul"))) for name in names}
NESTING = "floor > london > europe > desk-fx"


def jid(name: str) -> str:
    return f"{name}@{DOMAIN}"


def group_dn(name: str) -> str:
    return f"CN={name},{GROUPS}"


def populate(samba: Samba) -> None:
    crowd = [f"CN=p{i},{APAC if i % 2 else EMEA}" for i in range(CROWD)]
    samba.load([
        unit("EMEA"), unit("APAC"), unit("Groups"), user(f"CN=search,CN=Users,{SUFFIX}"),
        *(user(dn) for dn in USERS.values()), *(user(dn, NO_PASSWORD) for dn in crowd),
        group(group_dn("floor"), [USERS["tara"], USERS["leo"], USERS["dora"]]),
        group(group_dn("london"), [group_dn("floor")]),
        group(group_dn("europe"), [group_dn("london")]),
        group(group_dn("desk-fx"), [group_dn("europe")]),
        group(group_dn("desk-research"), [USERS["rita"], USERS["paul"]]),
        group(group_dn("desk-crowd"), crowd),
        group(group_dn("team-sales"), [USERS["tara"], USERS["dora"], USERS["nora"]]),
    ])
    samba.modify(group_dn("floor"), "add", "member", group_dn("europe"))  # the cycle
    sid = samba.ldb("ldbsearch", "-s", "base", "-b", group_dn("desk-research"), "objectSid").partition("objectSid: ")[2].split()[0]
    samba.modify(USERS["paul"], "replace", "primaryGroupID", sid.rpartition("-")[2])


async def eventually(condition: Callable[[], object], what: str, limit: float = 30) -> None:
    """Polls once a second, for conditions that run a command."""
    deadline = time.monotonic() + SLACK * limit
    while not condition():
        expect(time.monotonic() < deadline, f"not within {SLACK * limit:g} s: {what}")
        await asyncio.sleep(1)


class Bank:
    def __init__(self, node: Node, samba: Samba) -> None:
        self.node, self.samba = node, samba
        self.clients: dict[str, Person] = {}

    def members(self, name: str) -> dict[str, dict[str, str]]:
        """Returns a group's memberships by user name."""
        found, after = {}, ""
        while True:
            page = self.node.json("usergroup", "members", name, f"--after={after}")
            found |= {m["user"].partition("@")[0]: m for m in page["members"]}
            if not (after := page.get("next")):
                return found

    def wall_alarm(self) -> str:
        return next((a["reason"] for a in self.node.json("alarm", "list")["active"] if a["name"] == "wall-incomplete"), "")

    async def rejected(self, sender: str, recipient: str) -> None:
        client, errors = self.clients[sender], []  # as XML, because slixmpp does not know the condition policy-violation
        client.add_event_handler("message_error", lambda message: errors.append(str(message)), disposable=True)
        client.send_message(jid(recipient), "across the wall", mtype="chat")
        await until(lambda: errors, 10, f"the message from {sender} to {recipient} is rejected")
        expect("<policy-violation " in errors[0], errors[0])
        expect(all(body != "across the wall" for c in self.clients.values() for _, body in c.inbox), "a rejected message was delivered")

    async def synchronize(self) -> str:
        node = self.node
        node.configure(kind="active-directory", authorities=self.samba.certificate.read_text(), base=EMEA, extra_bases=APAC, groups_base=GROUPS,
                       bind_dn=BIND_ACCOUNT, timeout="10s", groups_interval="10s")
        node.muster("ldap", "password", given=PASSWORD + "\n")
        node.configure(servers=self.samba.url)
        await node.users_synchronized()
        node.configure(groups="(&(objectClass=group)(cn=team-*))", policy_groups="(&(objectClass=group)(cn=desk-*))")
        await eventually(lambda: len(node.json("usergroup", "list")["groups"]) >= 4, "the groups are synchronized")
        await node.groups_synchronized(time.monotonic())
        return node.json("ldap", "users")["text"]

    async def log_in(self) -> None:
        for name in ("tara", "leo", "nora", "rita", "paul"):
            self.clients[name] = Person(self.node.cluster, {"jid": jid(name), "password": PASSWORD})
            await self.clients[name].arrive("node1")
        await self.clients["tara"].say(self.clients["rita"], "before the wall")

    async def nested(self) -> None:
        names = {g["group"] for g in self.node.json("usergroup", "list")["groups"]}
        expect(names == {"desk-fx", "desk-research", "desk-crowd", "team-sales"}, names)
        members = self.members("desk-fx")
        expect(set(members) == {"tara", "leo", "dora"}, members)

    async def primary(self) -> str:
        listed = self.samba.read(BIND_ACCOUNT, group_dn("desk-research"), "member")
        expect([dn.lower() for _, dn in listed] == [USERS["rita"].lower()], f"the member attribute must not list paul: {listed}")
        members = self.members("desk-research")
        expect(set(members) == {"rita", "paul"} and "primary" in members["paul"]["path"], members)
        return members["paul"]["path"]

    async def large(self) -> str:
        members = {name for name, m in self.members("desk-crowd").items() if m["status"] == "member"}
        expect(members == {f"p{i}" for i in range(CROWD)}, f"{len(members)} members")
        values = self.samba.read(BIND_ACCOUNT, group_dn("desk-crowd"), "member")
        return f"Samba's first response has {len(values)} values of {values[0][0]}"

    async def wall(self) -> None:
        self.node.muster("wall", "set", "deal", "--side-a", "group:desk-fx", "--side-b", "group:desk-research", "--side-b", "group:desk-crowd")
        for sender, recipient in (("tara", "rita"), ("rita", "tara"), ("paul", "leo"), ("leo", "rita"), ("tara", "p0"), ("tara", f"p{CROWD - 1}")):
            await self.rejected(sender, recipient)
        for sender, recipient in (("tara", "leo"), ("tara", "nora"), ("nora", "rita")):
            await self.clients[sender].say(self.clients[recipient], "not across the wall")
        expect(not self.node.json("wall", "status")["failed"] and not self.wall_alarm(), "the wall is reported as incomplete")

    async def paths(self) -> str:
        path = f"{jid('tara')} > {NESTING}"
        for command in (("usergroup", "of", "tara"), ("wall", "test", jid("tara"), jid("paul"))):
            output = self.node.muster(*command)
            expect(path in output, output)
        result = self.node.json("wall", "test", jid("tara"), jid("paul"))
        expect(not any(c["allowed"] for c in result["checks"]), result)
        expect(any(s["jid"] == jid("paul") and s["side"] == "B" and "primary" in s["path"] for s in result["sides"]), result)
        return path

    async def unchanged(self) -> None:
        node = self.node
        digests = node.digests()
        ended = await node.groups_synchronized(time.monotonic())
        await node.groups_synchronized(ended + 1)
        expect(node.digests() == digests, "a scheduled synchronization changed the groups.* tables")
        requested = time.monotonic()
        node.muster("ldap", "sync-groups")
        await node.groups_synchronized(requested)
        expect(node.digests() == digests, "a full reread changed the groups.* tables")

    async def disabled(self) -> str:
        nora = self.clients["nora"]
        expect(set(await nora.contacts()) == {jid("tara"), jid("dora")}, await nora.contacts())
        self.samba.modify(USERS["dora"], "replace", "userAccountControl", DISABLED)
        self.node.muster("ldap", "sync-groups")
        await until(lambda: not nora.client_roster[jid("dora")]["groups"], 30, "dora is removed from nora's roster")
        expect(set(await nora.contacts()) == {jid("tara")}, await nora.contacts())
        await self.node.groups_synchronized(time.monotonic())
        await self.rejected("rita", "dora")
        return f"status: {self.members('desk-fx')['dora']['status']}"

    async def removal(self) -> None:
        self.samba.modify(group_dn("floor"), "delete", "member", USERS["leo"])
        await eventually(lambda: "leo" not in self.members("desk-fx"), "a scheduled synchronization removes leo")
        # A node compiles its walls after it has applied the change.
        await eventually(lambda: "sides" not in self.node.json("wall", "test", jid("leo"), jid("rita")), "the wall releases leo")
        await self.clients["leo"].say(self.clients["rita"], "after the removal")
        await self.rejected("tara", "rita")

    async def outage(self) -> str:
        names = ("desk-fx", "desk-research", "desk-crowd")
        before = [self.members(name) for name in names]
        expect(not self.wall_alarm(), "wall-incomplete is raised already")
        self.samba.stop()
        try:
            await eventually(self.wall_alarm, "wall-incomplete is raised")
            expect([self.members(name) for name in names] == before, "the members changed")
            for recipient in ("rita", "paul", "p0"):
                await self.rejected("tara", recipient)
            return self.wall_alarm()
        finally:
            self.samba.start()

    async def recovery(self) -> None:
        await eventually(lambda: not self.wall_alarm(), "wall-incomplete is cleared")

    async def deletion(self) -> str:
        self.samba.ldb("ldbdel", group_dn("desk-fx"))
        await eventually(lambda: "desk-fx" in self.wall_alarm(), "wall-incomplete names desk-fx")
        members = {name: m["status"] for name, m in self.members("desk-fx").items()}
        expect(members == dict.fromkeys(("tara", "dora"), "walls only: unconfirmed"), members)
        await self.rejected("tara", "rita")
        await self.rejected("paul", "tara")
        return self.wall_alarm()


async def play(checks: Checks, bank: Bank) -> None:
    if not await checks.attempt("users and groups are synchronized from Active Directory", bank.synchronize(), 120):
        return
    for name, check in (
        ("users of two OUs log in and chat", bank.log_in),
        ("a group has the users of three nested groups with a cycle, which the filter does not select", bank.nested),
        ("a group has the users whose primary group it is", bank.primary),
        (f"a group has all its {CROWD:,} users from two OUs", bank.large),
        ("a wall between the groups rejects messages with policy-violation", bank.wall),
        ("usergroup of and wall test show the path", bank.paths),
        ("an unchanged synchronization writes no group", bank.unchanged),
        ("a disabled account leaves the rosters and stays behind the wall", bank.disabled),
        ("a removal from a nested group ends the wall for that user", bank.removal),
        ("an LDAP outage keeps the members and raises wall-incomplete", bank.outage),
        ("the alarm is cleared after the outage", bank.recovery),
        ("deleting a wall's group keeps the members and raises wall-incomplete", bank.deletion),
    ):
        await checks.attempt(name, check(), 60)


async def main() -> int:
    if os.geteuid() != 0:
        sys.exit("active_directory.py: Samba's domain controller requires root; run as root, or skip this test with SAMBA=no")
    install(*PACKAGES)
    checks = Checks()
    async with running_node(PORTS) as node:
        begun = time.monotonic()
        samba = Samba(node.work / "samba")
        provisioned = time.monotonic()
        populate(samba)
        print(f"provisioned the domain in {provisioned - begun:.0f} s, and loaded it in {time.monotonic() - provisioned:.0f} s", flush=True)
        bank = Bank(node, samba)
        try:
            samba.start()
            await play(checks, bank)
        finally:
            samba.stop()
            await asyncio.gather(*(client.leave() for client in bank.clients.values()))
    return checks.close()


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
