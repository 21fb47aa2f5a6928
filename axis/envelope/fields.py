"""The mapping between XML elements and fields, shared by the reader and the writer.

The writer follows the order of the table, except where an SDK uses its own order.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

FieldNames = Mapping[str, str]  #: local name of the element → name of the field

ORGANIZATION_FIELDS: Final[FieldNames] = {
    "OrganId": "organ_id",
    "OrganizationInCharge": "organization_in_charge",
    "OrganName": "organ_name",
    "OrganAdd": "organ_add",
    "Email": "email",
    "Telephone": "telephone",
    "Fax": "fax",
    "Website": "website",
}
CODE_FIELDS: Final[FieldNames] = {"CodeNumber": "number", "CodeNotation": "notation"}
PROMULGATION_INFO_FIELDS: Final[FieldNames] = {
    "Place": "place",
    "PromulgationDate": "promulgation_date",
}
DOCUMENT_TYPE_FIELDS: Final[FieldNames] = {
    "Type": "type",
    "TypeDetail": "type_detail",
    "TypeName": "type_name",
}
SIGNER_INFO_FIELDS: Final[FieldNames] = {
    "Competence": "competence",
    "Position": "position",
    "FullName": "full_name",
}
OTHER_INFO_FIELDS: Final[FieldNames] = {
    "Priority": "priority",
    "SphereOfPromulgation": "sphere_of_promulgation",
    "TyperNotation": "typer_notation",
    "PromulgationAmount": "promulgation_amount",
    "PageAmount": "page_amount",
    "Direction": "direction",
    "ReplyFors": "reply_fors",
    "ReferenceCodes": "reference_codes",
}
RESPONSE_FOR_FIELDS: Final[FieldNames] = {
    "OrganId": "organ_id",
    "Code": "code",
    "PromulgationDate": "promulgation_date",
    "DocumentId": "document_id",
}
STAFF_INFO_FIELDS: Final[FieldNames] = {
    "Department": "department",
    "DepartmentId": "department_id",
    "Staff": "staff",
    "StaffId": "staff_id",
    "Mobile": "mobile",
    "Email": "email",
}
TRACE_HEADER_FIELDS: Final[FieldNames] = {"OrganId": "organ_id", "Timestamp": "timestamp"}
BUSINESS_FIELDS: Final[FieldNames] = {
    "BussinessDocType": "doc_type",
    "BussinessDocReason": "reason",
    "DocumentId": "document_id",
    "Paper": "paper",
}
DOCUMENT_INFO_FIELDS: Final[FieldNames] = {
    "DocumentInfo": "document_info",
    "DocumentReceiver": "document_receiver",
}
RECEIVER_FIELDS: Final[FieldNames] = {"OrganId": "organ_id", "ReceiverType": "receiver_type"}
REFERENCE_FIELDS: Final[FieldNames] = {
    "ContentId": "content_id",
    "ContentType": "content_type",
    "Description": "description",
    "AttachmentName": "attachment_name",
}
ATTACHMENT_FIELDS: Final[FieldNames] = {
    "ContentId": "content_id",
    "AttachmentName": "attachment_name",
    "Description": "description",
    "ContentType": "content_type",
}
