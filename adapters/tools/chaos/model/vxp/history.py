"""Let the offices write and fetch packages, and record their sent and received packages."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from adapters.tools.chaos.model.vxp.province import LINK, LOCAL_SYSTEMS, SimulatedProvince
from adapters.tools.chaos.model.vxp.readers import PackageAtOffice, read_package_name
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


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficePackage:
    """A package as its sender means it."""

    name: str
    sender: str
    to: tuple[str, ...]
    is_status: bool
    sign: str
    body: bytes


@dataclass
class OfficeHistory:
    """The offices' own records. An action that is impossible at the moment does nothing."""

    province: SimulatedProvince
    packages: dict[str, OfficePackage] = field(default_factory=dict)  #: by name
    documents: dict[str, DocumentEnvelope] = field(default_factory=dict)  #: by name
    letters: dict[str, str] = field(default_factory=dict)  #: recall or update → its letter
    local: set[str] = field(default_factory=set)  #: the packages that were submitted here
    received: dict[str, tuple[str, ...]] = field(default_factory=dict)  #: by office, in order
    seen: dict[PackageAtOffice, None] = field(default_factory=dict)  #: the same, each pair once
    #: by package and office, the number of statuses that the office has reported
    reported: dict[PackageAtOffice, int] = field(default_factory=dict)
    left: set[str] = field(default_factory=set)  #: the offices that have begun to move back
    #: the statuses that an office has sent through the national axis while it was assigned here
    bypassing: list[OfficePackage] = field(default_factory=list)
    #: the offices whose registration has moved back while they were assigned here
    unannounced: set[str] = field(default_factory=set)
    declined: set[PackageAtOffice] = field(default_factory=set)  #: refused by an office's system
    given_up: set[str] = field(default_factory=set)  #: the docIds that the operator has reported
    dissolved: set[str] = field(default_factory=set)
    forgotten: set[str] = field(default_factory=set)  #: by the national axis, for some time

    def change_assignment(self, office: str) -> None:
        """Assign an office to its local system, or back to the link."""
        province = self.province
        self.left |= {office} & province.assigned
        province.assigned = province.assigned ^ {office}
        system = LOCAL_SYSTEMS[office] if office in province.assigned else LINK
        province.perform(province.assign, office, system)

    def change_registration(self, office: str) -> None:
        """Register an office for the province's system, or back for its own."""
        nation = self.province.nation
        self.left |= {office} & nation.client_offices
        nation.client_offices = nation.client_offices ^ {office}
        self.unannounced |= {office} & self.province.assigned - nation.client_offices

    def dissolve(self, office: str) -> None:
        """Remove an office from the national list, which the link reads before and afterwards."""
        province, nation = self.province, self.province.nation
        province.perform(province.run_link, "synchronises", None, False)
        nation.offices = [row for row in nation.offices if row["code"] != office]
        nation.unlisted = set()
        self.dissolved.add(office)
        province.perform(province.run_link, "synchronises", None, False)

    def refuse_held(self) -> None:
        """Let the operator report every held package as failed."""
        self.given_up.update(self.province.perform(self.province.refuse_held))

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
        earlier = self.reported.get((about, office), 0)
        if (about, office) not in self.seen or earlier == len(codes):
            return
        code, document = codes[earlier], self.documents[about]
        status = build_status_envelope(
            StatusCode(code), document, reporter=office, text=f"[{name}]", at=self.province.now
        )
        package = OfficePackage(
            name=name,
            sender=office,
            to=status.addresses,
            is_status=True,
            sign=document.code.sign,
            body=encode_package(status),
        )
        if self._send(package):
            self.reported[about, office] = earlier + 1

    def fetch(self, office: str) -> None:
        """Empty an office's mailboxes at both axes."""
        province, nation, names = self.province, self.province.nation, list[str]()
        if office in LOCAL_SYSTEMS:
            names += province.perform(province.empty_mailbox, office, False)
        for copy in nation.copies.values() if office not in nation.client_offices else ():
            if copy.to == office and copy.status == "initial":
                copy.status = "done"
                names.append(read_package_name(copy.original))
        for name in names:
            self.received[office] = (*self.received.get(office, ()), name)
            self.seen[name, office] = None

    def decline(self, office: str) -> None:
        """Let an office's local system refuse everything in its mailbox."""
        names = self.province.perform(self.province.empty_mailbox, office, True)
        self.declined.update((name, office) for name in names)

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
            body=encode_package(document, {"1": name.encode()}),
        )
        if is_sent := self._send(package):
            self.documents[name] = document
        return is_sent

    def _send(self, package: OfficePackage) -> bool:
        """Send by an axis that serves the sender. If both do, the package's number decides."""
        province, nation = self.province, self.province.nation
        is_outside = package.sender not in nation.client_offices
        if package.sender in province.assigned and not (is_outside and package.name[-1] in "13579"):
            self.local.add(package.name)
            province.perform(province.submit, package.sender, package.body)
        elif is_outside:
            nation.post(package.body)
            if package.is_status and package.sender in province.assigned:
                self.bypassing.append(package)
        else:
            return False
        self.packages[package.name] = package
        return True
