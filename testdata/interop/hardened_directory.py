"""Directories that hide account states from the bind account: a hardened Samba domain, and OpenLDAP with ppolicy.

    hardened_directory.py     BIN names the directory of muster and musterd; SAMBA=no skips Samba, which requires root
"""

import asyncio
import os
import sys
import time

from active_directory import BIND_ACCOUNT, PORTS, eventually, jid
from checks import Checks, expect
from group_sync import Node, install, running_node
from person import Person
from samba_dc import DISABLED, PACKAGES, PASSWORD, Samba, group, unit, user
from slapd import SUFFIX, Slapd, entry

NAMES = ("leaver", "late", "stayer")
STAFF = f"ou=staff,{SUFFIX}"


class Domain:
    """Hardening removes Authenticated Users from a built-in group that may read all attributes of users."""

    hidden = "accountExpires, pwdLastSet, userAccountControl"
    readers = f"CN=Pre-Windows 2000 Compatible Access,CN=Builtin,{SUFFIX}"
    search = f"CN=search,CN=Users,{SUFFIX}"

    def __init__(self, node: Node) -> None:
        install(*PACKAGES)
        self.server = Samba(node.work / "samba")
        users = [f"CN={name},{STAFF}" for name in NAMES]
        self.server.load([unit("staff"), user(self.search), *map(user, users), group(f"CN=desk,{STAFF}", users)])
        self.url, self.password = self.server.url, PASSWORD
        node.configure(kind="active-directory", authorities=self.server.certificate.read_text(), bind_dn=BIND_ACCOUNT)

    def disable(self, name: str) -> None:
        self.server.modify(f"CN={name},{STAFF}", "replace", "userAccountControl", DISABLED)

    def harden(self) -> None:
        self.server.modify(self.readers, "delete", "member", f"CN=S-1-5-11,CN=ForeignSecurityPrincipals,{SUFFIX}")

    def grant(self) -> None:
        self.server.modify(self.readers, "add", "member", self.search)


class OpenLDAP:
    hidden = "entryUUID, pwdAccountLockedTime"

    def __init__(self, node: Node) -> None:
        folder = node.work / "slapd"
        folder.mkdir()
        users = [entry(f"uid={name},ou=staff", "inetOrgPerson", uid=name, cn=name, sn=name, userPassword=PASSWORD) for name in NAMES]
        desk = entry("cn=desk,ou=staff", "groupOfNames", cn="desk", member=[f"uid={name},{STAFF}" for name in NAMES])
        self.server = Slapd(folder, [entry("ou=staff", "organizationalUnit", ou="staff"), *users, desk])
        self.url, self.password = f"ldap://127.0.0.1:{self.server.port}", "searching"

        self.file = folder / "slapd.conf"
        self.config = self.file.read_text().replace("moduleload", "moduleload ppolicy\nmoduleload")
        self.grant()
        node.configure(authorities=(folder / "good.pem").read_text(), bind_dn=f"cn=search,{SUFFIX}")

    def disable(self, name: str) -> None:
        self.server.modify(f"uid={name},ou=staff", "replace: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z")

    def harden(self) -> None:
        rule = f'access to dn.regex="^uid=" attrs={self.hidden.replace(" ", "")} by * none'
        self.file.write_text(f"{self.config}{rule}\naccess to * by * read\noverlay ppolicy\n")

    def grant(self) -> None:
        self.file.write_text(f"{self.config}overlay ppolicy\n")


class Company:
    def __init__(self, node: Node, directory: Domain | OpenLDAP) -> None:
        self.node, self.directory = node, directory
        self.clients: list[Person] = []  # slixmpp logs an error if one is collected before its tasks end

    def alarm(self) -> str:
        return next((a["reason"] for a in self.node.json("alarm", "list")["active"] if a["name"] == "directory-unreadable"), "")

    async def verify(self, suspended: set[str], *, hidden: bool) -> str:
        poll = self.node.json("ldap", "poll")
        expect({s["user"] for s in poll["suspended"]} == set(map(jid, suspended)), poll)
        expect(("states match" in poll["text"]) != hidden, poll)
        await eventually(lambda: self.directory.hidden in self.alarm() if hidden else not self.alarm(), "the alarm follows the poll")

        test = self.node.muster("test", "ldap")
        expect(all(name in test for name in self.directory.hidden.split(", ")) if hidden else "All checks passed" in test, test)

        requested = time.monotonic()
        self.node.muster("ldap", "sync-groups")
        await self.node.groups_synchronized(requested)
        groups = self.node.json("usergroup", "list")["groups"]
        expect([(g["members"], g.get("problem", "")) for g in groups] == [(len(NAMES), "")], groups)

        unidentified = hidden and "entryUUID" in self.directory.hidden
        expect(await self.logs_in() != unidentified, "only an entry with an unreadable ID is refused")
        return self.alarm()

    async def logs_in(self) -> bool:
        client = Person(self.node.cluster, {"jid": jid("stayer"), "password": PASSWORD})
        self.clients.append(client)
        try:
            await client.arrive("node1")
        except AssertionError as error:
            expect("password was refused" in str(error), error)
            return False

        await client.leave()
        return True

    async def ordinary(self) -> str:
        self.directory.server.start()
        self.node.muster("secret", "set", "ldap", given=self.directory.password + "\n")
        self.node.configure(base=STAFF, timeout="10s", remember="0s", servers=self.directory.url, policy_groups="(cn=desk)")
        await self.node.users_synchronized()
        self.directory.disable("leaver")
        return await self.verify({"leaver"}, hidden=False)

    def reachable(self) -> bool:
        try:
            self.node.muster("ldap", "poll")
        except RuntimeError:
            return False
        return True

    async def restart(self) -> None:
        """A connection keeps the rights that it had at its bind."""
        self.directory.server.stop()
        self.directory.server.start()
        await eventually(self.reachable, "the node's backoff ends", 60)

    async def hardened(self) -> str:
        self.directory.harden()
        await self.restart()
        self.directory.disable("late")
        return await self.verify({"leaver"}, hidden=True)

    async def granted(self) -> str:
        self.directory.grant()
        await self.restart()
        return await self.verify({"leaver", "late"}, hidden=False)


async def play(checks: Checks, title: str, kind: type[Domain | OpenLDAP]) -> None:
    async with running_node(PORTS) as node:
        company = Company(node, kind(node))
        try:
            for name, check in (
                ("readable account states raise no alarm", company.ordinary),
                ("hidden states reinstate nobody, and the alarm and the test name the attributes", company.hardened),
                ("read access suspends the second leaver and clears the alarm", company.granted),
            ):
                await checks.attempt(f"{title}: {name}", check(), 120)
        finally:
            company.directory.server.stop()


async def main() -> int:
    checks = Checks()
    await play(checks, "OpenLDAP", OpenLDAP)
    if os.environ.get("SAMBA") != "no":
        await play(checks, "Samba", Domain)
    return checks.close()


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
