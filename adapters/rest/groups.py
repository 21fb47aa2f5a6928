"""The REST operation that lists the address groups."""

from __future__ import annotations

from typing import Final

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation
from adapters.rest.schemas import ApiSchema
from axis.delivery.admission.policy import list_addressable_groups, parse_policy
from axis.directory.values import GroupEntry
from axis.trust.access.values import AccessScope


class GroupList(ApiSchema, frozen=True):
    """The address groups that the caller may address, ordered by code."""

    items: list[GroupEntry]  #: The groups.


async def list_groups(call: RestRequest) -> ApiResponse:
    """Return the address groups to which an office of the calling system may send a document."""
    installation = call.installation

    def read() -> GroupList:
        groups = list_addressable_groups(
            parse_policy(installation.settings.policy.rules),
            installation.offices.expand_groups(call.now),
            call.caller.system_id,
            directory=installation.offices.current().directory,
            at=call.now,
        )
        return GroupList(
            items=[
                GroupEntry(code=group.group_id, name=group.name, member_count=len(group.members))
                for group in groups
            ]
        )

    return make_json_response(await installation.in_thread(read))


OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/groups",
        name="listGroups",
        group="Directory",
        summary="List the address groups that the system may address",
        handler=list_groups,
        scope=AccessScope.DIRECTORY,
        answers={200: ApiContent(meaning="The groups, ordered by code", shape=GroupList)},
    ),
)
