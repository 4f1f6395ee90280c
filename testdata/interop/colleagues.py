"""People find each other in a directory of 50,000 with a dead first server, see its phone numbers, and have its groups in their contact lists.

    colleagues.py run/cluster.json
"""

import argparse
import asyncio
import json
import socket
import sys
import tempfile
import time
from pathlib import Path
from xml.etree import ElementTree as ET

from checks import Checks, expect, until
from cluster import Cluster
from person import Person
from slapd import SUFFIX, Slapd, entry, run

CROWD = 50_000
SEARCH, RSM, VCARD4, PUBSUB = "jabber:iq:search", "http://jabber.org/protocol/rsm", "urn:ietf:params:xml:ns:vcard-4.0", "http://jabber.org/protocol/pubsub"


class Company:
    """The cluster, and the directory beside it."""

    def __init__(self, cluster: Cluster, folder: Path) -> None:
        self.cluster = cluster
        self.anna, self.bert = cluster.users[0], cluster.users[1]
        people = [entry(f"uid=p{i}", "inetOrgPerson", uid=f"p{i}", cn=f"Person {i}", sn=f"Nr{i}") for i in range(CROWD)]
        people.append(entry("uid=müller\\, (2) jörg", "inetOrgPerson", uid="müller, (2) jörg", cn="Jörg (Büro) Müller, Dr.", sn="Müller"))
        people += [entry(f"uid={local(u)}", "inetOrgPerson", uid=local(u), cn=f"Colleague {local(u)}", sn=local(u), telephoneNumber="+49 30 77", ou="Sales") for u in (self.anna, self.bert)]
        members = [f"uid={local(u)},{SUFFIX}" for u in (self.anna, self.bert)] + [f"uid=p{i},{SUFFIX}" for i in range(200)]
        self.slapd = Slapd(folder, [*people, entry("cn=team-Sales (EU)", "groupOfNames", cn="team-Sales (EU)", member=members)])

    def admin(self, *command: str, text: str | None = None) -> str:
        return run(self.cluster.bin / "muster", "--data", self.cluster.root / self.cluster.nodes[0]["data"], *command, text=text)

    def set(self, **values: str) -> None:
        for name, value in values.items():
            self.admin("settings", "set", "ldap." + name, "--", value)


def local(user: dict[str, str]) -> str:
    return user["jid"].partition("@")[0]


async def ask(person: Person, to: str, payload: str, kind: str = "get") -> ET.Element:
    iq = person.make_iq(id=person.new_id(), ito=to, itype=kind)
    iq.append(ET.fromstring(payload))
    return (await iq.send(timeout=60)).xml


async def search(person: Person, text: str, page: str = "") -> tuple[list[str], str]:
    """Returns the addresses that were found, and how many there are in all."""
    answer = await ask(person, f"search.{person.cluster.domain}", f"<query xmlns='{SEARCH}'><nick>{text}</nick><set xmlns='{RSM}'>{page}</set></query>", "set")
    return [i.get("jid", "") for i in answer.iter(f"{{{SEARCH}}}item")], answer.findtext(f".//{{{RSM}}}count", "")


async def finds(anna: Person) -> str:
    found, _ = await search(anna, "(büro) müller, d")
    expect(found == [f"müller,\\20(2)\\20jörg@{anna.cluster.domain}"], found)
    begun = time.monotonic()
    first, count = await search(anna, "person")
    took = time.monotonic() - begun
    rest, _ = await search(anna, "person", f"<after>{first[-1]}</after>")
    expect(len(first) == 100 and len(rest) == 100 and count == "1000" and first[-1] < rest[0], f"{len(first)}, {len(rest)} of {count}")
    return f"1,000 of {CROWD:,} in {took:.1f} s"


async def reads_card(anna: Person, bert: dict[str, str]) -> None:
    card = await ask(anna, bert["jid"], "<vCard xmlns='vcard-temp'/>")
    expect(card.findtext(".//{vcard-temp}NUMBER") == "+49 30 77", ET.tostring(card))
    card = await ask(anna, bert["jid"], f"<pubsub xmlns='{PUBSUB}'><items node='urn:xmpp:vcard4'/></pubsub>")
    expect(card.findtext(f".//{{{VCARD4}}}tel/{{{VCARD4}}}text") == "+49 30 77", ET.tostring(card))


def groups_with(person: Person, contact: str) -> list[str]:
    roster = person.client_roster
    return list(roster[contact]["groups"]) if contact in roster.keys() and roster[contact]["subscription"] != "remove" else []


async def gets_group(company: Company, anna: Person, bert: Person) -> str:
    begun = time.monotonic()
    company.set(groups="(&(objectClass=groupOfNames)(cn=team-*))")
    await until(lambda: "team-Sales (EU)" in groups_with(anna, bert.bare), 60, f"the group is in the contact list: {company.admin('ldap', 'groups')}")
    await until(lambda: anna.latest(bert.boundjid) is not None, 20, "a colleague is seen")
    return f"{time.monotonic() - begun:.1f} s after the setting"


async def loses_group(company: Company, anna: Person, bert: Person) -> None:
    company.slapd.modify("cn=team-Sales (EU)", f"delete: member\nmember: uid={local(company.bert)},{SUFFIX}")
    company.admin("ldap", "sync-groups")
    await until(lambda: not groups_with(anna, bert.bare), 60, "who left the group is gone from the list")


async def goes_on_alone(company: Company, anna: Person, bert: Person) -> None:
    company.slapd.modify("cn=team-Sales (EU)", f"add: member\nmember: uid={local(company.bert)},{SUFFIX}")
    company.admin("ldap", "sync-groups")
    await until(lambda: groups_with(anna, bert.bare), 60, "who is in the group again is in the list")
    company.slapd.stop()
    found, _ = await search(anna, local(company.bert))
    expect(bert.bare in found, found)
    company.admin("ldap", "sync-groups")
    await until(lambda: json.loads(company.admin("ldap", "groups", "--json")).get("problem"), 60, "the failed reading is reported")
    expect(groups_with(anna, bert.bare), "the group went with the directory")


async def main(arguments: argparse.Namespace) -> int:
    checks = Checks()
    cluster = Cluster(arguments.cluster, Path(__file__).resolve().parents[2])
    with tempfile.TemporaryDirectory() as folder, socket.socket() as dead:
        dead.bind(("127.0.0.1", 0))
        dead.listen()  # it takes connections, and says nothing
        company = Company(cluster, Path(folder))
        company.slapd.start()
        anna, bert = Person(cluster, company.anna), Person(cluster, company.bert)
        try:
            company.set(authorities=(company.slapd.dir / "good.pem").read_text(), base=SUFFIX, bind_dn=f"cn=search,{SUFFIX}", make_accounts="true",
                        timeout="1s", servers=f"ldaps://127.0.0.1:{dead.getsockname()[1]},ldap://127.0.0.1:{company.slapd.port}")
            company.admin("ldap", "password", text="searching\n")
            await anna.arrive(cluster.nodes[0]["name"])
            await bert.arrive(cluster.nodes[-1]["name"])
            await checks.attempt("people are found in a large directory, page by page", finds(anna), 60)
            await checks.attempt("a colleague's vCard has the directory's phone number", reads_card(anna, company.bert))
            await checks.attempt("a group of the directory is in contact lists", gets_group(company, anna, bert), 120)
            await checks.attempt("who leaves the group leaves the lists", loses_group(company, anna, bert), 90)
            await checks.attempt("search and contact lists go on without the directory", goes_on_alone(company, anna, bert), 150)
        finally:
            company.slapd.stop()
            for name in ("groups", "servers", "authorities", "base", "bind_dn", "timeout", "make_accounts"):
                company.admin("settings", "reset", "ldap." + name)
            await anna.leave()
            await bert.leave()
    return checks.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cluster", help="run/cluster.json")
    sys.exit(asyncio.run(main(parser.parse_args())))
