"""``axis cert init-ca|issue|crl``: run a development certificate authority for testing."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import click

from axis.commands.support.output import json_option, print_json_object, print_message
from axis.formats.bounded import read_file

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)
_FOLDER_PATH_TYPE = click.Path(file_okay=False, path_type=Path)
_KEY_TYPE_CHOICES = click.Choice(["rsa-2048", "rsa-3072", "p-256", "p-384", "ed25519"])


@click.command("init-ca")
@click.argument("folder", type=_FOLDER_PATH_TYPE)
@click.option("--name", default="Axis development", help="Name to use in the CA's certificates.")
@json_option
def init_ca(folder: Path, name: str, as_json: bool) -> None:
    """Create a certificate authority (CA) for testing.

    The command creates a root CA and an issuing CA. Only your account can read their private keys.

    \b
    Examples:
      axis cert init-ca ca/
      axis cert init-ca ca/ --name "Trục thử nghiệm"
    """
    from axis.trust.pki import init_authority

    init_authority(folder, now=datetime.now(UTC), name=name)
    if as_json:
        print_json_object({"folder": str(folder), "anchor": str(folder / "anchors" / "root.pem")})
    else:
        print_message(
            "created a test CA in {folder}; add {folder_2} as a trust anchor",
            folder=folder,
            folder_2=folder / "anchors" / "root.pem",
        )


@click.command
@click.argument("folder", type=_FOLDER_PATH_TYPE)
@click.option("--name", required=True, help="Name of the office.")
@click.option("--code", help="Office code, also used to name the key and certificate files.")
@click.option(
    "--key-type", type=_KEY_TYPE_CHOICES, default="rsa-2048", help="Type of key to generate."
)
@click.option(
    "--days",
    type=click.IntRange(1, 3650),
    default=730,
    help="Validity period of the certificate, in days.",
)
@json_option
def issue(
    folder: Path, name: str, code: str | None, key_type: str, days: int, as_json: bool
) -> None:
    """Issue an office's key and signing certificate from a test CA.

    \b
    Examples:
      axis cert issue ca/ --name "Văn phòng Chính phủ" --code G22
      axis cert issue ca/ --name "UBND tỉnh" --code H49 --key-type p-256 --days 30
    """
    from axis.trust.pki import KeyKind, issue_certificate_files

    certificate, key = issue_certificate_files(
        folder, name=name, code=code, now=datetime.now(UTC), kind=KeyKind(key_type), days=days
    )
    if as_json:
        print_json_object({"certificate": str(certificate), "key": str(key)})
    else:
        print_message(
            "issued certificate {certificate} with private key {key}",
            certificate=certificate,
            key=key,
        )


@click.command
@click.argument("folder", type=_FOLDER_PATH_TYPE)
@click.option(
    "--revoke",
    "revoked",
    type=_EXISTING_FILE_TYPE,
    help="Revoke the office certificate in this file before generating the CRLs.",
)
@click.option(
    "--days", type=click.IntRange(1, 3650), default=30, help="Validity period of the CRLs, in days."
)
def crl(folder: Path, revoked: Path | None, days: int) -> None:
    """Regenerate the revocation lists (CRLs) of a test CA.

    \b
    Examples:
      axis cert crl ca/
      axis cert crl ca/ --revoke ca/offices/H49.pem
    """
    from axis.trust import pki
    from axis.trust.certificates import parse_leaf_certificate

    now = datetime.now(UTC)
    if revoked is not None:
        pki.revoke_certificate(
            folder, parse_leaf_certificate(read_file(revoked), source=str(revoked)), now=now
        )
    pki.write_crls(folder, now=now, days=days)
    print_message(
        "wrote the CRLs to {folder}; they are valid for {days} days",
        folder=folder / "crls",
        days=days,
    )
