"""Fill in the sentences about an export, which the commands, the workbook and the page share."""

from __future__ import annotations

import re
from datetime import datetime, time, timedelta
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize, translated
from axis.formats.numbers import convert_separators

#: The templates by name. The verifier page embeds the same table.
TEXTS: Final = {
    # The selection
    "period": localize("Period: {since} – {until} (Vietnam time)"),
    "start": localize("start of the ledger"),
    "end": localize("time of the export"),
    "after": localize(
        "Period: everything recorded since an earlier audit file, whose period ends at {time}"
    ),
    "cut": localize("{period}; the rows end at {time}"),
    "filters": localize("Filters: {filters}"),
    "unfiltered": localize("Filters: none"),
    "source": localize("Source: log {log}, checkpoint {size}"),
    "created": localize("Exported at {time} by {who}, as the operator states. Reason: {why}"),
    "key": localize("Fingerprint of the ledger key: {key}"),
    "gap": localize(
        "The axis was restored from a backup. Entries from {since} to {until} may be missing."
    ),
    "dismissal": localize(
        "On {until}, two administrators dismissed a stop. They state that no entry is lost, and "
        "that a copy of the axis signed these checkpoints: {known}."
    ),
    "unsigned": localize(
        "Entries of the period that were not signed yet, and are missing: {count}. Export again "
        "when the notary is running."
    ),
    "no-records": localize(
        "Because of the filters, the file does not have all administrative changes and access "
        "records of the period."
    ),
    "no-sheet": localize(
        "The table {table} exceeds Excel's limit, so it is only in the CSV files."
    ),
    # The marks in the workbook
    "stated": localize("{heading} (operator's statement)"),
    "partly-stated": localize("{heading} (names and failures are the operator's statement)"),
    "legend": localize("* Operator's statement, not proven by the ledger"),
    # The totals
    "total:accepted": localize("Packages accepted"),
    "total:refused": localize("Packages refused, and not accepted since"),
    "total:incoming": localize("Incoming deliveries of documents"),
    "total:received": localize("Of these, received"),
    "total:documents": localize("Rows of documents"),
    "total:statuses": localize("Deliveries of status messages"),
    "total:steps": localize("Steps (ledger entries)"),
    "total:late": localize("Steps that were recorded late"),
    "total:changes": localize("Administrative changes"),
    "total:access": localize("Access and sign-in records"),
    # The banner
    "passed": localize("No difference was found in the three checks"),
    "passed-in-part": localize("No difference was found, but not everything was checked"),
    "incomplete": localize("INCOMPLETE: the file does not have everything from its period"),
    "doubtful": localize("NOT CONFIRMED: the file is signed, but a check could not be completed"),
    "invalid": localize("The audit file is NOT valid"),
    "question:unchanged": localize("Are the rows unchanged?"),
    "question:complete": localize("Is the period complete?"),
    "question:independent": localize("Does anything independent confirm it?"),
    "yes": localize("Yes"),
    "yes-if": localize("Yes, on one condition"),
    "no": localize("No"),
    "not-checked": localize("Not checked"),
    "stopped": localize("The verification stopped at the first difference."),
    "limits": localize("Not checked in this file:"),
    # Are the rows unchanged?
    "rows": localize(
        "The CSV files and the workbook match the signed ledger, except for what is listed below "
        "as not checked."
    ),
    "unproven-changes": localize(
        "Administrative changes whose details do not match the ledger: {count}. They were altered, "
        "or an upgrade removed secrets from them. They have “no” in the column “Matches the "
        "ledger”."
    ),
    "other-wording": localize(
        "The file states that it is from another version of the axis, and these columns or sheets "
        "have texts that this version would not write: {columns}. Do not rely on them, or use the "
        "verifier of that version."
    ),
    # Is the period complete?
    "scanned": localize("The ledger copy has no other entry of the period, up to {time}."),
    "continued": localize(
        "The series has every entry of the period that the ledger copy has. Those that are only in "
        "its later files: {count}."
    ),
    "cut-short": localize(
        "The rows end at {time}, before the period does. Later entries of the period in the ledger "
        "copy: {count}. Ask for a new export once the period has ended."
    ),
    "late": localize(
        "Entries of the period that the ledger recorded only after the export: {count}. Ask for a "
        "new export, or for the next file of the series."
    ),
    "purged": localize(
        "The ledger states that the access records before {day} were purged, which includes days "
        "of this period."
    ),
    "filtered": localize(
        "The file is filtered, so only the operator states that no row is missing."
    ),
    "unchained": localize(
        "The earlier file of the series was not compared, so entries can be missing."
    ),
    "unscanned": localize(
        "This needs a ledger copy that was taken after the export. None was given for these logs: "
        "{logs}."
    ),
    "open-end": localize(
        "The ledger in this file ends at {time}, and no copy goes beyond the period. Compare with "
        "a copy of all logs that was taken after the period and the export."
    ),
    # Does anything independent confirm it?
    "agrees": localize(
        "All steps agree with {sources}. This counts only if you got that reference before the "
        "export, or from someone other than the operator. A verifier cannot know that."
    ),
    "uncovered": localize(
        "{count} of the {steps} steps are newer than {sources}, and rest on the operator's key "
        "alone. Any others are confirmed only if you got that reference before the export, or from "
        "someone else."
    ),
    "newer-proofs": localize(
        "Cited entries that are newer than {sources}: {count}. They support times of receipt, "
        "daily seals or the start of the period. The steps are confirmed only if you got that "
        "reference before the export, or from someone else."
    ),
    "no-reference": localize(
        "The holder of the key could have rebuilt the ledger. Compare with a checkpoint, receipt, "
        "audit file or ledger copy that you got earlier or from someone else."
    ),
    "timestamp": localize("the timestamp of {time} (which excludes only later changes)"),
    "unlinked": localize(
        "{source} cannot be compared, because the file lacks the proof for checkpoint {size} of "
        "log {log}. Compare with a ledger copy, or order a new export and name this checkpoint."
    ),
    "lost": localize(
        "{source} has entries of log {log} that the ledger no longer has. The operator's statement "
        "of a restore may explain this. Ask for the lost documents."
    ),
    "unwitnessed": localize(
        "The file has no cosignature or timestamp from the witnesses or authorities that you named."
    ),
    # The limits of a file
    "later": localize(
        "Entries in the ledger copy after {time}, the stated time of the export: {count}. The file "
        "does not have them."
    ),
    "retired": localize(
        "The file is signed with a key that has been retired since. If that key was stolen, the "
        "signature proves nothing."
    ),
    "other-edition": localize(
        "The file states that it is from another version of the axis, so its index.html and the "
        "notes above the workbook's tables were not checked. Its workbook may not mark the "
        "operator's statements, such as the names within sentences."
    ),
    "underived:sign": localize(
        "Steps whose document number (sign) is not the one in their proven DocumentId: {count}. "
        "These numbers are the operator's statement."
    ),
    "underived:office_code": localize(
        "Steps whose office code (office_code) is not the one in their entry, as happens with a "
        "former or second code: {count}. These codes are the operator's statement."
    ),
    "open-deliveries": localize(
        "Deliveries with no handover among these steps: {count}. Whether and when they were "
        "received later is the operator's statement."
    ),
    "unsealed-day": localize(
        "The access records of {day} were not compared with a daily seal, and are the operator's "
        "statement."
    ),
    "unsealed": localize(
        "The access records of {count} days between {first} and {last} were not compared with a "
        "daily seal, and are the operator's statement."
    ),
    "statuses": localize(
        "Deliveries that the operator states to be of status messages: {count}. The workbook lists "
        "them among the steps, but not among the documents."
    ),
    "statement": localize(
        "The ledger does not record names, subjects, message types, present states, last statuses, "
        "failures of commands or numbers in the access log. They are the operator's statement, as "
        "is what is counted in the totals with *."
    ),
    # An export in a folder
    "folder": localize("The signature of the export is valid: {count} rows from {origin}"),
    "folder-statement": localize(
        "The files are those that the operator signed. That the rows are true and complete is only "
        "the operator's statement. An audit file (FILE.zip) has the proofs."
    ),
    "one-log": localize(
        "The export may be incomplete. It has only log {logs}, but its period can reach into other "
        "logs."
    ),
    "finished-export": localize("a finished export"),
    "other-export": localize("a part of an export with different filters or a different format"),
}
_ISO_TIME: Final = re.compile(r"\A(\d{4})-(\d\d)-(\d\d)( [\d:]{8})?\Z")


def say(name: str, **values: str | int | BilingualText) -> BilingualText:
    """Return one of the sentences with its values."""
    shown = {key: _format_value(value) for key, value in values.items() if key != "log"}
    return TEXTS[name].format(**values | shown)


def _format_value(value: str | int | BilingualText) -> BilingualText:
    if isinstance(value, int):
        return translated(lambda lang: convert_separators(f"{value:,}", lang))
    if isinstance(value, str):
        return BilingualText(en=value, vi=_ISO_TIME.sub(r"\3/\2/\1\4", value))
    return value


def format_local_time(at: str) -> str:
    """Return an ISO time in Vietnam's time zone, as ``2026-12-15 09:30:00``."""
    return datetime.fromisoformat(at).astimezone(VIETNAM_TIMEZONE).isoformat(" ", "seconds")[:19]


def describe_period(since: str, until: str) -> BilingualText:
    """Return the line for the bounds of a filter. A bound at midnight is shown as a day."""

    def describe_bound(at: str, days: int) -> str:
        local = datetime.fromisoformat(at).astimezone(VIETNAM_TIMEZONE)
        is_day = local.time() == time()
        return str(local.date() - timedelta(days=days)) if is_day else format_local_time(at)

    return say(
        "period",
        since=describe_bound(since, 0) if since > "1970" else say("start"),
        until=describe_bound(until, 1) if until < "9998" else say("end"),
    )
