"""Declare the actions on offices, systems, links and message types."""

from __future__ import annotations

from typing import Final

from axis.trust.actions.values import Action, AdminRole, Approval

ACTIONS: Final = {
    "office import": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Import a list of offices",
        sentence="imported offices from {source}",
        variants={"code": "added the office {office}"},
    ),
    "office merge": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Merge offices",
        sentence="merged {office} into {into}",
    ),
    "office split": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Divide an office",
        sentence="divided {office}",
    ),
    "office rename": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Rename an office",
        sentence="renamed {office} to {name}",
    ),
    "office recode": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Change an office's code",
        sentence="changed the code of {office} to {new_code}",
    ),
    "office move": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Move offices",
        sentence="moved {office}",
    ),
    "office close": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Close offices",
        sentence="closed {office}",
    ),
    "office apply": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Import a reorganisation plan",
        sentence="applied the reorganisation plan {plan}",
    ),
    "office revoke": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Revoke a directory change",
        sentence="revoked the directory change {version}",
    ),
    "office rule": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Set the rules for a divided office",
        sentence="set the routing rules of {office}",
    ),
    "office suspend": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Suspend an office",
        sentence="suspended {office}",
    ),
    "office resume": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Resume an office",
        sentence="resumed {office}",
    ),
    "office contact": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Set contact details",
        sentence="set the contact details of {office}",
    ),
    "group set": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Create or change a group",
        sentence="set the group {group_id}",
    ),
    "system add": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Add a system",
        sentence="added the system {system}",
    ),
    "system assign": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Assign offices to a system",
        sentence="assigned {office} to the system {system}",
    ),
    "system set": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Change or suspend a system",
        sentence="changed the system {system}",
    ),
    "system dossiers grant": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Let a system synchronize dossiers",
        sentence="let {system} synchronize dossiers",
    ),
    "system dossiers revoke": Action(
        role=AdminRole.REGISTRAR,
        approval=Approval.WITH_VALID_RULE,
        is_reviewed=True,
        title="End a grant to synchronize dossiers",
        sentence="ended dossier grants of {system}",
    ),
    "peer add": Action(
        role=AdminRole.KEEPER,
        is_reviewed=True,
        address_error="peer.url",
        title="Connect to the national axis",
        sentence="set up the link {system}",
    ),
    "peer sync": Action(
        role=AdminRole.REGISTRAR,
        title="Synchronise the offices",
        sentence="synchronised the directory with {system}",
    ),
    "peer move": Action(
        role=AdminRole.REGISTRAR,
        is_reviewed=True,
        title="Move offices between the axes",
        sentence="moved offices from the link {link}",
        variants={"back": "moved offices back to the link {link}"},
    ),
    "peer check": Action(
        role=AdminRole.OPERATOR,
        includes=("send",),
        title="Check the national axis",
        sentence="checked the link {system}",
    ),
    "peer refuse": Action(
        role=AdminRole.OPERATOR,
        title="Refuse a held package",
        sentence="refused the held package {doc_id}",
    ),
    "peer retry": Action(
        role=AdminRole.OPERATOR,
        title="Retry held packages",
        sentence="retried held packages of {system}",
    ),
    "type add": Action(
        role=AdminRole.REGISTRAR,
        title="Add a message type",
        sentence="added a message type from {folder}",
    ),
    "type activate": Action(
        role=AdminRole.REGISTRAR,
        title="Activate a message type",
        sentence="activated the message type {type_id}",
    ),
    "type retire": Action(
        role=AdminRole.REGISTRAR,
        title="Retire a message type",
        sentence="retired the message type {type_id}",
    ),
    "type accept": Action(
        role=AdminRole.REGISTRAR,
        title="Subscribe to a message type",
        sentence="added a subscription to {type_id}",
    ),
    "type decline": Action(
        role=AdminRole.REGISTRAR,
        title="Unsubscribe from a message type",
        sentence="ended a subscription to {type_id}",
    ),
    "peer held": Action(read_role=AdminRole.READER, records_answer=True),
    "type unsynced": Action(read_role=AdminRole.READER, records_answer=True),
    "type league": Action(read_role=AdminRole.READER),
}
