"""The words with which the mailbox's pages describe documents and their states."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from adapters.agent.staff_notes import STATUS_DESCRIPTIONS
from axis.bilingual import BilingualText, localize
from axis.envelope.values import PRIORITY_LABELS
from axis.errors import Lang
from axis.formats.numbers import convert_separators
from axis.trust.attachments import AttachmentReport, describe_report, translate_status


class StateLabel(BilingualText, frozen=True, kw_only=True):
    """The name of a state, and the style in which pages show it."""

    style: str = "open"


#: The states of documents and recipients, by the keys of :mod:`adapters.agent.web.progress`.
STATE_LABELS: Final = {
    "unread": StateLabel.from_text(localize("Unread"), style="held"),
    "unregistered": StateLabel.from_text(localize("Not registered")),
    "unanswered": StateLabel.from_text(localize("Not answered"), style="held"),
    "read": StateLabel.from_text(localize("Read"), style="ended"),
    "redelivered": StateLabel.from_text(localize("Delivered again"), style="ended"),
    "queued": StateLabel.from_text(localize("Waiting to be sent"), style="held"),
    "unsent": StateLabel.from_text(localize("Not sent"), style="failed"),
    "accepted": StateLabel.from_text(localize("Accepted by the axis")),
    "moving": StateLabel.from_text(localize("In transit")),
    "blocked": StateLabel.from_text(localize("Held by the axis"), style="held"),
    "failed": StateLabel.from_text(localize("Not delivered"), style="failed"),
    "delivered": StateLabel.from_text(localize("Delivered"), style="confirmed"),
    "recalled": StateLabel.from_text(localize("Recalled"), style="ended"),
    "recall-pending": StateLabel.from_text(localize("Recall pending"), style="failed"),
    "updated": StateLabel.from_text(localize("Updated"), style="ended"),
    "replaced": StateLabel.from_text(localize("Replaced"), style="ended"),
    "stopped": StateLabel.from_text(localize("Recalled before delivery"), style="confirmed"),
    "pending": StateLabel.from_text(localize("Awaiting an answer"), style="held"),
    "unknown": StateLabel.from_text(localize("Unknown whether delivered"), style="held"),
    "moot": StateLabel.from_text(localize("No answer needed"), style="ended"),
    "paper": StateLabel.from_text(localize("Sent on paper"), style="confirmed"),
    "cancelled": StateLabel.from_text(localize("Entered by mistake"), style="ended"),
    "02": StateLabel.from_text(localize("Returned"), style="failed"),
    "03": StateLabel.from_text(localize("Registered"), style="confirmed"),
    "04": StateLabel.from_text(localize("Assigned"), style="confirmed"),
    "05": StateLabel.from_text(localize("In progress"), style="confirmed"),
    "06": StateLabel.from_text(localize("Completed"), style="confirmed"),
    "15": StateLabel.from_text(localize("Agreed"), style="confirmed"),
    "16": StateLabel.from_text(localize("Declined"), style="failed"),
}
_ACTION_LABELS: Final = {
    "new": localize("New document"),
    "recall": localize("Recall"),
    "update": localize("Update"),
    "replace": localize("Replacement"),
    "status": localize("Status"),
    "message": localize("Message"),
}
_DRAFT_TITLES: Final = {
    "new": localize("Compose a document"),
    "reply": localize("Reply to"),
    "recall": localize("Recall of"),
    "update": localize("Update of"),
    "replace": localize("Replacement of"),
    "paper-in": localize("Register a paper document that arrived"),
    "paper-out": localize("Register a paper document that was sent"),
}
_FIELD_LABELS: Final = {
    "number": localize("Incoming number"),
    "handler": localize("Passed to"),
    "remark": localize("Internal note"),
    "paper_state": localize("State"),
    "offices": localize("Sender or recipients"),
    "booked_on": localize("Date of arrival or sending"),
    "sign": localize("Number and notation"),
    "type_name": localize("Kind"),
    "issued_on": localize("Date of issue", context="mailbox"),
    "place": localize("Place of issue"),
    "subject": localize("Subject"),
    "signer": localize("Signer"),
    "position": localize("Position"),
    "priority": localize("Urgency"),
    "due_on": localize("Due date"),
}
#: The statuses of files, from most to least serious. None is a file that is not a PDF.
_SIGNATURE_STATUSES: Final = ("invalid", "indeterminate", "pending", "unsigned", "valid", None)
_ASK_SUPPORT: Final = localize(
    "save the support file under Support, and send it to your IT staff or the axis operator"
)


@dataclass(frozen=True, slots=True)
class MailboxLabels:
    """Translates keys and numbers into the words of one language."""

    lang: Lang

    def state(self, key: str) -> str:
        """Return the name of a state."""
        return STATE_LABELS[key].in_language(self.lang)

    def style(self, key: str) -> str:
        """Return the style of a state."""
        return STATE_LABELS[key].style

    def action(self, action: str) -> str:
        """Return the name of a package's action."""
        return _ACTION_LABELS.get(action, _ACTION_LABELS["message"]).in_language(self.lang)

    def draft_title(self, action: str) -> str:
        """Return the heading of the compose form."""
        return _DRAFT_TITLES[action].in_language(self.lang)

    def field(self, name: str) -> str:
        """Return the name of a value that can be corrected."""
        return _FIELD_LABELS[name].in_language(self.lang)

    def value(self, name: str, text: str) -> str:
        """Return an earlier or a corrected value as the pages show it."""
        if name == "priority":
            return self.priority(int(text or 0))
        if name.endswith("_on"):
            return "/".join(reversed(text.split("-"))) or "–"
        return self.state(text) if name == "paper_state" else text or "–"

    def report(self, report: AttachmentReport) -> list[str]:
        """Return the lines that describe an attachment's signatures."""
        return describe_report(report, self.lang)

    def signatures(self, reports: Sequence[AttachmentReport]) -> dict[str | None, str]:
        """Return a phrase for each signature status that the files have, the worst first."""
        phrases = {}
        for status in _SIGNATURE_STATUSES:
            if files := [each for each in reports if each.status == status]:
                text = translate_status(status or "skipped", self.lang)
                noun = (
                    localize("files", context="mailbox")
                    if files[1:]
                    else localize("file", context="mailbox")
                )
                text = f"{len(files)} {noun.in_language(self.lang)} {text}" if reports[1:] else text
                causes = "; ".join(dict.fromkeys(c for each in files for c in self._qualify(each)))
                phrases[status] = f"{text} ({causes})" if causes else text
        return phrases

    def _qualify(self, report: AttachmentReport) -> list[str]:
        """Return the cause of a file's status, or the limits of its validity."""
        if report.status == "valid":
            limits = ["weak" for each in report.signatures if each.weak]
            limits += [] if report.revocation_checked else ["unchecked"]
            return [translate_status(key, self.lang) for key in limits]
        if report.status == "unsigned" or not (reason := report.explain_reason()):
            return []
        counts = Counter(translate_status(each.status, self.lang) for each in report.signatures)
        noun = localize("signatures").in_language(self.lang)
        mix = ", ".join(f"{n}/{counts.total()} {noun} {text}" for text, n in counts.items())
        return [reason.text(self.lang), mix] if len(counts) > 1 else [reason.text(self.lang)]

    def hint(self, hint: str) -> str:
        """Return an error's next step without commands, or else refer the clerk to support."""
        step = re.sub(r" \([^()`]*`[^`]+`\)", "", hint)
        needs_terminal = re.search(r"(?:`|: )(?:axis|chmod|pip) ", step)
        return _ASK_SUPPORT.in_language(self.lang) if needs_terminal else step

    def status(self, code: str) -> str:
        """Return the meaning of a status code."""
        return STATUS_DESCRIPTIONS[code].in_language(self.lang).capitalize()

    def priority(self, priority: int) -> str:
        """Return the name of a level of urgency."""
        level = max(0, min(priority, len(PRIORITY_LABELS) - 1))
        return PRIORITY_LABELS[level].in_language(self.lang).capitalize()

    def size(self, size_bytes: int) -> str:
        """Format a file size."""
        if size_bytes < 10**6:
            return f"{max(1, round(size_bytes / 1000))} kB"
        return convert_separators(f"{size_bytes / 10**6:.1f} MB", self.lang)
