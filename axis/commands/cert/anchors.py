"""``axis cert trust``, and the options and questions of ``axis setup`` that lead to it."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from dataclasses import asdict
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from axis.commands.support.language import get_current_language, translate
from axis.commands.support.output import json_option, print_json_object, print_line, print_refusal
from axis.commands.support.session import CommandSession
from axis.errors import AxisError
from axis.privileges import act_as_owner

if TYPE_CHECKING:
    from axis.settings import Settings
    from axis.trust.anchors import AuthorityBundle

_T = TypeVar("_T")


@click.command
@click.argument(
    "files", nargs=-1, required=True, type=click.Path(exists=True, dir_okay=False, path_type=Path)
)
@click.option(
    "--fingerprint",
    "fingerprints",
    metavar="SHA256",
    multiple=True,
    help="Fingerprint of a root certificate, as its CA has confirmed it. Repeat it for each root.",
)
@json_option
@click.pass_obj
def trust(
    session: CommandSession, files: tuple[Path, ...], fingerprints: tuple[str, ...], as_json: bool
) -> None:
    """Install the root and intermediate certificates of a CA.

    The files can be PEM, DER or PKCS#7. Each root needs its fingerprint, and each intermediate must
    chain to a root. The axis on this machine uses the certificates at once.

    \b
    Examples:
      axis cert trust ca.p7b --fingerprint SHA256
      axis cert trust intermediate.cer --json
    """
    from axis.services.certificates.anchors import install_authorities

    now = datetime.now(UTC)
    for each in install_authorities(session.engine, session.settings, files, fingerprints, now=now):
        if as_json:
            print_json_object(asdict(each))
        else:
            print_line(f"{each.file}: {each.subject}")


def add_trust_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that :func:`ask_about_trust` reads."""
    for name, metavar, text in (
        ("--revocation", "URL,URL", "OCSP responders and CRLs (ending in .crl) of that CA."),
        ("--fingerprint", "SHA256,SHA256", "Confirmed fingerprints of the roots in --anchors."),
        ("--anchors", "FILE,FILE", "Root and intermediate certificates of the offices' CA."),
    ):
        command = click.option(name, metavar=metavar, help=text)(command)
    return command


def ask_about_trust(
    given: Mapping[str, str | None], known: Settings | None
) -> tuple[AuthorityBundle | None, dict[str, list[str]]]:
    """Return the confirmed CA certificates and the revocation settings, without storing them.

    The optional questions appear only in a first setup without ``--host``, so no script waits.
    """
    from axis.operations.setup.anchors import parse_revocation_urls
    from axis.operations.setup.answers import parse_file
    from axis.services.certificates.trust_source import open_trust_folder
    from axis.trust.anchors import load_authority_bundle
    from axis.trust.material import TrustMaterial

    def load(text: str) -> AuthorityBundle | None:
        names = [text] if Path(text).is_file() else filter(str.strip, text.split(","))
        if not (files := [parse_file(name) for name in names]):
            return None
        with act_as_owner(known.path("") if known else None):
            installed = open_trust_folder(known).load().material if known else TrustMaterial()
        bundle = load_authority_bundle(files, installed, now=datetime.now(UTC))
        stated = given["fingerprint"]
        bundle.require_confirmed(stated.split(",") if stated else _confirm_roots(bundle))
        return bundle

    may_ask = not known and given["host"] is None and sys.stdin.isatty()
    question = translate("File with the certificates of the offices' CA (Enter to skip)")
    bundle = _ask_optional(given["anchors"], question if may_ask else None, load)
    if given["fingerprint"] and not bundle:
        raise click.MissingParameter(param_hint="--anchors", param_type="option")
    question = translate("URLs of its OCSP responders and CRLs (Enter to skip)")
    asked = question if may_ask and bundle else None
    return bundle, _ask_optional(given["revocation"], asked, parse_revocation_urls)


def _ask_optional(given: str | None, question: str | None, parse: Callable[[str], _T]) -> _T:
    while given is None and question:
        try:
            return parse(click.prompt(question, default="", show_default=False, err=True))
        except AxisError as error:
            print_refusal(error.refusal, get_current_language())
    return parse(given or "")


def _confirm_roots(bundle: AuthorityBundle) -> list[str]:
    confirmed = []
    for root in bundle.anchors if sys.stdin.isatty() else ():
        print_line(root.name, err=True)
        print_line(f"SHA-256 {root.fingerprint.hex(' ', 2)}", err=True)
        if click.confirm(translate("Has the CA confirmed this fingerprint to you?"), err=True):
            confirmed.append(root.fingerprint.hex())
    return confirmed
