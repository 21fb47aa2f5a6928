"""Let the offices write and fetch packages, and record their sent and received packages."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from dataclasses import dataclass, field

from adapters.tools.chaos.model.vxp.national import OfficePackage
from adapters.tools.chaos.model.vxp.province import LOCAL_SYSTEMS, SimulatedProvince
from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    OrganId,
    ReceiverChange,
    ReceiverType,
    StatusCode,
)
from axis.envelope.writer import encode_package


@dataclass(slots=True)
class OfficeHistory:
    """The offices' own records. An action that is impossible at the moment does nothing."""

    province: SimulatedProvince
    documents: dict[str, DocumentEnvelope] = field(default_factory=dict)  #: by name
    letters: dict[str, str] = field(default_factory=dict)  #: recall or update → its letter
    local: set[str] = field(default_factory=set)  #: the packages that were submitted here
    received: Counter[tuple[str, str]] = field(default_factory=Counter)  #: by package and office
    #: by package and office, the statuses that the office has reported
    reported: dict[tuple[str, str], list[str]] = field(default_factory=lambda: defaultdict(list))
    left: set[str] = field(default_factory=set)  #: the offices that have begun to move back
    #: the statuses that an office has sent through the national axis while it was assigned here
    bypassing: list[OfficePackage] = field(default_factory=list)
    #: the offices whose registration has moved back while they were assigned here
    unannounced: set[str] = field(default_factory=set)
    #: the downloads for these offices that were unconfirmed at that time
    vanished: set[tuple[str, str]] = field(default_factory=set)

    def change_assignment(self, office: str) -> None:
        """Assign an office to its local system, or back to the link."""
        self.left |= {office} & self.province.assigned
        self.province.assign(office)

    def change_registration(self, office: str) -> None:
        """Register an office for the province's system, or back for its own."""
        nation = self.province.nation
        self.left |= {office} & nation.registered
        nation.registered ^= {office}
        if office in self.province.assigned - nation.registered:
            self.unannounced.add(office)
            downloaded = {copy.doc_id for copy in nation.copies if copy.is_downloaded}
            self.vanished |= {
                (copy.package.name, office)
                for copy in nation.copies
                if copy.to == office and copy.doc_id in downloaded and copy.status == "initial"
            }

    def write_letter(self, name: str, sender: str, to: Sequence[str]) -> None:
        """Send a new document."""
        self._send_document(name, sender, to, BusinessInfo())

    def recall(self, name: str, letter: str, to: Sequence[str]) -> None:
        """Recall a letter from some of its recipients."""
        self._send_change(name, letter, to, BusinessType.RECALL)

    def update(self, name: str, letter: str, added: Sequence[str]) -> None:
        """Send a new version of a letter to its recipients, and to the offices that it adds."""
        if letter in self.documents:
            to = [*self.documents[letter].addresses, *added]
            self._send_change(name, letter, to, BusinessType.UPDATE, added)

    def report(self, name: str, office: str, about: str) -> None:
        """Send an office's next status about a letter, or its answer to a change."""
        codes = ["15" if about.startswith("recall") else "16"]
        codes = codes if about in self.letters else ["03", "06"]
        earlier = self.reported[about, office]
        if not self.received[about, office] or earlier == codes:
            return
        code, document = codes[len(earlier)], self.documents[about]
        status = build_status_envelope(
            StatusCode(code), document, reporter=office, text=f"[{name}]", at=self.province.now
        )
        package = OfficePackage(
            name=name,
            sender=office,
            to=status.addresses,
            is_status=True,
            sign=document.code.sign,
            subject="",
            body=encode_package(status),
        )
        if self._send(package):
            earlier.append(code)

    def fetch(self, office: str) -> None:
        """Empty an office's mailboxes at both axes."""
        nation = self.province.nation
        names = self.province.empty_mailbox(office) if office in LOCAL_SYSTEMS else []
        for copy in nation.copies if office not in nation.registered else ():
            if copy.to == office and copy.status == "initial":
                copy.status = "done"
                names.append(copy.package.name)
        self.received.update((name, office) for name in names)

    def _send_change(
        self,
        name: str,
        letter: str,
        to: Sequence[str],
        kind: BusinessType,
        added: Sequence[str] = (),
    ) -> None:
        if (document := self.documents.get(letter)) is None:
            return
        receivers = tuple(
            ReceiverChange(organ_id=OrganId(code), receiver_type=ReceiverType.ADDED)
            for code in added
        )
        business = BusinessInfo(
            doc_type=kind, document_id=document.document_id, receivers=receivers
        )
        if self._send_document(name, document.sender.organ_id, to, business):
            self.letters[name] = letter

    def _send_document(
        self, name: str, sender: str, to: Sequence[str], business: BusinessInfo
    ) -> bool:
        number, subject = name.split()[1], f"[{name}]"
        document = build_document_envelope(number, sender, to, subject=subject, business=business)
        package = OfficePackage(
            name=name,
            sender=sender,
            to=tuple(to),
            is_status=False,
            sign=document.code.sign,
            subject=subject,
            body=encode_package(document, {"1": name.encode()}),
        )
        if is_sent := self._send(package):
            self.documents[name] = document
        return is_sent

    def _send(self, package: OfficePackage) -> bool:
        """Send by an axis that serves the sender. If both do, the package's number decides."""
        province, nation = self.province, self.province.nation
        is_outside = package.sender not in nation.registered
        if package.sender in province.assigned and not (is_outside and package.name[-1] in "13579"):
            self.local.add(package.name)
            province.submit(package.sender, package.body)
        elif is_outside:
            nation.post(package, package.to)
            if package.is_status and package.sender in province.assigned:
                self.bypassing.append(package)
        else:
            return False
        nation.packages[package.name] = package
        return True
