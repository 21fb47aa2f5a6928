"""Scenarios with unusual document contents and attachments."""

from __future__ import annotations

from typing import Final

from adapters.tools.ready.practice import VendorApi
from adapters.tools.ready.requirements import (
    MUST_CONFIRM,
    MUST_FETCH,
    MUST_FETCH_ATTACHMENTS,
    MUST_REPLY,
    MUST_REPORT_STATUS,
)
from adapters.tools.ready.scenario import VendorScenario
from adapters.tools.ready.steps import (
    require,
    send_detached_attachment,
    send_document,
    send_many_attachments,
    send_task,
)
from adapters.tools.ready.variants import (
    refer_to_previous_document,
    remove_document_number,
    set_due_date,
    set_express_priority,
)
from axis.bilingual import localize

#: All non-ASCII letters of Vietnamese. A file name may have 200 bytes.
_UPPERCASE_LETTERS: Final = "ÀÁẢÃẠĂẰẮẲẴẶÂẦẤẨẪẬĐÈÉẺẼẸÊỀẾỂỄỆÌÍỈĨỊÒÓỎÕỌÔỒỐỔỖỘƠỜỚỞỠỢÙÚỦŨỤƯỪỨỬỮỰỲÝỶỸỴ"
_LOWERCASE_LETTERS: Final = "àáảãạăằắẳẵặâầấẩẫậđèéẻẽẹêềếểễệìíỉĩịòóỏõọôồốổỗộơờớởỡợùúủũụưừứửữựỳýỷỹỵ"
_LARGE_CONTENT: Final = b"0123456789abcdef" * (1 << 20)  # 16 MiB

_REQUIRE_STATUS: Final = require(MUST_FETCH, MUST_CONFIRM, MUST_REPORT_STATUS)

CONTENT_SCENARIOS: Final = (
    VendorScenario(
        name="new",
        title=localize("a new document arrives"),
        steps=(send_document(), _REQUIRE_STATUS),
        hint=localize("a fetched document remains pending until your system confirms it"),
    ),
    VendorScenario(
        name="letters",
        title=localize("the subject and a file name contain every accented Vietnamese letter"),
        steps=(
            send_document(
                subject=f"V/v {_UPPERCASE_LETTERS} {_LOWERCASE_LETTERS}",
                file=f"{_LOWERCASE_LETTERS}.txt",
            ),
            _REQUIRE_STATUS,
        ),
        hint=localize(
            "all text is encoded in UTF-8; a file name can be up to 200 bytes long, and an "
            "accented letter takes several bytes"
        ),
    ),
    VendorScenario(
        name="line-breaks",
        title=localize("the subject contains line breaks"),
        steps=(
            send_document(subject="V/v họp giao ban\nquý IV\r\nvà tổng kết năm"),
            _REQUIRE_STATUS,
        ),
        hint=localize(
            "check that your lists, logs and HTTP headers do not cut off the subject at the first "
            "line break"
        ),
    ),
    VendorScenario(
        name="markup",
        title=localize("the subject contains HTML and XML special characters"),
        steps=(
            send_document(subject="V/v <b>\"A&B\"</b> & giá trị < 5% <!-- mẫu --> '2026'"),
            _REQUIRE_STATUS,
        ),
        hint=localize("read the XML with a parser, and escape text before you display it"),
    ),
    VendorScenario(
        name="no-number",
        title=localize("an invitation has no document number"),
        steps=(send_document(variant=remove_document_number), _REQUIRE_STATUS),
        hint=localize(
            'CodeNumber is "N/A" here, so do not use it as a key; a status identifies its '
            "document by DocumentId"
        ),
    ),
    VendorScenario(
        name="empty-file",
        title=localize("an attachment is empty (0 bytes)"),
        steps=(send_document(content=b""), _REQUIRE_STATUS),
        hint=localize("treat an empty attachment as a valid file, not as a failed download"),
    ),
    VendorScenario(
        name="many-files",
        title=localize("a document has 40 attachments"),
        steps=(send_many_attachments(40), _REQUIRE_STATUS),
        hint=localize("match attachment contents to file names by ContentId, not by position"),
    ),
    VendorScenario(
        name="large-file",
        title=localize("a document has a 16 MiB attachment"),
        steps=(send_document(content=_LARGE_CONTENT), _REQUIRE_STATUS),
        hint=localize("raise the size limits of your web server, database and XML parser"),
    ),
    VendorScenario(
        name="separate-file",
        title=localize("a document has a large detached attachment"),
        steps=(
            send_detached_attachment(),
            require(MUST_FETCH, MUST_FETCH_ATTACHMENTS, MUST_CONFIRM, MUST_REPORT_STATUS),
        ),
        hint=localize("stream the attachment to disk, because it may not fit in memory"),
    ),
    VendorScenario(
        name="express",
        title=localize('a very urgent ("hỏa tốc") document arrives'),
        steps=(send_document(variant=set_express_priority), _REQUIRE_STATUS),
        hint=localize(
            "poll the mailbox frequently; with AMQP, urgent documents arrive in a separate queue"
        ),
    ),
    VendorScenario(
        name="reference",
        title=localize("a document refers to an earlier document"),
        steps=(send_document(), send_document(variant=refer_to_previous_document), _REQUIRE_STATUS),
        hint=localize("only BussinessDocType marks a document as an update; ResponseFor does not"),
    ),
    VendorScenario(
        name="reply-due",
        title=localize("a document requires a reply within five days"),
        steps=(send_document(variant=set_due_date), require(MUST_FETCH, MUST_CONFIRM, MUST_REPLY)),
        hint=localize(
            "show DueDate to the clerk; the axis recognises a reply only by its ResponseFor element"
        ),
    ),
    VendorScenario(
        name="unknown-type",
        title=localize("a message has a type that your system does not support"),
        steps=(send_task(), require(MUST_FETCH, MUST_CONFIRM)),
        hint=localize(
            "store the file and notify an administrator; an unsupported message must not block "
            "later deliveries"
        ),
        apis=frozenset(VendorApi) - {VendorApi.VXP},
    ),
)
