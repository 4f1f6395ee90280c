"""Runs Gajim with one account, and keeps the texts of its windows, with their positions, in screen.json.

Arguments: JID, password, the server's host and port. server.pem holds the certificate to accept.
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import gi

gi.require_version("Gtk", "3.0")
from gajim.common.setting_values import APP_SETTINGS  # noqa: E402
from gajim.gajim import main  # noqa: E402
from gi.repository import Gio, GLib, Gtk  # noqa: E402

JID, PASSWORD, ADDRESS = sys.argv[1:]
POLL_MS = 300


def texts(widget: Gtk.Widget) -> Iterator[dict[str, object]]:
    if not widget.get_mapped():
        return

    if isinstance(widget, (Gtk.Label, Gtk.TextView)):
        text = widget.get_text() if isinstance(widget, Gtk.Label) else widget.get_buffer().props.text
    else:
        text = widget.get_tooltip_text() or ""

    window, size = widget.get_toplevel(), widget.get_allocation()
    origin = window.get_window().get_origin()
    x, y = widget.translate_coordinates(window, size.width // 2, size.height // 2)
    yield {"kind": type(widget).__name__, "text": text, "x": origin.x + x, "y": origin.y + y}

    children: list[Gtk.Widget] = []
    if isinstance(widget, Gtk.Container):
        widget.forall(children.append)
    for child in children:
        yield from texts(child)


def observe() -> bool:
    draft = Path("screen.new")
    draft.write_text(json.dumps([text for window in Gtk.Window.list_toplevels() for text in texts(window)]))
    draft.replace("screen.json")
    return GLib.SOURCE_CONTINUE


def add_account() -> bool:
    """Does what the account wizard does. Gajim's modules can be imported only once it has started."""
    from gajim.common import app
    from nbxmpp.const import ConnectionProtocol, ConnectionType

    wizards = [window for window in Gtk.Window.list_toplevels() if type(window).__name__ == "AccountWizard"]
    if not wizards:
        return GLib.SOURCE_CONTINUE
    wizards[0].destroy()

    app.cert_store.add_certificate(Gio.TlsCertificate.new_from_file("server.pem"))
    host = (ADDRESS, ConnectionProtocol.TCP, ConnectionType.START_TLS)
    app.app.create_account("muster", *JID.split("@"), PASSWORD, None, host)
    app.app.enable_account("muster")
    return GLib.SOURCE_REMOVE


APP_SETTINGS.update(plugins_repository_enabled=False, check_for_update=False)  # no requests to gajim.org
APP_SETTINGS.update(use_keyring=False, confirm_close_muc=False)
del sys.argv[1:]
GLib.timeout_add(POLL_MS, add_account)
GLib.timeout_add(POLL_MS, observe)
main()
