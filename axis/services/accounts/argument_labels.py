"""Label the arguments of recorded actions, in Vietnamese and English.

A key has the names of the parameters, which stored records and requests keep for good.
"""

from __future__ import annotations

from typing import Final

from axis.bilingual import BilingualText, localize

#: The audit files of version 1.2.0 have only these labels, and are verified with them.
_EARLIER: Final = {
    "address code codes office receiver": localize("Office", context="audit file of 1.2.0"),
    "cause": localize("Cause", context="audit file of 1.2.0"),
    "delivery_id delivery_ids": localize("Deliveries", context="audit file of 1.2.0"),
    "document doc_id package": localize("Document", context="audit file of 1.2.0"),
    "file files folder": localize("Files", context="audit file of 1.2.0"),
    "from_text on on_text": localize("Valid from", context="audit file of 1.2.0"),
    "limit": localize("Limit", context="audit file of 1.2.0"),
    "province within": localize("Province", context="audit file of 1.2.0"),
    "request": localize("Request", context="audit file of 1.2.0"),
    "state states": localize("State", context="audit file of 1.2.0"),
    "system system_id system_ids": localize("System", context="audit file of 1.2.0"),
    "timeout_s": localize("Timeout in seconds", context="audit file of 1.2.0"),
    "to": localize("New recipient", context="audit file of 1.2.0"),
    "basis": localize("Legal basis", context="audit file of 1.2.0"),
    "kind": localize("Kind", context="audit file of 1.2.0"),
    "name": localize("Name", context="audit file of 1.2.0"),
    "parent parent_code": localize("Parent office", context="audit file of 1.2.0"),
    "recipient": localize("Recipient", context="audit file of 1.2.0"),
    "scopes scope_words": localize("Scopes", context="audit file of 1.2.0"),
    "sender": localize("Sender", context="audit file of 1.2.0"),
}
_CURRENT: Final = _EARLIER | {
    "accept_short": localize("Shorter list accepted"),
    "account": localize("Account"),
    "after": localize("Continued after row"),
    "all_roles": localize("All roles"),
    "attachments": localize("Attachments"),
    "authority ca": localize("Certificate authority"),
    "back": localize("Moved back"),
    "begin from since valid_from": localize("From", context="argument"),
    "below": localize("With subordinate offices"),
    "branch": localize("Office with its subordinates"),
    "certificate digest": localize("Certificate"),
    "communes": localize("Communes of"),
    "connected": localize("Ready to receive"),
    "contained": localize("Containing"),
    "count": localize("Number of deliveries"),
    "days": localize("Days of validity"),
    "default": localize("Default successor"),
    "document_type document_types": localize("Rules by document type"),
    "documents": localize("Document"),
    "dry_run": localize("Trial run"),
    "email": localize("Email"),
    "end until": localize("Until", context="argument"),
    "ends": localize("Silence ended"),
    "event": localize("Event"),
    "external": localize("Externally managed account"),
    "fingerprint fingerprints sha256": localize("Fingerprint"),
    "first_place": localize("First safe"),
    "form": localize("Format"),
    "hold": localize("Person who decides"),
    "ids": localize("Entries", context="argument"),
    "into": localize("Successors"),
    "is_repair": localize("Resubmission after a restore"),
    "key": localize("Key"),
    "left_out": localize("Excluded offices"),
    "length": localize("Duration"),
    "level": localize("Level"),
    "lifted": localize("Hold lifted"),
    "list_ members": localize("File of members"),
    "lost": localize("Earlier key lost"),
    "mail_from": localize("Sender’s address"),
    "mail_to": localize("Recipients of alerts", context="argument"),
    "member": localize("Member offices"),
    "new_offices": localize("New offices"),
    "no_report": localize("Sender not told"),
    "not_connected": localize("Not ready to receive"),
    "note": localize("Note"),
    "offices": localize("Office"),
    "older": localize("Waiting longer than"),
    "openid": localize("Sign-in through OpenID"),
    "out output": localize("Output file"),
    "overdue": localize("Only overdue"),
    "overlap_days": localize("Days with both keys"),
    "password password_file smtp_password": localize("Password"),
    "phone": localize("Telephone"),
    "policy": localize("Policy"),
    "protocol": localize("Protocol"),
    "reason": localize("Stated cause"),
    "receives_by": localize("Delivery method"),
    "recipients": localize("Recipient"),
    "recorded_by who": localize("Ordered by"),
    "remove": localize("Removed"),
    "requested": localize("Command"),
    "requester": localize("Requester"),
    "roles": localize("Roles"),
    "rotate": localize("Replacing the earlier credentials"),
    "rule": localize("Membership rule"),
    "second_place": localize("Second safe"),
    "secret source token_file": localize("Secret"),
    "smtp_host": localize("Mail server"),
    "smtp_port": localize("Port"),
    "smtp_security": localize("Encryption"),
    "smtp_user": localize("User name"),
    "subject": localize("Subject", context="argument"),
    "subunit subunits": localize("Rules by former subunit"),
    "urgency": localize("Urgency"),
    "urgent": localize("Only urgent documents"),
    "url": localize("Address"),
    "vxp_system_id": localize("Our system ID there"),
    "way_back": localize("No administrator could use the server"),
    "words q": localize("Search by words"),
}
#: The same tables in the form that the verifier page embeds.
EARLIER_LABELS: Final = {names: (label.vi, label.en) for names, label in _EARLIER.items()}
ARGUMENT_LABELS: Final = {names: (label.vi, label.en) for names, label in _CURRENT.items()}


def find_argument_label(name: str, *, is_earlier: bool = False) -> BilingualText | None:
    """Return the label of an argument, or with ``is_earlier`` the one of version 1.2.0."""
    table = _EARLIER if is_earlier else _CURRENT
    return next((label for names, label in table.items() if name in names.split()), None)
