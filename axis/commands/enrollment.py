"""``axis enrollment new|list|approve|reject``: manage the enrollment of offices."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.office.directory import recorded_by_option
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.renamed_options import renamed_output_option
from axis.commands.support.selection import ENROLLMENT_ID_TYPE
from axis.commands.support.session import CommandSession
from axis.commands.system.credentials import get_utc_now
from axis.envelope.filenames import make_safe_filenames
from axis.errors import AxisError
from axis.formats.bounded import read_file

if TYPE_CHECKING:
    from axis.store.enrollment import EnrollmentRecord
    from axis.trust.certificates import Certificate

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.argument("office")
@click.option(
    "--system",
    "system_id",
    help="ID of the office's system. Default: derived from the office code.",
)
@click.option(
    "--communes",
    is_flag=True,
    help="Write a ZIP archive with a bundle for each commune below OFFICE that has no agent yet.",
)
@click.option("--url", required=True, help="URL that the office uses to connect to the axis.")
@click.option(
    "--ca",
    type=_EXISTING_FILE_TYPE,
    help="CA certificate (PEM) for verifying the axis's TLS certificate, if a private CA issued "
    "it.",
)
@click.option(
    "--days",
    type=click.IntRange(1, 90),
    default=7,
    help="Validity period of the enrollment code, in days.",
)
@renamed_output_option(
    type=click.Path(dir_okay=False, path_type=Path),
    help="File to write the enrollment bundle to.",
)
@recorded_by_option
@json_option
@click.pass_obj
def new(
    session: CommandSession,
    office: str,
    system_id: str | None,
    communes: bool,
    url: str,
    ca: Path | None,
    days: int,
    out: Path | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Create an enrollment bundle for the agent of OFFICE.

    The bundle contains a one-time code, so transfer it as securely as a password. The code alone
    grants no access, because the enrollment request must still be approved.

    \b
    Examples:
      axis enrollment new H41.12 --url https://truc.example.vn --output H41.12.toml
      axis enrollment new H41.12 --url https://10.0.0.5:8443 --ca axis-ca.pem --json
      axis enrollment new H41 --communes --url https://truc.example.vn
    """
    from axis.services.installation.key_files import replace_private_file
    from axis.services.offices.queries import load_current_directory
    from axis.services.systems.enrollment.bundle import (
        derive_agent_system_id,
        plan_commune_systems,
        prepare_enrollment_bundle,
    )
    from axis.services.systems.enrollment.steps import offer_enrollment, offer_enrollments
    from axis.trust.certificates import parse_certificates

    path = out or Path(*make_safe_filenames([f"{office}.{'zip' if communes else 'toml'}"]))
    system = system_id or derive_agent_system_id(office)
    authorities = parse_certificates(read_file(ca), source=str(ca)) if ca else []
    bundle = prepare_enrollment_bundle(
        session.engine, session.settings, office=office, url=url, ca=authorities
    )
    if communes:
        if system_id:
            raise AxisError("enrollment.one-system")
        now = get_utc_now()
        systems = plan_commune_systems(load_current_directory(session.engine), office, now)
        codes = offer_enrollments(session.engine, systems, by=recorded_by, now=now, days=days)
        replace_private_file(path, bundle.encode_archive({k: v.text for k, v in codes.items()}))
        if as_json:
            print_json_object({"office": office, "systems": systems, "file": str(path)})
        else:
            print_message(
                "wrote enrollment bundles to {path}: {count}", path=path, count=len(codes)
            )
        return
    code = offer_enrollment(
        session.engine,
        office_code=office,
        system_id=system,
        by=recorded_by,
        now=get_utc_now(),
        days=days,
    )
    replace_private_file(path, bundle.encode(code.text))
    if as_json:
        print_json_object({"id": code.id, "office": office, "system_id": system, "file": str(path)})
    else:
        print_message(
            "wrote enrollment bundle {id} for {office} to {path}; it is valid for {days} days",
            path=path,
            id=code.id,
            office=office,
            days=days,
        )
        print_message(
            "next, run this command at the office: axis agent enroll {name}", name=path.name
        )


@click.command("list")
@click.option(
    "--request",
    "show_request",
    metavar="ID",
    help="Print the certificate signing request (CSR) of this enrollment, for submission to a CA.",
)
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, show_request: str | None, as_json: bool) -> None:
    """List enrollment requests and their key fingerprints.

    Confirm the fingerprint with the office by telephone before you approve a request.

    \b
    Examples:
      axis enrollment list
      axis enrollment list --request 4f1c9a20b7d3 > office.csr
    """
    from axis.services.systems.enrollment.request import compute_key_fingerprint
    from axis.services.systems.enrollment.steps import get_display_state, list_enrollments

    enrollments = list_enrollments(session.engine)
    if show_request is not None:
        request_pem = next(
            (enrollment.request_pem for enrollment in enrollments if enrollment.id == show_request),
            None,
        )
        if request_pem is None:
            raise AxisError("enrollment.unknown")
        click.echo(request_pem, nl=False)
        return
    now = get_utc_now()
    rows = [
        {
            "id": enrollment.id,
            "office": enrollment.office_code,
            "system_id": enrollment.system_id,
            "state": get_display_state(enrollment, now),
            "fingerprint": compute_key_fingerprint(enrollment.spki) if enrollment.spki else None,
            "has_certificate": enrollment.certificate_der is not None,
            "requested_at": enrollment.requested_at,
            "expires_at": enrollment.expires_at,
            "decided_by": enrollment.decided_by,
        }
        for enrollment in enrollments
    ]
    columns = ("id", "office", "system_id", "state", "fingerprint", "requested_at")
    print_rows(rows, as_json=as_json, columns=columns, spare=("requested_at",))


@click.command
@click.argument("enrollment_id", metavar="ID", type=ENROLLMENT_ID_TYPE)
@click.option(
    "--fingerprint",
    required=True,
    help="Key fingerprint, as read out by the office over the telephone.",
)
@click.option(
    "--certificate",
    type=_EXISTING_FILE_TYPE,
    help="Certificate that a CA issued for the office's signing request.",
)
@click.option(
    "--authority",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Issue the certificate locally with the test CA in this folder (see `axis cert init-ca`).",
)
@recorded_by_option
@json_option
@click.pass_obj
def approve(
    session: CommandSession,
    enrollment_id: str,
    fingerprint: str,
    certificate: Path | None,
    authority: Path | None,
    recorded_by: str,
    as_json: bool,
) -> None:
    """Approve an office's enrollment request.

    The command registers the certificate, assigns it to the office and connects the office's
    system.

    \b
    Examples:
      axis enrollment approve 4f1c9a20b7d3 --fingerprint 9c41-e2aa-07b1-55d0-f3c2
      axis enrollment approve 4f1c9a20b7d3 --fingerprint 9c41-e2aa-07b1-55d0-f3c2 --authority ca
    """
    from axis.services.systems.enrollment import steps
    from axis.trust.certificates import parse_leaf_certificate
    from axis.trust.pki import certify_public_key

    now = get_utc_now()

    def certificate_for(enrollment: EnrollmentRecord) -> Certificate:
        if certificate is not None:
            return parse_leaf_certificate(read_file(certificate), source=str(certificate))
        if authority is None or enrollment.spki is None:
            raise AxisError("enrollment.certificate", reason="–")
        return certify_public_key(
            authority,
            enrollment.spki,
            name=enrollment.office_code,
            code=enrollment.office_code,
            now=now,
        )

    approved = steps.approve_enrollment(
        session.engine,
        enrollment_id,
        fingerprint=fingerprint,
        certify=certificate_for,
        by=recorded_by,
        now=now,
    )
    earlier = [
        found.id for found in steps.list_other_active_enrollments(session.engine, approved, now=now)
    ]
    if as_json:
        print_json_object(
            {
                "id": approved.id,
                "office": approved.office_code,
                "system_id": approved.system_id,
                "earlier": earlier,
            }
        )
        return
    print_message(
        "approved office {office_code} with system {system_id}; the office's agent can now "
        "complete the enrollment",
        office_code=approved.office_code,
        system_id=approved.system_id,
    )
    for earlier_id in earlier:
        print_message(
            "an earlier enrollment still has access; once the office uses only the new one, "
            "run `axis enrollment reject {id} --why REASON`",
            id=earlier_id,
        )


@click.command
@click.argument("enrollment_id", metavar="ID", type=ENROLLMENT_ID_TYPE)
@click.option("--why", required=True, help="Reason for the rejection, shown to the office.")
@recorded_by_option
@json_option
@click.pass_obj
def reject(
    session: CommandSession, enrollment_id: str, why: str, recorded_by: str, as_json: bool
) -> None:
    """Reject an enrollment request, cancel a bundle or revoke an agent's access token.

    \b
    Examples:
      axis enrollment reject 4f1c9a20b7d3 --why 'nobody at the office knows of it'
      axis enrollment reject 4f1c9a20b7d3 --why 'the laptop was stolen' --json
    """
    from axis.services.systems.enrollment import steps

    certificate = steps.reject_enrollment(
        session.engine, enrollment_id, why=why, by=recorded_by, now=get_utc_now()
    )
    digest = certificate.sha256.hex()[:12] if certificate else None
    if as_json:
        print_json_object({"id": enrollment_id, "state": "rejected", "certificate": digest})
        return
    print_message("rejected enrollment {enrollment_id}", enrollment_id=enrollment_id)
    if digest is not None:
        print_message(
            "if the agent's private key was also lost, run `axis cert revoke {digest}`",
            digest=digest,
        )
