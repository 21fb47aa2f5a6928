"""Accounts are administered in the console, and a province stays within its own accounts."""

from datetime import UTC, datetime

import pyotp
import pytest

from axis.errors import AxisError
from axis.services.accounts.console_accounts import authenticate_with_password, list_accounts
from axis.services.installation.key_files import read_key_file
from tests.support.documents import H14, H41

ADD, RESET, REMOVE = "/admin/account/add", "/admin/account/reset", "/admin/account/remove"
COMMUNE = "000.09.09.H41"


def authenticate(console, name, password, totp):
    settings = console.axis.settings
    return authenticate_with_password(
        console.axis.engine,
        name,
        password,
        pyotp.TOTP(totp).now(),
        key=lambda: read_key_file(settings.path(settings.access.key)),
        now=datetime.now(UTC),
    )


def test_account_is_added_reset_and_removed(console, cheap_passwords):
    registrar = console.sign_in("hoa")
    first = registrar.carry_out(ADD, name="lan", kind="auditor").secrets
    assert authenticate(console, "lan", *first).kind == "auditor"
    second = registrar.carry_out(RESET, name="lan").secrets
    with pytest.raises(AxisError, match=r"signin\.denied"):
        authenticate(console, "lan", *first)
    assert authenticate(console, "lan", *second).name == "lan"
    registrar.carry_out(REMOVE, name="lan")
    assert [account.name for account in list_accounts(console.axis.engine)] == ["hoa"]


def test_account_can_be_limited_only_to_a_whole_province(console):
    page = console.sign_in("hoa").preview(ADD, name="lan", kind="auditor", office=COMMUNE)
    assert page.codes == ["signin.not-a-province"]


def test_province_creates_accounts_only_within_itself(console):
    registrar = console.sign_in("tu", province=H41)
    registrar.carry_out(ADD, name="lan", kind="operator", openid="1")
    registrar.carry_out(ADD, name="minh", kind="viewer", office=COMMUNE, openid="1")
    offices = {account.name: account.office_id for account in list_accounts(console.axis.engine)}
    assert offices["lan"] == offices["tu"] is not None
    for kind in ("viewer", "registrar"):
        page = registrar.preview(ADD, name="an", kind=kind, office=H14)
        assert page.codes == ["signin.other-province"]


def test_province_cannot_see_or_change_other_accounts(console):
    national = console.sign_in("quoc-gia")
    console.sign_in("cao-bang", province=H14)
    registrar = console.sign_in("tu", province=H41)
    assert registrar.get("/admin/accounts").find("//tbody//th/bdi/text()") == ["tu"]
    for path in (RESET, REMOVE):
        for name in ("quoc-gia", "cao-bang"):
            assert registrar.preview(path, name=name).codes == ["signin.account-unknown"]
    for name in ("quoc-gia", "tu", "root"):
        national.carry_out("/admin/account/roles", account=name, roles="administrator")
    assert registrar.preview(ADD, name="root", kind="operator").codes == ["signin.account-taken"]
