"""Add the link to the national axis, test it, and settle the packages that it holds."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from typing import Final

from cryptography.hazmat.primitives.serialization import Encoding

from adapters.console.admin.actions import create_guard
from adapters.console.admin.forms import (
    OPERATORS,
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
)
from adapters.console.admin.office_fields import build_office_field
from adapters.console.admin.signature_policies import UNTIL_FIELD, read_policy_end
from adapters.console.naming import get_current_directory, make_office_lookup_by_code
from adapters.console.request import ConsoleRequest
from adapters.peer.check.exchange import MAX_PROBES
from adapters.peer.check.run import start_check
from adapters.peer.process import refuse_held_item
from adapters.web.rendering import format_date
from adapters.web.uploads import UploadedFile
from axis.addresses import redact_address
from axis.bilingual import BilingualText, localize
from axis.services.installation.records import name_secret_file, replace_secret_file
from axis.services.peers.check_offices import choose_check_offices
from axis.services.peers.links import PeerRecord, add_peer, list_vxp_links, require_vxp_link
from axis.services.peers.office_list import request_office_list
from axis.services.peers.vxp_held import (
    HeldItem,
    list_held_items,
    require_held_item,
    schedule_retry,
)
from axis.trust.certificates import parse_certificates, refuse_private_keys

SECTION: Final = localize("National axis")
_URL_LABEL: Final = localize("Address of its VXP API")
_ID_LABEL: Final = localize("Our system ID there", context="administration")


def list_links(request: ConsoleRequest) -> list[PeerRecord]:
    """Return the VXP links."""
    return list_vxp_links(request.installation.engine)


def _prefill(request: ConsoleRequest) -> dict[str, str]:
    links, wanted = list_links(request), request.text("system_id")
    peer = next((peer for peer in links if wanted in ("", peer.system_id)), None)
    if peer is None:
        return {"system_id": "vdxp", "until": f"{request.now.year + 2}-12-31"}
    url = redact_address(peer.url)
    return {"system_id": peer.system_id, "url": url, "vxp_system_id": peer.vxp_system_id or ""}


def _finish(request: ConsoleRequest, given: FormInput, message: BilingualText) -> ActionResult:
    text = request.say("View the state of the link")
    links = [(text, request.link("/link", system=given["system_id"]))]
    return ActionResult(message=request.say(message), links=links)


def _extract_authorities(file: UploadedFile) -> UploadedFile:
    refuse_private_keys(file.content, source=file.name)
    found = parse_certificates(file.content, source=file.name)
    return UploadedFile(file.name, b"".join(each.public_bytes(Encoding.PEM) for each in found))


def _prepare_add(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, system_id = request.say, request.installation.engine, given["system_id"]
    contents = {"secret": given["secret"].strip().encode()}
    contents |= {name: file.content for name, file in given.files.items()}
    paths = {
        name: name_secret_file(request.installation.settings, f"{name} {system_id}", content)
        for name, content in contents.items()
    }
    known = next((peer for peer in list_links(request) if peer.system_id == system_id), None)
    peer = PeerRecord(
        system_id=system_id,
        url=given["url"].rstrip("/"),
        vxp_system_id=given["vxp_system_id"],
        token_file=str(paths["secret"]),
        ca_file=str(paths["ca"]) if "ca" in paths else known.ca_file if known else None,
        added_at=request.now,
    )
    end = read_policy_end(request, given) if given["until"] else None
    unsigned, by = (end, given.why) if end else None, request.person.name
    add = partial(add_peer, engine, peer, name=SECTION.vi, by=by, unsigned=unsigned)

    def apply() -> ActionResult:
        with ExitStack() as files:
            for name, path in paths.items():
                files.enter_context(replace_secret_file(path, contents[name]))
            add()
        return _finish(
            request, given, localize("The link was saved. It connects within a few seconds.")
        )

    last_day = format_date(given.get_date("until"))
    plain = say("The address does not use HTTPS, so documents travel unencrypted.")
    return ActionPlan(
        apply=apply,
        effect=create_guard(request, "peer add").rehearse(add),
        summary=say("The link {system_id} will be saved.", system_id=system_id),
        facts=[
            (say(_URL_LABEL), peer.url),
            (say(_ID_LABEL), peer.vxp_system_id),
            (say(_UNSIGNED_LABEL), last_day if end else say("unchanged")),
        ],
        warnings=[] if peer.url.lower().startswith("https:") else [plain],
    )


def _prepare_sync(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    engine = request.installation.engine
    peer = require_vxp_link(engine, given["system_id"])

    def apply() -> ActionResult:
        request_office_list(engine, peer.system_id, accept_short=bool(given["accept_short"]))
        return _finish(request, given, localize("The synchronisation starts in a moment."))

    url = redact_address(peer.url)
    summary = request.say("The offices will be read from {url}.", url=url)
    return ActionPlan(apply=apply, summary=summary)


def _prepare_check(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    engine, say = request.installation.engine, request.say
    peer = require_vxp_link(engine, given["system_id"])
    offices = choose_check_offices(engine, peer, given.split("codes"), request.now)
    name = make_office_lookup_by_code(offices.directory, request.now)
    count, url = MAX_PROBES + len(offices.codes), redact_address(peer.url)

    def apply() -> ActionResult:
        start_check(engine, request.installation.settings, peer, offices)
        return _finish(
            request, given, localize("The check has started. It can take a few minutes.")
        )

    return ActionPlan(
        apply=apply,
        summary=say(
            "Up to {count} test packages will be sent through {url}. Some are invalid.",
            count=count,
            url=url,
        ),
        facts=[(say("Participant"), name(own[0])) for own in offices.codes],
    )


def _describe_held_item(request: ConsoleRequest, item: HeldItem) -> list[tuple[str, object]]:
    say, name = request.say, make_office_lookup_by_code(get_current_directory(request), request.now)
    return [
        (say("Sender"), name(item.sender)),
        *((say("Recipient"), name(code)) for code in item.recipients.split(", ")),
        (say("Cause"), item.refusal.text(request.lang)),
    ]


def _prepare_retry(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    engine, say = request.installation.engine, request.say
    system_id = require_vxp_link(engine, given["system_id"]).system_id
    if given["doc_id"]:
        items = [require_held_item(engine, system_id, given["doc_id"])]
        facts = _describe_held_item(request, items[0])
    else:
        items = list_held_items(engine, system_id)
        facts = [(say("Packages"), len(items))]

    def apply() -> ActionResult:
        schedule_retry(engine, items, request.now)
        return _finish(request, given, localize("The retry starts shortly."))

    summary = say("The axis will try to accept this again.")
    return ActionPlan(apply=apply, summary=summary, facts=facts)


def _prepare_refusal(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    engine, settings, say = request.installation.engine, request.installation.settings, request.say
    peer, is_reported = require_vxp_link(engine, given["system_id"]), not given["no_report"]
    item = require_held_item(engine, peer.system_id, given["doc_id"])

    def apply() -> ActionResult:
        refuse_held_item(engine, settings, peer, item, is_reported=is_reported)
        return _finish(request, given, localize("The package was refused."))

    if is_reported:
        summary = say("The sender will see a failure.")
    else:
        summary = say("The sender will not be notified.")
    return ActionPlan(apply=apply, summary=summary, facts=_describe_held_item(request, item))


_UNSIGNED_LABEL: Final = localize("Accept unsigned packages until")
_LINK_FIELD: Final = FormField("system_id", localize("Link id"))
_PACKAGE_FIELD: Final = FormField("doc_id", localize("Package id at the national axis"))
_link_form: Final = partial(
    AdminForm, section=SECTION, prefill=_prefill, is_relevant=lambda r: bool(list_links(r))
)
FORMS: Final = (
    AdminForm(
        path="/admin/peer/add",
        command="peer add",
        section=SECTION,
        description=localize(
            "Enter the details from the operator of the national axis (VDXP). This form also "
            "changes the address or the secret, and always asks for the secret."
        ),
        fields=(
            FormField("url", _URL_LABEL, max_length=500),
            FormField("vxp_system_id", _ID_LABEL),
            FormField("secret", localize("Secret"), FieldKind.SECRET),
            FormField(
                "ca",
                localize("Certificate of a private CA"),
                FieldKind.FILE,
                required=False,
                help=localize(
                    "It is needed only if a private CA has issued VDXP’s TLS certificate."
                ),
                extract=_extract_authorities,
            ),
            replace(
                UNTIL_FIELD,
                label=_UNSIGNED_LABEL,
                help=localize(
                    "VDXP destroys XML signatures, so most packages need this. Leave it empty to "
                    "keep the current policy."
                ),
            ),
            _LINK_FIELD,
        ),
        prepare=_prepare_add,
        prefill=_prefill,
        has_secrets=True,
    ),
    _link_form(
        path="/admin/peer/sync",
        command="peer sync",
        title=localize("Synchronise the offices"),
        description=localize(
            "This also happens daily. Offices that have moved to this axis are never changed."
        ),
        fields=(
            _LINK_FIELD,
            FormField(
                "accept_short",
                localize("Accept a list that is much shorter than the last one"),
                FieldKind.CHECKBOX,
                required=False,
            ),
        ),
        prepare=_prepare_sync,
    ),
    _link_form(
        path="/admin/peer/check",
        command="peer check",
        title=localize("Check the national axis"),
        description=localize(
            "Test packages between your own offices show whether VDXP behaves as the link assumes. "
            "Run this on its test system first."
        ),
        fields=(
            _LINK_FIELD,
            build_office_field(
                "codes",
                localize("Up to three local offices"),
                required=False,
                is_list=True,
            ),
        ),
        prepare=_prepare_check,
        kinds=OPERATORS,
    ),
    _link_form(
        path="/admin/peer/retry",
        command="peer retry",
        title=localize("Retry held packages"),
        description=localize("Leave the package id empty to retry all of them."),
        fields=(_LINK_FIELD, replace(_PACKAGE_FIELD, required=False)),
        prepare=_prepare_retry,
        kinds=OPERATORS,
        is_listed=False,
    ),
    _link_form(
        path="/admin/peer/refuse",
        command="peer refuse",
        title=localize("Refuse a held package"),
        description=localize(
            "The national axis stops offering the package. It is kept here for a later retry."
        ),
        fields=(
            _LINK_FIELD,
            _PACKAGE_FIELD,
            FormField(
                "no_report",
                localize("Do not tell the sender, because the recipient has the document"),
                FieldKind.CHECKBOX,
                required=False,
            ),
        ),
        prepare=_prepare_refusal,
        kinds=OPERATORS,
        is_listed=False,
    ),
)
