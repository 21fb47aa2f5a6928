"""Keep the documents that a clerk is composing, and turn them into send jobs."""

from __future__ import annotations

import filecmp
import hashlib
import re
import shutil
import threading
import time
from collections.abc import Mapping
from datetime import UTC, date, datetime
from pathlib import Path
from typing import Final

import msgspec

from adapters.agent.compose import MAILBOX_FORM_NAME
from adapters.agent.file_names import make_safe_file_name
from adapters.agent.folders import AgentFolders, write_file_atomically
from adapters.agent.spool import AgentSpool, SendJob
from adapters.agent.summary import DocumentSummary
from adapters.agent.web.files import DocumentFile, list_document_files
from axis.durable import create_folder, rename_patiently, sync_folder
from axis.envelope.document_types import derive_document_type
from axis.envelope.form import MAX_ISSUE_AHEAD
from axis.errors import AxisError
from axis.formats.days import is_plausible_date
from axis.structs import prepare_struct_type

_FILES_LOCK: Final = threading.Lock()
_DRAFT_ID: Final = re.compile(r"[0-9a-f]{32}")
#: Files that were uploaded for a form that was never saved are deleted after this time.
_ABANDONED_AFTER_S: Final = 7 * 86400


class DraftFields(msgspec.Struct, frozen=True, kw_only=True):
    """The clerk's entries in the compose form."""

    action: str = "new"  #: ``new``, ``reply``, ``recall``, ``update``, ``replace`` or ``paper-…``
    entry_id: str = ""  #: the register entry that is answered, forwarded or changed
    recipients: tuple[str, ...] = ()
    sign: str = ""
    type_name: str = ""  #: empty unless the clerk has chosen a kind
    issued_on: date | None = None
    place: str = ""
    subject: str = ""
    signer: str = ""
    position: str = ""
    priority: int = 0
    due_on: date | None = None
    reason: str = ""
    offices: str = ""  #: the sender or the recipients of a document on paper
    booked_on: date | None = None  #: when that document arrived or left
    number: str = ""  #: its incoming number
    handler: str = ""
    mistyped: dict[str, str] = {}  #: the text of the date fields that hold no date
    tab: str = ""  #: the page that saved these entries

    @property
    def is_paper(self) -> bool:
        """Whether the entries describe a document that arrived or left on paper."""
        return self.action.startswith("paper-")

    @property
    def document_type(self) -> str:
        """The chosen kind of document, or else the one that its notation states."""
        return self.type_name or derive_document_type(self.sign)

    @property
    def version(self) -> str:
        """A value that changes with the entries."""
        return hashlib.sha256(msgspec.json.encode(self)).hexdigest()


class Draft:
    """The folder of one draft. Its id becomes the id of its send job, so it is sent only once."""

    def __init__(self, places: AgentFolders, draft_id: str) -> None:
        """Refer to a draft, which need not exist yet.

        Raises:
            AxisError: ``agent.no-page``: the id is malformed.
        """
        if not _DRAFT_ID.fullmatch(draft_id):
            raise AxisError("agent.no-page")
        self.id = draft_id
        self._paper = places.state / "paper" / draft_id
        self.folder = self._paper if self._paper.exists() else places.state / "drafts" / draft_id
        self.form_path = self.folder / MAILBOX_FORM_NAME

    def load_fields(self) -> DraftFields | None:
        """Return the saved entries, or None if the form was never saved."""
        try:
            data = (self.folder / "fields.json").read_bytes()
        except FileNotFoundError:
            return None
        return msgspec.json.decode(data, type=prepare_struct_type(DraftFields))

    def save_fields(self, fields: DraftFields) -> None:
        """Save the entries durably."""
        self.folder.mkdir(parents=True, exist_ok=True)
        write_file_atomically(self.folder / "fields.json", msgspec.json.encode(fields))

    def list_files(self) -> list[Path]:
        """Return the attachments in the order in which they were added."""
        return sorted(self.folder.glob("files/*/*"))

    def describe_files(self) -> list[DocumentFile]:
        """Return the attachments as the pages list them."""
        paths = self.list_files()
        return list_document_files(paths, [path.name for path in paths])

    def add_file(self, upload: Path, name: str) -> None:
        """Move an uploaded file into the draft, under a name that no other file has."""
        with _FILES_LOCK:
            others = self.list_files()
            if any(p.name == name and filecmp.cmp(p, upload, shallow=False) for p in others):
                return
            name = make_safe_file_name(name, otherwise="tep", taken=[p.name for p in others])
            last = int(others[-1].parent.name) if others else 0
            create_folder(parent := self.folder / "files" / str(max(time.time_ns(), last + 1)))
            rename_patiently(upload, parent / name)
            sync_folder(parent)

    def move_to_front(self, name: str) -> None:
        """Make an attachment the main document."""
        with _FILES_LOCK:
            paths = self.list_files()
            for path in (path for path in paths if path.name == name):
                first = path.parent.with_name(str(int(paths[0].parent.name) - 1))
                rename_patiently(path.parent, first)

    def remove_file(self, name: str) -> None:
        """Remove an attachment, if it exists. The scan of a registered document is only hidden."""
        for path in (path for path in self.list_files() if path.name == name):
            if self.folder == self._paper:
                rename_patiently(path.parent, self.folder / f"removed-{time.time_ns()}")
            else:
                shutil.rmtree(path.parent)

    def keep_for_paper(self) -> None:
        """Keep the entries and scans for good, because their document is in the register."""
        create_folder(self._paper.parent)
        self.folder = rename_patiently(self.folder, self._paper)
        sync_folder(self._paper.parent)

    def compute_version(self) -> str:
        """Return a value that changes with the draft, so that only the previewed state is sent."""
        files = [(path.name, path.stat().st_mtime_ns) for path in self.list_files()]
        return hashlib.sha256(msgspec.json.encode((self.load_fields(), files))).hexdigest()

    def delete(self) -> None:
        """Delete the draft with its files, unless its document is in the register."""
        if self.folder != self._paper:
            shutil.rmtree(self.folder, ignore_errors=True)


def list_drafts(places: AgentFolders, spool: AgentSpool) -> list[tuple[Draft, DraftFields]]:
    """Return the saved drafts that have not been sent, and delete finished or abandoned ones."""
    found = []
    for folder in sorted(places.state.glob("drafts/*")):
        draft = Draft(places, folder.name)
        job, fields = spool.find(SendJob, draft.id), draft.load_fields()
        if job is not None:
            if job.state == "done":
                draft.delete()
        elif fields is not None:
            found.append((draft, fields))
        elif time.time() - folder.stat().st_mtime > _ABANDONED_AFTER_S:
            draft.delete()
    return found


def build_package_form(
    fields: DraftFields,
    earlier: DocumentSummary | None,
    names: Mapping[str, str],
) -> dict[str, object]:
    """Return the keys of the form that a clerk would otherwise write for the outbox folder.

    Args:
        fields: the clerk's entries.
        earlier: the current details of the document that is answered or changed.
        names: the recipients' names, by code.
    """
    form: dict[str, object] = {
        "type": "new" if fields.action == "reply" else fields.action,
        "recipients": [
            {"organ_id": code, "organ_name": names.get(code)} for code in fields.recipients
        ],
        "number": fields.sign,
        "type_name": fields.document_type,
        "date": fields.issued_on,
        "place": fields.place,
        "subject": fields.subject,
        "signer": fields.signer,
        "position": fields.position,
        "priority": fields.priority,
        "due_date": fields.due_on,
        "reason": fields.reason,
    }
    if earlier is not None:
        form |= _refer_to(earlier, fields)
    return {key: value for key, value in form.items() if value}


def _refer_to(earlier: DocumentSummary, fields: DraftFields) -> dict[str, object]:
    if fields.action == "replace":
        return {"replaces": [{"document_id": earlier.document_id}]}
    day, latest = earlier.issued_on, datetime.now(UTC).date() + MAX_ISSUE_AHEAD
    reference = {
        "organ_id": earlier.sender.code,
        "code": earlier.sign,
        "promulgation_date": day if day and is_plausible_date(day, latest) else None,
        "document_id": earlier.document_id,
    }
    keys: dict[str, object] = {"about": [{k: v for k, v in reference.items() if v}]}
    if fields.action != "reply":
        keys["document_id"] = earlier.document_id
    if fields.action == "update":
        before = [office.code for office in earlier.recipients]
        keys["added"] = sorted(set(fields.recipients) - set(before))
        keys["removed"] = sorted(set(before) - set(fields.recipients))
    return keys
