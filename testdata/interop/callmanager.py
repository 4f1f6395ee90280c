"""A call manager beside the cluster: a public client drives the one that is played, and its people become users who log in."""

import argparse
import asyncio
import os
import re
import signal
import subprocess
import sys
from pathlib import Path
from typing import Any

import requests
import zeep
from checks import Checks, expect, until
from cluster import Cluster
from directory import Admin
from person import Person, befriend
from zeep.transports import Transport

PEOPLE = 1000
BINDING = "{http://www.cisco.com/AXLAPIService/}AXLAPIBinding"
NAMES = {"firstName": "", "lastName": "", "userid": "", "imAndPresenceEnable": ""}


class CallManager:
    """`muster demo cucm`, and zeep as its client."""

    def __init__(self, cluster: Cluster, name: str = "") -> None:
        self.folder = Path(cluster.path).parent
        command = [cluster.bin / "muster", "demo", "cucm", "--dir", self.folder, "--users", 5 if name else PEOPLE, "--listen", "127.0.0.1:0"]
        if name:
            command += ["--name", name]
        self.process = subprocess.Popen([str(c) for c in command], stdout=subprocess.PIPE, text=True)
        first = self.process.stdout.readline()
        found = re.search(r"listens on (\S+)\. Its user (\S+) has the password (\S+)\.", first)
        expect(found, f"it does not start: {first!r}")
        self.address, self.user, self.password = found.groups()
        self.certificate = self.folder / (f"callmanager-{name}.pem" if name else "callmanager.pem")

    @property
    def url(self) -> str:
        return f"https://{self.address}/axl/"

    def session(self, password: str) -> requests.Session:
        session = requests.Session()
        session.trust_env = False  # a bundle or a proxy named there would win over what follows
        session.verify = str(self.certificate)
        session.auth = (self.user, password)
        return session

    def client(self) -> Any:
        folder = os.environ.get("CALLMANAGER_SCHEMA")
        description = Path(folder) / "AXLAPI.wsdl" if folder else Path(__file__).with_name("callmanager.wsdl")
        settings = zeep.Settings(strict=False, xml_huge_tree=True)
        return zeep.Client(str(description), transport=Transport(session=self.session(self.password), timeout=30), settings=settings).create_service(BINDING, self.url)

    def stop(self) -> None:
        self.process.send_signal(signal.SIGINT)
        self.process.wait()


async def public_client(manager: CallManager) -> str:
    """What zeep sends is understood, and it understands the answers."""
    axl = manager.client()
    release = axl.getCCMVersion()["return"].componentVersion.version
    page = axl.listUser(searchCriteria={"userid": "%"}, returnedTags=NAMES, skip=10, first=5)["return"].user
    expect(len(page) == 5 and page[0].userid == "user00006" and page[0].uuid.startswith("{"), f"a page is {page}")
    found = axl.listUser(searchCriteria={"lastName": "o'n%"}, returnedTags=NAMES)["return"].user
    expect(found and all(u.lastName == "O'Neil" for u in found), f"a search finds {found}")
    queue = axl.listChange().queueInfo
    axl.updateUser(userid="smith&jones", lastName="<Jones>")
    changes = axl.listChange(startChangeId={"queueId": queue.queueId, "_value_1": queue.nextStartChangeId}).changes.change
    expect([c.action for c in changes] == ["u"], f"the changes are {changes}")
    lines = axl.executeSQLQuery(sql="select first 2 e.userid as userid, d.name as device, n.dnorpattern as number from devicenumplanmapendusermap u, devicenumplanmap m, device d, numplan n, enduser e"
                                    " where u.fkenduser = e.pkid and u.fkdevicenumplanmap = m.pkid and m.fkdevice = d.pkid and m.fknumplan = n.pkid")["return"].row
    expect(len(lines) == 2, f"the lines are {lines}")
    try:
        axl.updateUser(userid="nobody", lastName="x")
        raise AssertionError("nobody was changed")
    except zeep.exceptions.Fault as fault:
        expect("not found" in fault.message, f"nobody's fault is {fault.message}")
    expect(manager.session("wrong").get(manager.url).status_code == 401, "a wrong password is accepted")
    return f"release {release}"


async def people_come(cluster: Cluster, admin: Admin, manager: CallManager) -> str:
    for name, value in (("user", manager.user), ("certificate", manager.certificate.read_text()), ("interval", "5s")):
        admin("settings", "set", "cucm." + name, "--", value)
    admin("cucm", "password", text=manager.password + "\n")
    admin("settings", "set", "cucm.servers", manager.address)
    return admin("cucm", "sync").strip()


async def logs_in(cluster: Cluster, admin: Admin, local: str) -> None:
    jid, password = f"{local}@{cluster.domain}", "a password of her own"
    admin("user", "passwd", "--stdin", jid, text=password + "\n")
    person = Person(cluster, {"jid": jid, "password": password})
    try:
        await person.arrive(cluster.nodes[-1]["name"])
    finally:
        await person.leave()


async def change_arrives(cluster: Cluster, admin: Admin, manager: CallManager) -> None:
    manager.client().updateUser(userid="user00500", imAndPresenceEnable="false")
    await until(lambda: re.search(r"IM +no", admin("user", "show", f"user00500@{cluster.domain}")), 30, "user00500 is disabled")


async def phones_and_nodes(cluster: Cluster, admin: Admin, manager: CallManager) -> str:
    """What the public client does to a phone and to an assignment counts here."""
    axl, address = manager.client(), f"user00501@{cluster.domain}"
    device = re.search(r"20500 on (SEP\w+)", admin("user", "show", address))
    expect(device, f"the line of user00501 is missing: {admin('user', 'show', address)}")
    node = cluster.nodes[-1]["name"]
    axl.assignPresenceUser(userid="user00501", server=node)
    axl.removePhone(name=device.group(1))
    admin("settings", "set", "cucm.assignment", "manual")
    await until(lambda: re.search(rf"home +{node}", admin("user", "show", address)) and device.group(1) not in admin("user", "show", address), 30, "both arrive")
    return f"on {node}"


async def renamed(cluster: Cluster, admin: Admin, manager: CallManager) -> str:
    """A new user ID keeps the account, a service profile follows the user, and do not disturb reaches the phones."""
    axl, password, node = manager.client(), "a password of her own", cluster.nodes[-1]["name"]
    old, new, other = (f"{local}@{cluster.domain}" for local in ("user00600", "married", "user00601"))
    for jid in (old, other):
        admin("user", "passwd", "--stdin", jid, text=password + "\n")
    before, after, contact = (Person(cluster, {"jid": jid, "password": password}) for jid in (old, new, other))

    def dnd() -> bool:
        return manager.session(manager.password).post(f"https://{manager.address}/simulation/dnd/married").text.strip() == "true"

    try:
        await before.arrive(cluster.nodes[0]["name"])
        await contact.arrive(node)
        await befriend(before, contact)
        profiles = axl.listServiceProfile(searchCriteria={"name": "%"}, returnedTags={"name": "", "isDefault": ""})["return"].serviceProfile
        profile = next(p.name for p in profiles if p.isDefault == "false")
        axl.updateUser(userid="user00600", newUserid="married", serviceProfile=profile)
        await until(lambda: new in contact.client_roster and contact.client_roster[new]["subscription"] == "both", 30, "the contact gets a roster push")
        await after.arrive(node)
        await until(lambda: profile in admin("cucm", "profile", new), 15, "the service profile is assigned")
        axl.doChangeDNDStatus(userID="married", dndStatus="false")
        admin("settings", "set", "cucm.write_dnd", "true")
        after.send_presence(pshow="dnd")
        await until(dnd, 10, "do not disturb is on in CUCM")
        after.send_presence()
        await until(lambda: not dnd(), 10, "do not disturb is off in CUCM")
    finally:
        for person in (before, after, contact):
            await person.leave()
    return f"service profile {profile}"


async def second_one(cluster: Cluster, admin: Admin) -> str:
    berlin = CallManager(cluster, "berlin")
    try:
        admin("cucm", "connect", "berlin", "--servers", berlin.address, "--user", berlin.user, f"--certificate={berlin.certificate.read_text()}")
        admin("cucm", "password", "--callmanager", "berlin", text=berlin.password + "\n")
        await until(lambda: "berlinuser00001" in admin("user", "list"), 30, "its people come")
        await until(lambda: "is enabled in two CUCM clusters" in admin("cucm", "status"), 30, "who is in both is listed")
    finally:
        admin("cucm", "disconnect", "berlin")
        berlin.stop()
    return "who is in both is listed"


async def main(arguments: argparse.Namespace) -> int:
    checks = Checks()
    cluster = Cluster(arguments.cluster, Path(__file__).resolve().parents[2])
    admin = Admin(cluster)
    manager = CallManager(cluster)
    try:
        await checks.attempt("a public client works with the call manager that is played", public_client(manager))
        if await checks.attempt(f"{PEOPLE} of its people become users of a running cluster", people_come(cluster, admin, manager), 60):
            await checks.attempt("one of them logs in at another node", logs_in(cluster, admin, "user00500"))
            await checks.attempt("so does o'brien", logs_in(cluster, admin, r"o\27brien"))
            await checks.attempt("who is disabled there is disabled here", change_arrives(cluster, admin, manager), 40)
            await checks.attempt("phones and nodes follow the call manager", phones_and_nodes(cluster, admin, manager), 40)
            await checks.attempt("a changed user ID keeps the account, and do not disturb is written back", renamed(cluster, admin, manager), 60)
            await checks.attempt("a second call manager's people come, too", second_one(cluster, admin), 40)
    finally:
        for name in ("servers", "user", "certificate", "interval", "assignment", "write_dnd"):
            admin("settings", "reset", "cucm." + name)
        manager.stop()
    return checks.close()


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cluster", help="run/cluster.json")
    sys.exit(asyncio.run(main(parser.parse_args())))
