"""The console page of the ledger, with its status and the downloads of each log."""

from __future__ import annotations

from pathlib import Path
from typing import Final

from adapters.console.render import render_page
from adapters.console.request import ConsoleRequest
from adapters.web.response import (
    ConsoleResponse,
    DownloadJob,
    FileDownload,
    build_download_response,
)
from axis.errors import AxisError
from axis.services.ledger.checkpoints import get_latest_checkpoint, list_latest_checkpoints
from axis.services.ledger.exporting import export_zip, load_gap_receipts
from axis.services.ledger.log_tiles import open_log_tiles
from axis.services.ledger.signing import get_log_origin, load_ledger_key
from axis.services.ledger.status import get_ledger_status

#: The largest copy that can safely be packed within the time of a download.
MAX_COPY_ENTRIES: Final = 2_000_000


def show_ledger_status(visit: ConsoleRequest) -> ConsoleResponse:
    """Show the status of the most recent ledger log, and list all logs."""
    settings = visit.installation.settings
    witnesses = settings.notary.witnesses
    status = get_ledger_status(visit.installation.engine, settings, witnesses=witnesses)
    return render_page(
        visit,
        "ledger.html",
        ledger=status,
        logs=list_latest_checkpoints(visit.installation.engine),
        origin=get_log_origin(settings, status.log) if status.log else None,
        fingerprint=_find_key_fingerprint(visit, status.log) if status.log else None,
        quorum=settings.notary.witness_quorum,
        is_late=status.is_late(visit.now),
    )


def download_checkpoint(visit: ConsoleRequest) -> ConsoleResponse:
    """Return the latest signed checkpoint of a log as a text file."""
    signed = get_latest_checkpoint(visit.installation.engine, _get_requested_log(visit))
    return build_download_response(signed.note, f"so-cai-{signed.log}-{signed.size}.checkpoint")


def download_verifier_key(visit: ConsoleRequest) -> ConsoleResponse:
    """Return the public key of a log, as ``axis ledger key`` prints it."""
    log = get_latest_checkpoint(visit.installation.engine, _get_requested_log(visit)).log
    key = load_ledger_key(visit.installation.engine, visit.installation.settings, log)
    return build_download_response("\n".join([*key.list_lines(), ""]), f"so-cai-{log}.vkey")


def download_copy(visit: ConsoleRequest) -> FileDownload:
    """Return one log or all logs as the ZIP file that ``axis ledger export`` writes."""
    engine, settings = visit.installation.engine, visit.installation.settings
    requested = _get_requested_log(visit)
    signed = get_latest_checkpoint(engine, requested)
    chosen = [signed] if requested else list_latest_checkpoints(engine)
    log = signed.log
    if sum(each.size for each in chosen) > MAX_COPY_ENTRIES:
        raise AxisError("download.ledger-too-large", log=log)

    def prepare(job: DownloadJob) -> Path:
        path = job.folder / (f"so-cai-{log}.zip" if requested else "so-cai.zip")
        source, *earlier = (open_log_tiles(engine, settings, each.log) for each in chosen)
        key, receipts = load_ledger_key(engine, settings, log), load_gap_receipts(engine, settings)
        progress = job.raise_if_cancelled
        export_zip(source, path, key, receipts, log=log, progress=progress, earlier=earlier)
        return path

    command = "axis ledger export --output ledger.zip" + f" --log {log}" * bool(requested)
    return FileDownload(prepare=prepare, media="application/zip", command=command)


def _get_requested_log(visit: ConsoleRequest) -> int | None:
    return visit.get_integer("log", 0, most=9999) or None


def _find_key_fingerprint(request: ConsoleRequest, log: int) -> str | None:
    """Return the fingerprint of the ledger key, or None while the key cannot be read."""
    try:
        return load_ledger_key(
            request.installation.engine, request.installation.settings, log
        ).fingerprint
    except AxisError:
        return None
