"""ejabberd and Prosody as servers to migrate from. Each serves the cluster's domain on loopback and exports as the guide says."""

import secrets
import socket
import subprocess
from pathlib import Path

from partners import Ejabberd, Prosody

PROSODY = """
pidfile = "{dir}/prosody.pid"
run_as_root = true
data_path = "{dir}/data"
log = {{ info = "{dir}/prosody.log" }}
interfaces = {{ "127.0.0.1" }}
c2s_ports = {{ {client} }}
http_ports = {{ }}
https_ports = {{ }}
authentication = "internal_hashed"
unbound = {{ resolvconf = false; hoststxt = false; forward = "127.0.0.1@{dns}" }}
ssl = {{ certificate = "{dir}/cert.pem"; key = "{dir}/key.pem" }}
modules_enabled = {{ "roster"; "saslauth"; "tls"; "disco"; "private"; "vcard4"; "vcard_legacy"; "ping"; "pep"; "offline"; "blocklist"; "mam"; "bookmarks" }}
modules_disabled = {{ "s2s" }}
VirtualHost "{domain}"
Component "conference.{domain}" "muc"
    modules_enabled = {{ "muc_mam" }}
"""

EJABBERD = """
hosts: ["{domain}"]
loglevel: info
certfiles: ["{dir}/both.pem"]
acme: {{ auto: false }}
s2s_access: none
listen:
  - {{ port: {client}, ip: "127.0.0.1", module: ejabberd_c2s, starttls: true }}
auth_method: internal
auth_password_format: scram
modules:
  mod_blocking: {{}}
  mod_caps: {{}}
  mod_disco: {{}}
  mod_mam: {{ default: always }}
  mod_muc: {{ access_create: all, default_room_options: {{ mam: true }} }}
  mod_offline: {{}}
  mod_ping: {{}}
  mod_privacy: {{}}
  mod_private: {{}}
  mod_roster: {{}}
  mod_pubsub: {{ plugins: ["flat", "pep"] }}
  mod_vcard: {{}}
"""


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False, **options)
    if done.returncode != 0:
        raise RuntimeError(f"{command}: {done.stdout} {done.stderr}")


class Source:
    """What Person needs of a server."""

    def address(self, _):
        return "127.0.0.1", self.client

    def listens(self):
        with socket.socket() as s:
            return s.connect_ex(self.address(None)) == 0

    def ready(self):
        return True


class OldProsody(Source, Prosody):
    def __init__(self, work: Path, domain: str, ports: int, dns: int) -> None:
        super().__init__(work, domain, ports, "", dns)
        self.config.write_text(self.fill(PROSODY, "", dns))

    def add(self, name: str, password: str) -> None:
        run("prosodyctl", "--config", self.config, "register", name, self.domain, password)

    def export(self) -> Path:
        self.stop()
        return self.dir / "data"


class OldEjabberd(Source, Ejabberd):
    def __init__(self, work: Path, domain: str, ports: int, dns: int) -> None:
        super().__init__(work, domain, ports, "", dns)
        (self.dir / "ejabberd.yml").write_text(self.fill(EJABBERD, "", dns))
        port, cookie = self.server, secrets.token_hex(16)  # a fixed distribution port needs no epmd
        (self.dir / "ejabberdctl.cfg").write_text(f'ERL_DIST_PORT={port}\nERL_OPTIONS="-setcookie {cookie}"\n')
        self.options = ["-sname", "ejabberd@localhost", "-setcookie", cookie, "-start_epmd", "false", "-erl_epmd_port", str(port),
                        "-kernel", "inet_dist_use_interface", "{127,0,0,1}", "+sbwt", "none"]  # fmt: skip

    def start(self) -> None:
        self.users.append('file:write_file("ready", "")')  # runs after the users were registered
        super().start()

    def ready(self):
        return (self.dir / "ready").exists()

    def export(self) -> Path:
        dump = self.dir / "ejabberd.dump"
        run("/usr/sbin/ejabberdctl", "--config-dir", self.dir, "--spool", self.dir, "--logs", self.dir, "dump", dump)
        self.stop()
        return dump
