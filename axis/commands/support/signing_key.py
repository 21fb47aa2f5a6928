"""Command-line options for an office's signing key and the password of a P12 file."""

from __future__ import annotations

from collections.abc import Callable
from functools import reduce
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from axis.commands.support.language import translate
from axis.commands.support.renamed_options import RenamedOption
from axis.formats.bounded import read_file

if TYPE_CHECKING:
    from axis.trust.sign import Signer

CommandT = TypeVar("CommandT", bound=Callable[..., Any])

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)


class _SigningKeyParamType(click.Path):
    """A click parameter type for a key file or a PKCS#11 URI.

    A URI is returned as a string.
    """

    def convert(self, value: Any, param: Any, ctx: Any) -> Any:
        if str(value).startswith("pkcs11:"):
            return str(value)
        return super().convert(value, param, ctx)


_PASSWORD_OPTIONS = (
    click.option(
        "--password",
        prompt=True,
        prompt_required=False,
        hide_input=True,
        help="Password of the P12 file. Omit the value to enter it at a hidden prompt, so that "
        "other users cannot see it.",
    ),
    click.option(
        "--password-file",
        type=_EXISTING_FILE_TYPE,
        hide_input=True,
        help="File that contains the password of the P12 file.",
    ),
)


def add_password_options(command: CommandT) -> CommandT:
    """Add the ``--password`` and ``--password-file`` options to a command."""
    return reduce(lambda made, option: option(made), reversed(_PASSWORD_OPTIONS), command)


def resolve_password(password: str | None, password_file: Path | None) -> bytes | None:
    """Return the PKCS#12 password given in the command options, or None."""
    if password_file is not None:
        from axis.formats.decoding import read_secret

        return read_secret(password_file)
    return password.encode() if password is not None else None


def add_signing_key_options(*, required: bool) -> Callable[[CommandT], CommandT]:
    """Return a decorator that adds the key, certificate and password options to a command."""
    options = (
        click.option(
            "--key",
            type=_SigningKeyParamType(exists=True, dir_okay=False, path_type=Path),
            required=required,
            help="Private key of the office, as a PEM or P12 file that only its owner can read, "
            "or as the pkcs11: URI of a key on a USB token.",
        ),
        click.option(
            "--certificate",
            "cert",
            cls=RenamedOption,
            formerly=["--cert"],
            type=_EXISTING_FILE_TYPE,
            help="Certificate for the private key (PEM, DER or P7B). Not needed with a P12 "
            "file, which includes the certificate.",
        ),
    )
    return lambda command: reduce(
        lambda made, option: option(made), reversed(options), add_password_options(command)
    )


def create_signer_from_options(
    key: Path | str, cert: Path | None, password: bytes | None, *, pss: bool = False
) -> Signer:
    """Create a package signer from the key and certificate given in the options.

    Raises:
        AxisError: the key or certificate cannot be used, or they do not belong together.
        TokenUnavailableError: the token is not available now.
    """
    from axis.ledger.tokenuri import parse_token_uri
    from axis.trust.certificates import parse_leaf_certificate
    from axis.trust.keys import has_certificate, load_key
    from axis.trust.sign import create_signer
    from axis.trust.token import create_token_signer, open_token_key

    source = cert
    if source is None and isinstance(key, Path) and has_certificate(key):
        source = key
    if source is None:
        message = translate("no certificate was given for this key; specify one with --certificate")
        raise click.UsageError(message)
    certificate = parse_leaf_certificate(read_file(source), source=str(source), password=password)
    if isinstance(key, Path):
        return create_signer(load_key(key, password=password), certificate, pss=pss)
    if pss:
        raise click.UsageError(
            translate("--pss requires a key file and cannot be used with a USB token")
        )
    uri = parse_token_uri(key)
    opened = open_token_key(uri.module, token=uri.token, label=uri.label, pin_file=uri.pin_file)
    return create_token_signer(opened, certificate)
