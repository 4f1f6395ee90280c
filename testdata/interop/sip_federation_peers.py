"""Kamailio as a partner's SIP proxy and presence server, and baresip as its user. Both listen on loopback and resolve no names."""

import asyncio
import contextlib
import json
import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

from checks import until
from sip_ports import free_port

DOMAIN = "sip-partner.example"
USER = f"pat@{DOMAIN}"

KAMAILIO = """#!KAMAILIO
debug=1
log_stderror=yes
children=1
tcp_children=2
enable_tls=yes
tcp_async=no
auto_aliases=no
dns=no
rev_dns=no
use_dns_cache=no
listen=udp:127.0.0.1:{udp}
listen=tls:127.0.0.1:{tls}
{modules}
modparam("tls", "certificate", "{home}/{certificate}.pem")
modparam("tls", "private_key", "{home}/key.pem")
modparam("tls", "ca_list", "{ca}")
modparam("tls", "tls_method", "TLSv1.2+")
modparam("tls", "verify_certificate", 1)
modparam("tls", "require_certificate", 1)
modparam("presence", "db_url", "text://{home}/db")
modparam("presence", "subs_db_mode", 0)
modparam("presence", "server_address", "sip:127.0.0.1:{tls};transport=tls")
modparam("presence_xml", "db_url", "text://{home}/db")
modparam("presence_xml", "force_active", 1)

request_route {{
    if (has_totag() && loose_route()) {{
        forward();
        exit;
    }}
    if ($td == "{domain}" && is_method("PUBLISH|SUBSCRIBE")) {{
        t_newtran();
        if (is_method("PUBLISH")) handle_publish(); else handle_subscribe();
        exit;
    }}
    if (is_method("OPTIONS")) {{
        sl_send_reply("200", "OK");
    }} else if (is_method("REGISTER")) {{
        save("location");
    }} else if ($rd != "{domain}") {{
        if (is_method("SUBSCRIBE")) record_route();
{nodes}
        sl_send_reply("503", "No Node");
    }} else if ($rU == "pat") {{
        $du = "sip:127.0.0.2:{phone};transport=udp";
        t_relay();
    }} else {{
        sl_send_reply("404", "Not Found");
    }}
}}
"""
MODULES = ("tls", "db_text", "tm", "sl", "rr", "pv", "textops", "siputils", "usrloc", "registrar", "presence", "presence_xml")

BARESIP = """sip_listen 127.0.0.2:{port}
sip_transports udp
net_interface 127.0.0.2
module_path {modules}
module account.so
module contact.so
module ctrl_tcp.so
module menu.so
module_app presence.so
ctrl_tcp_listen 127.0.0.1:{control}
"""


def listens(port: int) -> bool:
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


class Process:
    """A program with its own process group and log."""

    def __init__(self, home: Path) -> None:
        home.mkdir()
        self.home = home
        self.process: subprocess.Popen[bytes] | None = None

    def launch(self, *command: str | Path) -> None:
        with (self.home / "log").open("ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=self.home, start_new_session=True)

    def log(self) -> str:
        return (self.home / "log").read_text(errors="replace")

    def stop(self) -> None:
        if self.process:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
            self.process = None


class Kamailio(Process):
    def __init__(self, home: Path, ca: Path, nodes: list[str]) -> None:
        super().__init__(home)
        self.ca, self.nodes = ca, nodes
        self.udp, self.tls, self.phone = free_port(), free_port(), free_port("127.0.0.2")
        shutil.copytree("/usr/share/kamailio/dbtext/kamailio", home / "db")
        (home / "names").write_text(f"subjectAltName=DNS:{DOMAIN}\n")
        key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        issue = "x509 -req -in csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names"
        for command in (
            f"req -x509 {key} -keyout ca.key -out ca.pem -subj /CN=partner-ca -days 2",
            f"req {key} -keyout key.pem -out csr -subj /CN={DOMAIN}",
            f"{issue} -days 1 -out valid.pem",
            f"{issue} -days 0 -out expired.pem",
        ):
            subprocess.run(["openssl", *command.split()], cwd=home, check=True, capture_output=True)

    async def start(self, certificate: str) -> None:
        self.stop()
        await until(lambda: not listens(self.tls), 20, "Kamailio has stopped")
        nodes = "\n".join(f'        $du = "sip:{node};transport=tls";\n        if (forward()) exit;' for node in self.nodes)
        modules = "\n".join(f'loadmodule "{name}.so"' for name in MODULES)
        config = KAMAILIO.format(home=self.home, ca=self.ca, udp=self.udp, tls=self.tls, phone=self.phone, domain=DOMAIN, certificate=certificate, nodes=nodes, modules=modules)
        (self.home / "kamailio.cfg").write_text(config)
        self.launch(shutil.which("kamailio") or "/usr/sbin/kamailio", "-DD", "-E", "-f", self.home / "kamailio.cfg", "-Y", self.home, "-w", self.home)
        await until(lambda: listens(self.tls), 20, "Kamailio listens")


class Baresip(Process):
    def __init__(self, home: Path, proxy: Kamailio, contact: str) -> None:
        super().__init__(home)
        self.control = free_port()
        modules = next(Path("/usr/lib").glob("**/baresip/modules"))
        (home / "config").write_text(BARESIP.format(port=proxy.phone, modules=modules, control=self.control))
        (home / "accounts").write_text(f'<sip:{USER}>;outbound="sip:127.0.0.1:{proxy.udp};transport=udp";regint=600;pubint=600\n')
        (home / "contacts").write_text(f'"Contact" <sip:{contact}>;presence=p2p\n')

    async def start(self) -> None:
        self.launch("baresip", "-s", "-f", self.home)
        await until(lambda: "200 OK" in self.log(), 20, "baresip registers")

    async def command(self, name: str, params: str = "") -> str:
        reader, writer = await asyncio.open_connection("127.0.0.1", self.control)
        text = json.dumps({"command": name, "params": params}).encode()
        writer.write(b"%d:%s," % (len(text), text))
        while True:  # events may come first
            length = int((await reader.readuntil(b":"))[:-1])
            answer = json.loads((await reader.readexactly(length + 1))[:-1], strict=False)
            if answer.get("response"):
                writer.close()
                return str(answer["data"])
