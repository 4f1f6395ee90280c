"""Every operation of the EPAS SOAP service through zeep in strict mode. libxml2 validates each request and response."""

from typing import Any

import requests
import zeep
from checks import expect
from lxml import etree
from zeep.plugins import HistoryPlugin
from zeep.transports import Transport

OK, FAILED = 'ret-code="0"', 'ret-code="1"'
SECTIONS = ("system-config", "user-config", "federated-domains", "non-presence-aware-contacts", "contact-info", "im-domains")


class StrictClient:
    def __init__(self, http: requests.Session, address: str) -> None:
        base = f"https://{address}/EPASSoap/"
        self.schema = etree.XMLSchema(etree.fromstring(http.get(base + "epas-soap-interface.xsd").content))
        self.history = HistoryPlugin()
        settings = zeep.Settings(strict=True)
        self.service = zeep.Client(base + "service?wsdl", transport=Transport(session=http), settings=settings, plugins=[self.history]).service
        self.key = ""
        self.called: set[str] = set()

    def __call__(self, name: str, arguments: dict[str, Any] | str, wanted: str) -> Any:
        """Calls an operation whose response must contain a text."""
        operation, header = self.service[name], {"session-key": self.key}
        result = operation(arguments, _soapheaders=header) if isinstance(arguments, str) else operation(**arguments, _soapheaders=header)
        self.called.add(name)

        request, response = (m["envelope"].find("{*}Body")[0] for m in (self.history.last_sent, self.history.last_received))
        self.schema.assertValid(request)
        self.schema.assertValid(response)

        text = etree.tostring(response, encoding="unicode")
        expect(wanted in text, f"{name}: {wanted} is not in {text}")
        return result


def contacts(call: StrictClient, other: str, domain: str) -> None:
    persona, taxi = {"_value_1": other, "domain": domain}, {"_value_1": "taxi"}

    def group(name: str, *personas: dict[str, Any]) -> dict[str, Any]:
        return {"group": [{"name": name, "persona-id": list(personas)}]}

    card = {"_value_1": "BEGIN:VCARD", "persona-id": "taxi", "contentType": "text/directory", "version": "3.0"}
    call("modify-contact-info", {"contact-info": [card]}, OK)
    call("modify-contact-info", {"contact-info": [card | {"persona-id": other, "domain": domain}]}, FAILED)
    call("add-contact", group("New", persona, taxi), f'{OK} group="New"')
    call("set-contact-nickname", {"nickname": [{"_value_1": "Zoë <1>", "persona-id": other, "domain": domain}]}, OK)
    call("modify-contact", group("Team", {"_value_1": "stranger"}, persona, taxi), FAILED)
    call("modify-contact", group("Team", persona | {"index": 2}), OK)
    call("modify-group", {"group": [{"old-name": "Team", "new-name": "Sales"}]}, OK)
    call("modify-group", {"group": [{"old-name": "Team", "new-name": "Lost"}]}, FAILED)

    call("get-contact-info", {"persona-id": [persona]}, "NICKNAME:Zoë &lt;1&gt;&#13;\nCATEGORIES:Sales&#13;\nX-")
    call("get-non-presence-aware-contacts", {}, '<group name="Sales"><persona-id>taxi<')
    call("get-all-config", {name: {} for name in SECTIONS}, 'version="3.0">BEGIN:VCARD<')
    call("delete-contact-info", {"persona-id": [taxi]}, OK)
    call("delete-contact", group("Sales", persona, taxi), OK)
    expect(not call("get-contact-info", {"persona-id": [persona, taxi]}, ""), "deleted contacts remain")

    added = call("add-non-presence-aware-contact", {"contact": [{"display-name": "Desk"}]}, "<success>").success.contact[0]
    call("modify-non-presence-aware-contact", {"contact": [{"id": added.id, "work-phone": "555"}]}, "<success>")
    for result in ("<success/>", "<failure>"):
        call("delete-non-presence-aware-contact", {"contact": [{"id": added.id}]}, result)


def preferences(call: StrictClient, watcher: str) -> None:
    rule = {"rule": [{"name": "politeblocking", "watcher": [watcher]}]}
    call("add-acl", rule, OK)
    call("get-acl", {"rule": [{"name": "politeblocking"}]}, f"<acl>{watcher}<")
    call("delete-acl", rule, OK)
    for policy in ("politeblocking", "allowed"):
        call("set-privacy-policy", {"default-policy": policy}, OK)
        call("get-privacy-policy", {}, policy)

    call("set-calendaring", "false", "SUCCESS")
    call("get-calendaring", {}, ">false<")
    call("set-phone-preference", {"include-phone-presence": "Always"}, OK)
    call("set-phone-preference", {"include-phone-presence": "Never"}, FAILED)
    call("get-phone-preference", {}, "Always")
    call("set-user-config", {"property": [{"_value_1": "desk", "name": "Phone.Mode", "is-public": False}]}, 'status-code="0"')
    call("get-user-config", {}, 'is-public="false">desk<')


def all_operations(call: StrictClient, jid: str, password: str, other: str) -> str:
    """The user must be online, and partner.example must be a federation partner."""
    name, domain = jid.split("@")
    login = {"username": name, "auth-type": "USERNAME_PASSWORD", "force": True}
    call("login", login | {"password": "wrong"}, "<failure>")
    call.key = call("login", login | {"password": password}, "cup-version").success["session-key"]

    call("get-onetime-password", {}, "<password>")
    call("get-system-config", {}, '"IM.enable">TRUE<')
    call("get-im-domains", {}, f'name="{domain}"')
    call("get-federated-domains", {"auth-policy": "all"}, 'name="partner.example" auth-policy="allowed"')
    call("get-cluster-info", {}, 'isPub="true"')
    call("lookup-contact", {"persona-id": [other, "stranger"]}, f'domain="{domain}" {OK}')
    call("search-profile", {"persona": [{"id": other}], "property": [{"name": "User.JID"}]}, "User.JID")
    call("get-user-login-info", {"users": {"user": [{"id": name}]}}, "<info ")
    contacts(call, other, domain)
    preferences(call, f"{other}@{domain}")
    call("logout", {}, "<success/>")

    missed = {operation for operation, _ in call.service} - call.called
    expect(not missed, f"not called: {missed}")
    return f"{len(call.called)} operations"
