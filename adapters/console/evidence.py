"""The console's download of a document's evidence file."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import Final

from adapters.console.request import ConsoleRequest
from adapters.console.visibility import build_document_scope
from adapters.web.response import DownloadJob, FileDownload
from axis.delivery.visibility import DocumentAccess
from axis.errors import AxisError
from axis.formats.spelling import fold_diacritics
from axis.services.audit.evidence.access import require_history_in_scope
from axis.services.audit.evidence.create import load_evidence_history, write_evidence_file
from axis.services.documents.history import filter_history_for_office

MAX_REASON_LENGTH: Final = 200
_MAX_NAME_LENGTH: Final = 60


def download_evidence(visit: ConsoleRequest) -> FileDownload:
    """Record the access as ``axis evidence make`` does, and return the evidence file."""
    package_id = str(visit.get_path_uuid("package_id"))
    why = visit.text("why", most=MAX_REASON_LENGTH)
    if not why:
        raise AxisError("evidence.no-reason")
    engine, settings = visit.installation.engine, visit.installation.settings
    history = load_evidence_history(engine, package_id)
    if visit.scope is not None and (scope := build_document_scope(visit)):
        require_history_in_scope(history, visit.scope)
        history = filter_history_for_office(scope, history, name=package_id)
    visit.write_access(
        DocumentAccess(
            who=visit.person.name,
            action="evidence make",
            packages=history.packages,
            criteria=["document"],
            text=package_id,
            why=why,
        )
    )
    number = fold_diacritics(history.packages[0].sign or package_id)[:_MAX_NAME_LENGTH]
    name = "".join(letter if letter.isascii() and letter.isalnum() else "-" for letter in number)

    def prepare(job: DownloadJob) -> Path:
        # Windows opens a .zip file without further software, but not an .asice file.
        path = job.folder / f"chung-cu-{name}.zip"
        with path.open("wb") as output:
            write_evidence_file(
                engine,
                settings,
                history,
                output,
                at=visit.now,
                check_cancelled=job.raise_if_cancelled,
            )
        return path

    words = ["evidence", "make", package_id, "--output", f"chung-cu-{name}.zip", "--why", why]
    command = shlex.join(["axis", *words])
    return FileDownload(prepare=prepare, media="application/zip", command=command)
