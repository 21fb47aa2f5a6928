"""The sentences of the report of ``axis peer check``."""

from __future__ import annotations

from typing import Final

from axis.bilingual import localize

#: The behaviour that the link assumes, by question.
ASSUMPTIONS: Final = {
    "own-packages": localize("A package between our own offices comes back in the received list."),
    "downloads": localize("Both downloadEdoc and getEdoc return a package."),
    "rebuilding": localize("Packages are rebuilt on the way."),
    "meaning": localize("Fields and attachments arrive unchanged."),
    "signature": localize("A signed package is accepted, and its signature is destroyed."),
    "statuses": localize("A status reaches the sender of its document."),
    "duplicates": localize("Sending the same bytes twice creates two packages."),
    "to-header": localize("The header to does not limit the recipients."),
    "unknown-recipient": localize("A package with one unknown recipient is refused as a whole."),
    "refusal-status": localize("A refusal has the HTTP status 200."),
    "error-numbers": localize(
        "The errors are 18 (unknown recipient), 19 (unregistered sender) and 22 or 10 (invalid "
        "format)."
    ),
    "confirmed-rows": localize("A confirmed package leaves the received list."),
    "received-codes": localize("The received list has office codes in from and to."),
    "received-times": localize("The received list has Vietnamese times."),
    "sent-list": localize("The sent list shows a package, with and without a docId."),
    "sent-words": localize("The sent list reports receipt and failure with the known words."),
    "sent-times": localize("The sent list has Vietnamese times."),
    "count": localize("The operation countReceiveEdoc exists."),
    "office-codes": localize("The office list has each office under one code."),
    "size-limit": localize("Packages up to our own size limit are accepted."),
    "wrong-secret": localize("A wrong secret causes error 15."),
}

#: Templates for the facts of a finding, by its reason.
REASONS: Final = {
    # How the behaviour differs.
    "refused": localize("The request was refused ({answer})."),
    "not-returned": localize("The package was accepted, but no copy was listed in time."),
    "download-failed": localize("No readable test package came from {operations}."),
    "bytes-kept": localize("The bytes are kept."),
    "fields-changed": localize("These fields changed: {fields}."),
    "signature-kept": localize("The signature is still valid."),
    "duplicate-merged": localize("The second upload created no copy."),
    "to-obeyed": localize("Only the office in the header got the package."),
    "others-reached": localize("The package reached the other recipient."),
    "status-with-number": localize("Refusals have the status {status} and an error number."),
    "status-without-number": localize("Refusals have the status {status} and no error number."),
    "other-numbers": localize(
        "The answers were {recipient} (recipient), {sender} (sender) and {format} (format)."
    ),
    "still-listed": localize("Confirmed packages stay listed, with these states: {states}."),
    "other-fields": localize("These fields are missing or have other values: {fields}."),
    "time-unreadable": localize("The time is missing or has an unknown format ({pattern})."),
    "time-shifted": localize("The time differs from ours by {minutes} minutes."),
    "absent-without-id": localize("The list without a docId lacks the package."),
    "absent-with-id": localize("The list for the package's docId lacks it."),
    "other-words": localize(
        "The words are {before} before a confirmation, {done} after done and {fail} after fail."
    ),
    "both-codes": localize("Offices that are listed under two codes: {count}."),
    # Why a question was not testable.
    "not-accepted": localize(
        "No ordinary test document was accepted ({answer}). Check that the offices are registered "
        "for this system."
    ),
    "no-answer": localize("The request got no usable answer ({answer})."),
    "no-copy": localize("No test document came back. Try a longer --timeout."),
    "not-read": localize("Some test packages could not be listed or downloaded."),
    "real-traffic": localize(
        "The test packages could not be told from real ones without downloading those. Choose idle "
        "offices with --office."
    ),
    "one-office": localize("This needs two local offices that are registered for this system."),
    "recipients-unclear": localize("The received list does not show both recipients of a package."),
    "no-unknown-code": localize("Without the office list, no code is known to be unused."),
    "no-office-list": localize("The office list is empty or could not be read."),
    "nothing-refused": localize("No test package was refused."),
    "no-numbers": localize("The refusals have no error numbers."),
    "not-confirmed": localize("The test packages could not be confirmed."),
    "no-sent-list": localize("The sent list does not show the test document."),
    "not-harmless": localize(
        "A test could disturb the other axis or lock the account. Ask its operator."
    ),
}
