"""Read a custom-type message according to the rule file of its type."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from datetime import UTC, date, datetime, time
from functools import cached_property
from typing import Final

from lxml import etree

from axis import VIETNAM_TIMEZONE
from axis.envelope import schema
from axis.envelope.errors import EnvelopeError
from axis.envelope.frame import read_message_frame
from axis.envelope.limits import PackageLimits
from axis.envelope.prescan import PrescanResult
from axis.envelope.quoting import quote_untrusted
from axis.envelope.skeleton import PackageSkeleton
from axis.envelope.tree import get_element_position, get_local_name
from axis.envelope.types.paths import PathMatch, PayloadPath, parse_payload_path
from axis.envelope.types.payload_schema import PayloadValidator
from axis.envelope.types.rules import RULES_FILENAME, MessageTypeRules, parse_type_rules
from axis.envelope.values import CustomMessage, DocumentId, EnvelopeOrganization, OrganId

END_OF_BUSINESS_DAY: Final = time(
    17
)  #: time of day in Vietnam at which a due date without a time ends
_MAX_KEY_LENGTH: Final = 255  #: maximum length of a value that is stored as a key
_MAX_FACT_LENGTH: Final = 500  #: maximum length of a value that is shown in lists


class MessageType:
    """One version of a message type, parsed and compiled from its files on first use."""

    def __init__(self, files: Mapping[str, bytes]) -> None:
        self.files = files

    @cached_property
    def rules(self) -> MessageTypeRules:
        """The parsed rules from the message type's ``type.toml``.

        Raises:
            AxisError: the file is invalid, which never happens for a registered type.
        """
        return parse_type_rules(self.files[RULES_FILENAME])

    @cached_property
    def gate(self) -> PayloadValidator:
        """The validator for the message type's XML schema."""
        rules = self.rules
        return PayloadValidator(self.files, rules.schema, rule=f"{rules.id} {rules.schema}")

    @cached_property
    def ways(self) -> Mapping[str, PayloadPath]:
        """The parsed field paths from ``type.toml``, keyed by setting name."""
        return {
            key: parse_payload_path(path, self.rules.namespace)
            for key, path in self.rules.paths().items()
        }

    def read(
        self,
        tree: etree._Element,
        skeleton: PackageSkeleton | None,
        scan: PrescanResult,
        limits: PackageLimits,
    ) -> CustomMessage:
        """Validate a payload against the type's schema and limits, and return the message.

        Raises:
            AxisError: the payload breaks a rule; the error has a code and a position.
        """
        rules = self.rules
        # 1. The size limits of the type, before any expensive step.
        bounds = rules.limits
        _check_limit(rules, "package_bytes", bounds.package_bytes, scan.size_bytes)
        # 2. The schema.
        payload = _require_payload_root(tree, rules)
        self.gate.validate(payload)
        # 3. The frame around the payload, which is read like that of a document.
        frame = read_message_frame(tree, skeleton)
        attached = max(len(frame.manifest), len(frame.attachments))
        _check_limit(rules, "attachments", bounds.attachments, attached)
        # 4. The fields.
        recipients = tuple(
            EnvelopeOrganization(organ_id=OrganId(_parse_key(recipient)))
            for recipient in self.ways["read.recipients"].find(payload)
        )
        if not recipients:
            raise self._build_missing_error(payload, rules.read.recipients)
        _check_limit(rules, "recipients", bounds.recipients, len(recipients))
        sender = self._read_required_text(payload, "read.sender")
        order_key, revision = self._read_revision(payload)
        written_id = self._read_optional_key(payload, "read.id")
        document_id = written_id or f"{rules.type}:{sender}:{order_key}:{revision}"
        if len(document_id) > _MAX_KEY_LENGTH:
            raise EnvelopeError(
                "schema.too-long",
                place=get_element_position(payload),
                rule=rules.id,
                expected=f"≤ {_MAX_KEY_LENGTH}",
                got=len(document_id),
            )
        return CustomMessage(
            type=rules.type,
            version=rules.version,
            sender=EnvelopeOrganization(organ_id=OrganId(sender)),
            recipients=recipients,
            document_id=DocumentId(document_id),
            content_sha256=hash_payload(payload),
            sign=self._read_optional_key(payload, "read.number") or order_key,
            title=self._read_optional_text(payload, "read.subject"),
            priority=self._read_priority(payload),
            due_at=self._read_due_time(payload),
            step=self._read_optional_key(payload, "read.step"),
            answers=self._read_reply_ids(payload),
            stories=self._read_cases(payload),
            order_key=order_key,
            revision=revision,
            facts=tuple(
                (name, text[:_MAX_FACT_LENGTH])
                for name in rules.read.facts
                if (text := self._read_optional_text(payload, f"read.facts.{name}"))
            ),
            manifest=frame.manifest,
            attachments=frame.attachments,
            signature=frame.signature,
            may_be_unsigned=rules.send.unsigned,
        )

    def _read_optional_text(self, payload: etree._Element, key: str) -> str | None:
        field_path = self.ways.get(key)
        text = None if field_path is None else field_path.first(payload)
        return None if text is None else text.text

    def _read_optional_key(self, payload: etree._Element, key: str) -> str | None:
        field_path = self.ways.get(key)
        text = None if field_path is None else field_path.first(payload)
        return None if text is None else _parse_key(text)

    def _read_required_text(self, payload: etree._Element, key: str) -> str:
        text = self._read_optional_key(payload, key)
        if text is None:
            raise self._build_missing_error(payload, self.ways[key].path)
        return text

    def _build_missing_error(self, payload: etree._Element, path: str) -> Exception:
        if next(payload.iter(f"{{*}}{path.rpartition('/')[2]}"), None) is not None:
            return EnvelopeError(
                "schema.empty-value",
                place=get_element_position(payload),
                rule=self.rules.id,
                expected=path,
                got="–",
            )
        return EnvelopeError(
            "schema.missing-element",
            place=get_element_position(payload),
            rule=self.rules.id,
            expected=path,
            got="–",
        )

    def _read_revision(self, payload: etree._Element) -> tuple[str | None, int | None]:
        if self.rules.order is None:
            return None, None
        parts = [
            self._read_required_text(payload, f"order.key[{at}]")
            for at in range(len(self.rules.order.key))
        ]
        key = "/".join(parts)[:_MAX_KEY_LENGTH]
        self._read_required_text(payload, "order.revision")
        revision = next(self.ways["order.revision"].find(payload))
        return key, _parse_number(revision, most=999_999_999)

    def _read_priority(self, payload: etree._Element) -> int:
        field_path = self.ways.get("read.urgency")
        priority = None if field_path is None else field_path.first(payload)
        return 0 if priority is None else _parse_number(priority, most=4)

    def _read_due_time(self, payload: etree._Element) -> datetime | None:
        field_path = self.ways.get("read.due")
        due = None if field_path is None else field_path.first(payload)
        if due is None:
            return None
        try:
            if "T" not in due.text:
                day = date.fromisoformat(due.text[:10])
                return datetime.combine(day, END_OF_BUSINESS_DAY, VIETNAM_TIMEZONE).astimezone(UTC)
            timestamp = datetime.fromisoformat(due.text)
            return (
                timestamp if timestamp.tzinfo else timestamp.replace(tzinfo=VIETNAM_TIMEZONE)
            ).astimezone(UTC)
        except (ValueError, OverflowError) as error:
            raise EnvelopeError(
                "schema.invalid-value",
                place=get_element_position(due.element),
                rule=self.rules.id,
                expected="yyyy-MM-dd | yyyy-MM-ddTHH:mm:ss+07:00",
                got=quote_untrusted(due.text),
            ) from error

    def _read_reply_ids(self, payload: etree._Element) -> frozenset[str]:
        field_path = self.ways.get("read.reply_to")
        return (
            frozenset()
            if field_path is None
            else frozenset(_parse_key(answer) for answer in field_path.find(payload))
        )

    def _read_cases(self, payload: etree._Element) -> frozenset[tuple[str, str]]:
        case_rules = self.rules.story
        if case_rules is None:
            return frozenset()
        case_type = case_rules.type or self.rules.type
        if case_rules.each:
            keys = self.ways["story.key[0]"].find(payload) if case_rules.key else ()
            return frozenset((case_type, _parse_key(key)) for key in keys)
        parts = [
            self._read_optional_key(payload, f"story.key[{place}]")
            for place in range(len(case_rules.key))
        ]
        if None in parts:
            return frozenset()
        key = "/".join(part for part in parts if part)
        return frozenset({(case_type, key[:_MAX_KEY_LENGTH])})


def hash_payload(payload: etree._Element) -> bytes:
    """Return the SHA-256 digest of a payload's canonical XML."""
    data: bytes = etree.tostring(payload, method="c14n", exclusive=True, with_tail=False)
    return hashlib.sha256(data).digest()


def _require_payload_root(tree: etree._Element, rules: MessageTypeRules) -> etree._Element:
    payload = schema.find_payload(tree)
    root = None if payload is None else next(payload.iterchildren("*"), None)
    if payload is None or root is None or root.tag != f"{{{rules.namespace}}}{rules.root}":
        got = (
            "–"
            if root is None
            else f"{{{etree.QName(root).namespace or ''}}}{get_local_name(root)}"
        )
        raise EnvelopeError(
            "type.wrong-payload",
            place=get_element_position(tree if root is None else root),
            type=rules.id,
            expected=f"{{{rules.namespace}}}{rules.root}",
            got=quote_untrusted(got, 200),
        )
    return root


def _check_limit(rules: MessageTypeRules, limit: str, most: int | None, got: int) -> None:
    if most is not None and got > most:
        raise EnvelopeError(
            "type.over-limit", type=rules.id, limit=limit, expected=f"≤ {most}", got=got
        )


def _parse_key(text: PathMatch) -> str:
    if len(text.text) > _MAX_KEY_LENGTH:
        raise EnvelopeError(
            "schema.too-long",
            place=get_element_position(text.element),
            expected=f"≤ {_MAX_KEY_LENGTH}",
            got=len(text.text),
        )
    return text.text


def _parse_number(text: PathMatch, *, most: int) -> int:
    if not text.text.isascii() or not text.text.isdecimal() or int(text.text[:12]) > most:
        raise EnvelopeError(
            "schema.invalid-value",
            place=get_element_position(text.element),
            expected=f"0 … {most}",
            got=quote_untrusted(text.text),
        )
    return int(text.text)
