"""Polling with so many accounts that the entries are listed, in OpenLDAP with ppolicy and memberof, and in Samba.

    large_directory.py     BIN names the directory of muster and musterd; SAMBA=no skips Samba, which requires root
"""

import asyncio
import os
import sys
import time

from active_directory import BIND_ACCOUNT, PORTS, eventually, jid
from checks import Checks, expect
from group_sync import Node, install, running_node
from samba_dc import NO_PASSWORD, PACKAGES, PASSWORD, Samba, group, unit, user
from slapd import SUFFIX, Slapd, entry, run

NAMES = [f"u{n}" for n in range(620)]  # more than one page
STAFF, CHAT = f"ou=staff,{SUFFIX}", f"cn=chat,{SUFFIX}"


def dn(name: str) -> str:
    return f"cn={name},{STAFF}"


class Domain:
    lock = f"replace: userAccountControl\nuserAccountControl: {NO_PASSWORD | 2}"

    def __init__(self, node: Node) -> None:
        install(*PACKAGES)
        self.server = Samba(node.work / "samba")
        users = [f"CN={name},{STAFF}" for name in NAMES]
        self.server.load([unit("staff"), unit("left"), user(f"CN=search,CN=Users,{SUFFIX}"), *(user(u, NO_PASSWORD) for u in users), group(CHAT, users)])

    def connect(self, node: Node) -> None:
        node.muster("secret", "set", "ldap", given=PASSWORD + "\n")
        node.configure(kind="active-directory", authorities=self.server.certificate.read_text(), bind_dn=BIND_ACCOUNT, base=STAFF, timeout="10s",
                       filter=f"(&(objectClass=user)(sAMAccountName={{user}})(memberOf={CHAT}))", servers=self.server.url)

    def change(self, ldif: str) -> None:
        self.server.ldb("ldbmodify", text=ldif)


class OpenLDAP:
    lock = "replace: pwdAccountLockedTime\npwdAccountLockedTime: 000001010000Z"

    def __init__(self, node: Node) -> None:
        folder = node.work / "slapd"
        folder.mkdir()
        units = [entry(f"ou={name}", "organizationalUnit", ou=name) for name in ("staff", "left")]
        self.server = Slapd(folder, units + [entry(f"cn={name},ou=staff", "inetOrgPerson", uid=name, cn=name, sn=name) for name in NAMES])
        file = folder / "slapd.conf"
        file.write_text(file.read_text().replace("moduleload", "moduleload ppolicy\nmoduleload memberof\nmoduleload") + "overlay ppolicy\noverlay memberof\n")
        self.url = f"ldap://127.0.0.1:{self.server.port}"

    def connect(self, node: Node) -> None:
        self.change(f"dn: {CHAT}\nchangetype: add\nobjectClass: groupOfNames\ncn: chat\n" + "".join(f"member: {dn(name)}\n" for name in NAMES))
        node.muster("secret", "set", "ldap", given="searching\n")
        node.configure(authorities=(self.server.dir / "good.pem").read_text(), bind_dn=f"cn=search,{SUFFIX}", base=STAFF, timeout="10s",
                       filter=f"(&(objectClass=person)(uid={{user}})(memberOf={CHAT}))", servers=self.url)

    def change(self, ldif: str) -> None:
        run("ldapmodify", "-x", "-H", self.url, "-D", f"cn=root,{SUFFIX}", "-w", "root", text=ldif)


async def leavers(node: Node, directory: Domain | OpenLDAP) -> None:
    def suspended() -> dict[str, str]:
        poll = node.json("ldap", "poll")
        expect(poll["checked"] == len(NAMES) and "states match" in poll["text"], poll)
        return {s["user"]: s["status"] for s in poll["suspended"]}

    directory.server.start()
    directory.connect(node)
    await node.users_synchronized()
    expect(not suspended(), "users are suspended without a change")

    directory.change(f"dn: {dn('u1')}\nchangetype: modify\n{directory.lock}\n")
    directory.change(f"dn: {dn('u2')}\nchangetype: delete\n")
    directory.change(f"dn: {dn('u3')}\nchangetype: modrdn\nnewrdn: cn=u3\ndeleteoldrdn: 1\nnewsuperior: ou=left,{SUFFIX}\n")
    directory.change(f"dn: {CHAT}\nchangetype: modify\ndelete: member\nmember: {dn('u619')}\n")
    want = {jid("u1"): "disabled", jid("u2"): "missing", jid("u3"): "missing", jid("u619"): "missing"}
    expect((got := suspended()) == want, got)

    directory.change(f"dn: {CHAT}\nchangetype: modify\nadd: member\nmember: {dn('u619')}\n")
    del want[jid("u619")]
    expect((got := suspended()) == want, got)

    if isinstance(directory, Domain):
        expires = (int(time.time()) + 15 + 11_644_473_600) * 10_000_000
        directory.server.modify(dn("u4"), "replace", "accountExpires", expires)
        await eventually(lambda: suspended() == want | {jid("u4"): "disabled"}, "the account expires", 60)

    logs = [file.read_text() for file in node.work.rglob("musterd.log")]
    expect(logs and not any("directory_not_listed" in text for text in logs), "the entries were not listed")


async def play(checks: Checks, title: str, kind: type[Domain | OpenLDAP]) -> None:
    async with running_node(PORTS) as node:
        directory = kind(node)
        try:
            await checks.attempt(f"{title}: the next poll suspends each kind of leaver", leavers(node, directory), 180)
        finally:
            directory.server.stop()


async def main() -> int:
    checks = Checks()
    await play(checks, "OpenLDAP", OpenLDAP)
    if os.environ.get("SAMBA") != "no":
        await play(checks, "Samba", Domain)
    return checks.close()


if __name__ == "__main__":
    sys.exit(asyncio.run(main()))
