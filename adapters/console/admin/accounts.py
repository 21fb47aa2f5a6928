"""Administer console accounts and their roles."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
    SummaryTable,
)
from adapters.console.admin.office_fields import OFFICE_LOOKUP
from adapters.console.labels import get_label, list_choices
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText, VietnameseFirstText
from axis.directory.scope import require_province
from axis.directory.values import Office
from axis.errors import AxisError
from axis.operations.departure_steps import list_remaining_steps
from axis.services.accounts.admin_actions import list_roles, set_roles
from axis.services.accounts.console_accounts import (
    MAX_NAME_LENGTH,
    AccountCredentials,
    ConsoleAccountKind,
    add_account,
    close_account,
    list_accounts,
    reset_account,
)
from axis.services.accounts.departures import end_access
from axis.services.accounts.passwords import build_totp_uri
from axis.trust.roles import AdminRole, list_console_roles

if TYPE_CHECKING:
    from axis.store.console import AccountRecord

SECTION: Final = VietnameseFirstText(vi="Tài khoản", en="Accounts")
ROLE_LABELS: Final[dict[str, BilingualText]] = {
    AdminRole.READER: VietnameseFirstText(vi="tra cứu", en="reader"),
    AdminRole.OPERATOR: VietnameseFirstText(vi="vận hành", en="operator"),
    AdminRole.REGISTRAR: VietnameseFirstText(vi="quản lý danh mục", en="registrar"),
    AdminRole.KEEPER: VietnameseFirstText(vi="quản lý khóa", en="keeper"),
    AdminRole.ADMINISTRATOR: VietnameseFirstText(vi="quản lý tài khoản", en="administrator"),
}


def list_visible_accounts(request: ConsoleRequest) -> list[AccountRecord]:
    """Return the active accounts. A province's account sees only the accounts of its province."""
    scope = request.scope
    accounts = list_accounts(request.installation.engine)
    return [account for account in accounts if scope is None or account.office_id in scope]


def _prepare_add(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, name = request.say, request.installation.engine, given["name"]
    kind = ConsoleAccountKind(given["kind"])
    is_viewer = kind is ConsoleAccountKind.VIEWER
    office = _find_account_office(request, given["office"], is_viewer=is_viewer)

    def apply() -> ActionResult:
        code = office.code if office else None
        credentials = add_account(
            engine,
            name,
            kind,
            office=code if is_viewer else None,
            province=None if is_viewer else code,
            key=None if given["openid"] else request.installation.read_access_key(),
            policy=request.installation.settings.console,
            by=request.person.name,
            now=request.now,
        )
        message = say(f"Đã tạo tài khoản {name}.", f"The account {name} was created.")
        return _build_result(request, message, credentials)

    return ActionPlan(
        apply=apply,
        summary=say(f"Tài khoản {name} sẽ được tạo.", f"The account {name} will be created."),
        facts=[
            (say("Loại tài khoản", "Account type"), get_label(kind, request.lang)),
            (say("Phạm vi", "Scope"), office.name if office else say("toàn quốc", "national")),
        ],
        warnings=_warn_about_issuer(request),
    )


def _find_account_office(request: ConsoleRequest, code: str, *, is_viewer: bool) -> Office | None:
    """Return the office or province of a new account, which may not exceed its creator's scope."""
    directory, scope = get_current_directory(request), request.scope
    if not code and is_viewer:
        raise AxisError("console.field-required", field=request.say(_OFFICE_FIELD.label))
    if not code:
        return scope.province if scope else None
    if scope is not None:
        scope.require_offices([directory.require_office(code, request.now).office_id])
    if is_viewer:
        return directory.require_office(code, request.now)
    return require_province(directory, code, request.now)


def _prepare_reset(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, name = request.say, _require_account(request, given["name"])

    def apply() -> ActionResult:
        key = request.installation.read_access_key()
        credentials = reset_account(
            request.installation.engine,
            name,
            key=key,
            policy=request.installation.settings.console,
            by=request.person.name,
            address=request.address,
        )
        message = say(f"Đã cấp lại mật khẩu cho {name}.", f"The account {name} was reset.")
        return _build_result(request, message, credentials)

    summary = say(
        f"Mật khẩu, mã xác thực và các phiên hiện tại của {name} sẽ hết hiệu lực.",
        f"The current password, authenticator and sessions of {name} will stop working.",
    )
    return ActionPlan(apply=apply, summary=summary, warnings=_warn_about_issuer(request))


def _warn_about_issuer(request: ConsoleRequest) -> list[str]:
    text = request.say(
        "Vì bạn cấp mật khẩu, bạn và tài khoản này không phê duyệt được yêu cầu của nhau. Hai tài "
        "khoản của tỉnh phê duyệt được cho nhau khi do quản trị viên cấp quốc gia cấp.",
        "Because you issue its password, you and this account cannot approve each other’s "
        "requests. Two accounts of a province can if a national administrator issues both.",
    )
    return [text] if request.installation.settings.people.two_persons else []


def _prepare_remove(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, name = request.say, _require_account(request, given["name"])

    def apply() -> ActionResult:
        close_account(request.installation.engine, name, by=request.person.name, now=request.now)
        message = say(f"Đã xóa tài khoản {name}.", f"The account {name} was removed.")
        return _build_result(request, message)

    summary = say(
        f"{name} sẽ bị đăng xuất và không đăng nhập được nữa.",
        f"{name} will be signed out and can no longer sign in.",
    )
    return ActionPlan(apply=apply, summary=summary)


def _prepare_roles(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, name = request.say, request.installation.engine, given["account"]
    roles = [AdminRole(role) for role in given.split("roles")]
    before = list_roles(engine)

    def apply() -> ActionResult:
        set_roles(engine, name, roles, by=request.person.name, now=request.now)
        message = say(f"Đã cập nhật quyền của {name}.", f"The roles of {name} were changed.")
        return _build_result(request, message)

    first_role_warning = say(
        "Đây là lần phân quyền đầu tiên. Từ nay chỉ tài khoản đã được cấp quyền mới thay đổi được "
        "dữ liệu, trên trang quản trị cũng như bằng dòng lệnh.",
        "These are the first roles. From now on, only accounts with a role can make changes, in "
        "the console and on the command line.",
    )
    return ActionPlan(
        apply=apply,
        summary=say(f"Quyền của {name} sẽ được thay thế.", f"The roles of {name} will change."),
        facts=[
            (label, ", ".join(say(ROLE_LABELS[role]) for role in sorted(shown)) or "–")
            for label, shown in (
                (say("Quyền hiện tại", "Current roles"), list_console_roles(before, name)),
                (say("Quyền mới", "New roles"), roles),
            )
        ],
        warnings=[] if before else [first_role_warning],
    )


def _prepare_departure(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, scope, now = request.say, request.scope, request.now
    engine, settings = request.installation.engine, request.installation.settings
    name = _require_account(request, given["account"]) if scope else given["account"]
    remaining = SummaryTable(
        title=say("Các việc còn lại", "Remaining steps"),
        columns=(say("Việc cần làm", "Step"), say("Lệnh trên máy chủ", "Command on the server")),
        rows=[
            (say(step.text), step.command)
            for step in list_remaining_steps(engine, settings, name, now=now, scope=scope)
        ],
    )
    tables = [remaining] if remaining.rows else []

    def apply() -> ActionResult:
        end_access(engine, settings, name, by=request.person.name, now=now)
        message = say(f"Đã chấm dứt quyền truy cập của {name}.", f"The access of {name} has ended.")
        return replace(_build_result(request, message), tables=tables)

    summary = say(
        f"Quyền, tài khoản, phiên làm việc, yêu cầu đang chờ và phê duyệt chưa sử dụng của {name} "
        "sẽ hết hiệu lực.",
        f"The roles, account, sessions, open requests and unused approvals of {name} will end.",
    )
    return ActionPlan(apply=apply, summary=summary, tables=tables)


def _require_account(request: ConsoleRequest, name: str) -> str:
    if all(account.name != name for account in list_visible_accounts(request)):
        raise AxisError("signin.account-unknown", name=name)
    return name


def _build_result(
    request: ConsoleRequest, message: str, credentials: AccountCredentials | None = None
) -> ActionResult:
    say = request.say
    links = [(say("Danh sách tài khoản", "List of accounts"), request.link("/admin/accounts"))]
    if credentials is None:
        return ActionResult(message=message, links=links)
    issuer = request.installation.settings.console.name
    return ActionResult(
        message=message,
        secrets=[
            (say("Mật khẩu ban đầu", "Initial password"), credentials.password),
            (say("Khóa cho ứng dụng xác thực", "Key for the authenticator app"), credentials.totp),
        ],
        qr_code=build_totp_uri(credentials.totp, name=credentials.name, issuer=issuer),
        links=links,
    )


_NAME_LABEL: Final = BilingualText(vi="Tên đăng nhập", en="Username")
_NAME_FIELD: Final = FormField("name", _NAME_LABEL)
_ACCOUNT_FIELD: Final = FormField("account", _NAME_LABEL, max_length=MAX_NAME_LENGTH)
_OFFICE_FIELD: Final = FormField(
    "office",
    BilingualText(vi="Mã tỉnh hoặc cơ quan", en="Code of the province or office"),
    required=False,
    help=BilingualText(
        vi="Người tra cứu cần mã cơ quan. Với loại tài khoản khác, nhập mã tỉnh để giới hạn phạm "
        "vi; nếu để trống, tài khoản có cùng phạm vi với bạn.",
        en="A viewer needs an office. Other accounts can be limited to a province. If you leave "
        "this empty, the account gets the same scope as yours.",
    ),
    lookup=OFFICE_LOOKUP,
    max_length=64,
)

FORMS: Final = (
    AdminForm(
        path="/admin/account/add",
        command="console account add",
        has_secrets=True,
        section=SECTION,
        description=BilingualText(
            vi="Cán bộ vận hành xử lý lượt chuyển phát, cán bộ quản trị dùng các trang quản trị, "
            "kiểm toán viên chỉ được xem, còn người tra cứu chỉ xem văn bản của một cơ quan.",
            en="An operator acts on deliveries, a registrar uses the administration pages, an "
            "auditor has read-only access, and a viewer sees the documents of one office.",
        ),
        fields=(
            _NAME_FIELD,
            FormField(
                "kind",
                BilingualText(vi="Loại tài khoản", en="Account type"),
                FieldKind.CHOICE,
                choices=list_choices(reversed(ConsoleAccountKind)),
            ),
            _OFFICE_FIELD,
            FormField(
                "openid",
                BilingualText(
                    vi="Đăng nhập qua nhà cung cấp OpenID", en="Sign in through the OpenID provider"
                ),
                FieldKind.CHECKBOX,
                required=False,
            ),
        ),
        prepare=_prepare_add,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/account/reset",
        command="console account reset",
        has_secrets=True,
        section=SECTION,
        description=BilingualText(
            vi="Cấp mật khẩu và khóa xác thực mới khi người dùng quên mật khẩu hoặc mất điện "
            "thoại.",
            en="Issue a new password and authenticator key to a user who has lost either of them.",
        ),
        fields=(_NAME_FIELD,),
        prepare=_prepare_reset,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/account/remove",
        command="console account remove",
        section=SECTION,
        description=BilingualText(
            vi="Nhật ký thao tác và các quyền đã cấp cho tên đăng nhập này vẫn được giữ lại.",
            en="The record of the account's actions and the roles of its name are kept.",
        ),
        fields=(_NAME_FIELD,),
        prepare=_prepare_remove,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/account/roles",
        command="admin role",
        section=SECTION,
        description=BilingualText(
            vi="Quyền được cấp cho tài khoản trên trang quản trị có tên này. Nếu không có, quyền "
            "được cấp cho tài khoản hệ điều hành cùng tên trên máy chủ.",
            en="The roles go to the console account of this name. If there is none, they go to "
            "the server's operating system account.",
        ),
        fields=(
            _ACCOUNT_FIELD,
            FormField(
                "roles",
                BilingualText(vi="Quyền", en="Roles"),
                FieldKind.CHOICES,
                choices=list(ROLE_LABELS.items()),
            ),
        ),
        prepare=_prepare_roles,
    ),
    AdminForm(
        path="/admin/account/revoke-roles",
        command="admin remove",
        section=SECTION,
        description=BilingualText(
            vi="Dùng khi cán bộ nghỉ việc hoặc chuyển công tác. Nhật ký thao tác vẫn được giữ lại.",
            en="Use this form when a person leaves. The record of their actions is kept.",
        ),
        fields=(_ACCOUNT_FIELD,),
        prepare=_prepare_departure,
        is_scoped=True,
    ),
)
