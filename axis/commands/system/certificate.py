"""``axis system certificate bind|list|release``: TLS client certificates of systems."""

from __future__ import annotations

import click

from axis.commands.office.directory import recorded_by_option
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.selection import validate_system_option
from axis.commands.support.session import CommandSession
from axis.commands.system.credentials import (
    build_validity_columns,
    get_utc_now,
    parse_scopes,
    scope_option,
)


@click.command
@click.argument("system_id", metavar="SYSTEM")
@click.argument("digest", metavar="SHA256")
@scope_option
@click.option(
    "--days",
    type=click.IntRange(1, 1_000_000),
    help="Number of days for which the binding is valid; default: until the certificate expires.",
)
@recorded_by_option
@json_option
@click.pass_obj
def bind(
    session: CommandSession,
    system_id: str,
    digest: str,
    scope_words: tuple[str, ...],
    days: int | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Bind a TLS client certificate to SYSTEM.

    A client that presents the certificate is authenticated as SYSTEM. Identify the certificate by
    the first digits of its SHA-256 fingerprint. It must first be registered with ``axis cert
    register``.

    \b
    Examples:
      axis system certificate bind vpubnd-h49 9c41e2
      axis system certificate bind vpubnd-h49 9c41e2 --scope receive --json
    """
    from axis.services.systems.credentials import bind_client_certificate

    sha256, changed = bind_client_certificate(
        session.engine,
        system_id,
        digest,
        scopes=parse_scopes(scope_words),
        days=days,
        by=recorded_by,
        now=get_utc_now(),
    )
    if as_json:
        print_json_object({"sha256": sha256, "system_id": system_id, "changed": changed})
    else:
        done = translate("is now bound to") if changed else translate("is already bound to")
        print_message(f"{sha256.hex()[:12]} {done} {system_id}")


@click.command("list")
@click.argument("system_id", metavar="SYSTEM", required=False, callback=validate_system_option)
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, system_id: str | None, as_json: bool) -> None:
    """List the TLS client certificates bound to systems.

    \b
    Examples:
      axis system certificate list
      axis system certificate list vpubnd-h49 --json
    """
    from axis.services.systems.credentials import list_client_certificates

    rows = [
        {
            "sha256": certificate.sha256,
            "system_id": certificate.system_id,
            "scopes": " ".join(sorted(certificate.scopes)),
            **build_validity_columns(certificate.term),
            "created_by": certificate.created_by,
        }
        for certificate in list_client_certificates(session.engine, system_id)
    ]
    columns = ("sha256", "system_id", "scopes", "state", "expires_at")
    print_rows(rows, as_json=as_json, columns=columns)


@click.command
@click.argument("system_id", metavar="SYSTEM")
@click.argument("digest", metavar="SHA256")
@json_option
@click.pass_obj
def release(session: CommandSession, system_id: str, digest: str, as_json: bool) -> None:
    """Unbind a TLS client certificate from SYSTEM.

    The certificate no longer authenticates the system, but offices can still sign with it.

    \b
    Examples:
      axis system certificate release vpubnd-h49 9c41e2
      axis system certificate release vpubnd-h49 9c41e2 --json
    """
    from axis.services.systems.credentials import release_client_certificate

    sha256, changed = release_client_certificate(session.engine, system_id, digest, get_utc_now())
    if as_json:
        print_json_object({"sha256": sha256, "system_id": system_id, "changed": changed})
    else:
        print_message(
            "{sha256}: {how}",
            sha256=sha256.hex()[:12],
            how=translate("released") if changed else translate("not bound to this system"),
        )
