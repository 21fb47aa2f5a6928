"""The guard sees dossiers, groups, links and roles, and legitimate work stays possible."""

from datetime import UTC, datetime, timedelta
from functools import partial

import pytest

from axis.delivery.admission.policy import PolicyAction
from axis.directory.national_list import ListedOffice
from axis.directory.values import to_micros
from axis.services.accounts.os_account import get_os_account
from axis.services.peers.office_list import apply_office_list
from axis.services.systems.policies import check_sending_policy
from tests.support import two_provinces as two
from tests.support.commands import call
from tests.support.documents import G22, H14, H41
from tests.support.system_admin import as_upload, read_directory

TODAY = {"on": two.day(0), "basis": "NQ"}


def run(country, *words):
    result = call(country.world.axis, *words)
    return getattr(result.exception, "code", result.exit_code)


def list_recipients(country, address):
    country.world.now = datetime.now(UTC) + timedelta(minutes=1)
    return sorted(country.world.deliveries(country.send(G22, address, system="vpcp")))


@pytest.mark.parametrize(
    ("words", "code", "systems"),
    [
        ("split H14.1 --into H14.1 --into H41.1", "H14.1", ["sys-b"]),
        ("merge H41.1 --into H14.1", "H41.1", ["sys-b"]),
        ("merge H14.1 --into H41.1", "H14.1", ["sys-a"]),
        ("split H14.1 --into H14.2 --into H41.1 --hold Lan", "H14.1", ["sys-b"]),
        ("split H14.1 --into H14.2 --into H41.1 --default H41.1", "H14.1", ["sys-a"]),
        ("close H41.1", "H41.1", ["sys-a"]),
    ],
)
def test_dossiers_follow_the_heir(country, words, code, systems):
    assert run(country, "office", *words.split(), "--on", two.day(1), "--basis", "NQ") == 0
    assert two.list_dossier_systems(country, datetime.now(UTC) + timedelta(2))[code] == systems


def test_a_province_does_not_administer_a_system_with_a_grant_from_outside(country):
    assert run(country, "system", "dossiers", "grant", "chua-gan", H14) == 0
    assert run(country, "system", "assign", "chua-gan", "H41.3") == 0
    preview = partial(country.sign_in("reg-a").preview, system_id="chua-gan")
    assert preview("/admin/secret/new").codes == ["signin.other-province"]
    assert preview("/admin/system/set", state="suspended").codes == ["signin.other-province"]
    assert run(country, "system", "dossiers", "revoke", "chua-gan", H14) == 0
    assert preview("/admin/secret/new").confirm().secrets


def test_a_password_for_amqp_needs_the_approval_for_secrets(country):
    country.require_approval("system secret")
    assert run(country, "system", "provision", "sys-a", "--yes") == "admin.approval-needed"


def test_a_group_rule_follows_its_office(country):
    registrar, on = country.sign_in("reg-a"), lambda days: {"on": two.day(days), "basis": "NQ"}
    registrar.carry_out("/admin/office/add", code="H41.3.1", name="Trạm", parent_code="H41.3")
    registrar.carry_out("/admin/office/recode", code="H41.3", new_code="H41.30", **on(-3))
    assert list_recipients(country, two.BORDER_GROUP) == ["H14.1", "H41.3.1"]
    registrar.carry_out("/admin/office/merge", codes="H41.30", into="H41.2", **on(-2))
    assert list_recipients(country, two.BORDER_GROUP) == ["H14.1", "H41.3.1"]
    registrar.carry_out("/admin/office/move", codes="H41.3.1", parent="H41.1", **on(-1))
    assert list_recipients(country, two.BORDER_GROUP) == ["H14.1"]


@pytest.mark.parametrize("term", ["office", "under"])
def test_a_province_does_not_escape_a_sending_rule_with_a_new_code(country, term):
    country.sign_in("reg-a").carry_out(
        "/admin/office/recode", code="H41.1", new_code="H41.10", **TODAY
    )
    rules = [f"deny any from {term}=H41.1 to any"]
    result = check_sending_policy(
        country.engine, rules, "H41.10", G22, PolicyAction.NEW, at=datetime.now(UTC)
    )
    assert not result.decision.is_allowed


def test_a_province_does_not_stop_a_national_group_by_moving_an_office_to_the_link(country):
    move = partial(country.sign_in("reg-a").preview, "/admin/peer/move", link="vdxp", back="1")
    assert move(office="H41.1").codes == ["signin.other-province"]
    assert move(office=H41).confirm().status == 200  # it is in no group
    assert "H14.1" in list_recipients(country, "XA")


def test_a_group_keeps_its_other_members_when_the_office_of_its_rule_is_revoked(country):
    registrar = country.sign_in("reg-a")
    registrar.carry_out("/admin/office/add", code="H41.60", name="Sở Y tế")
    version = str(read_directory(country.console).version)
    assert run(country, "group", "set", "y-te", "--rule", "below=H41.60", "--member", "H14.1") == 0
    registrar.carry_out("/admin/office/revoke", version=version)
    assert list_recipients(country, "y-te") == ["H14.1"]


@pytest.mark.parametrize(
    ("rule", "named"), [("group", two.BORDER_GROUP), ("system dossiers", "vpcp")]
)
def test_a_move_into_a_group_or_under_a_grant_is_shown_and_waits(country, rule, named):
    country.require_approval(rule)
    page = country.sign_in("reg-a").preview(
        "/admin/office/move", codes="H41.1", parent="H41.3", **TODAY
    )
    assert [text for text in page.find("//li/bdi/text()") if named in text and "H41.1" in text]
    assert page.confirm().status == 202
    words = "office", "move", "H41.1", "--on", two.day(0), "--basis", "NQ", "--to"
    assert run(country, *words, "H41.3") == "admin.approval-needed"
    assert run(country, *words, "H41.2") == 0


@pytest.mark.parametrize(
    "rule", ["system assign", "system set", "office", "group", "system dossiers"]
)
@pytest.mark.parametrize("link", ["vdxp", "moi"])
def test_the_address_of_a_link_needs_approval(country, rule, link):
    country.require_approval(rule)
    words = "peer", "add", link, "--protocol", "vxp", "--system-id", "a", "--secret-file", "a"
    assert run(country, *words, "--url", "https://b.invalid") == "admin.approval-needed"
    assert country.query("select url from peer") == ["https://vdxp.invalid"]
    page = country.sign_in("quoc-gia").get("/admin/approvals")
    assert "https://b.invalid" in page.text
    assert "H41.3" in page.text  # it has no system, so the link may take it over
    assert page.submit(decision="approve").status == 200
    assert run(country, *words, "--url", "https://c.invalid") == "admin.approval-needed"
    assert run(country, *words, "--url", "https://b.invalid") == 0
    assert "https://b.invalid" in country.query("select url from peer")


def test_a_weak_policy_spreads_only_with_the_approval_for_certificates(country):
    policy = "legacy-unsigned", "--until", two.day(9), "--why", "thay phần mềm"
    for system in ("sys-a", "vdxp"):
        assert run(country, "policy", "signing", system, *policy) == 0
    country.require_approval("cert")
    link = (
        "--protocol",
        "vxp",
        "--system-id",
        "a",
        "--secret-file",
        "a",
        "--url",
        "https://b.invalid",
    )
    for words in (
        ("policy", "signing", "sys-b", *policy),
        ("system", "assign", "sys-a", two.MINISTRY),
        ("peer", "add", "vdxp", *link),
    ):
        assert run(country, *words) == "admin.approval-needed"
    assert run(country, "policy", "signing", "sys-a", "strict") == 0
    assert run(country, "system", "assign", "sys-a", two.MINISTRY) == 0


def test_a_link_takes_over_only_the_offices_that_its_approver_has_seen(country):
    country.sign_in("reg-a").carry_out("/admin/office/add", code="H41.60", name="Sở Y tế")
    assert run(country, "system", "assign", "sys-a", "000.09.09.H41") == 0
    version = str(read_directory(country.console).version)
    assert run(country, "office", "revoke", version) == 0
    later = "000.09.09.H41", "H41.60"
    rows = [ListedOffice(code, "Cơ quan") for code in ("H41.3", "G40", *later)]
    clock = partial(datetime.now, UTC)

    def list_linked(*rules):
        state = apply_office_list(
            country.engine, "vdxp", rows, by="", clock=clock, two_persons=rules
        )
        linked = read_directory(country.console).list_system_offices("vdxp", clock())
        held_back = [each.codes for each in state.unapplied if each.reason == "not-approved"]
        return {office.code for office in linked} - {two.LINKED}, held_back

    assert list_linked("system assign") == ({"H41.3", "G40"}, [later])
    assert list_linked("cert") == ({"H41.3", "G40", *later}, [])


def test_a_keeper_needs_the_registrar_role_to_add_an_office_or_a_link(country):
    assert run(country, "admin", "add", get_os_account(), "--role", "administrator") == 0
    assert run(country, "admin", "add", "reg-a", "--role", "keeper") == 0
    assert run(country, "admin", "add", get_os_account(), "--role", "keeper") == 0
    values = {"office": "H41.80", "name": "Xã Mới", "url": "https://truc.invalid"}
    connect = partial(country.sign_in("reg-a").preview, "/admin/commune/connect", **values)
    assert connect().codes == ["admin.not-permitted"]
    words = "peer", "add", "moi", "--url", "https://b.invalid", "--token-file", "a"
    assert run(country, *words) == "admin.not-permitted"
    assert run(country, "admin", "add", "reg-a", "--role", "registrar") == 0
    assert connect().confirm().status == 200


@pytest.mark.parametrize("code", [two.LEAVING, two.MERGING])
def test_a_province_acts_for_an_office_until_it_leaves(country, code):
    registrar, certificate = country.sign_in("reg-a"), country.unregistered[2].certificate
    files = as_upload(certificate)
    country.sign_in("quoc-gia").carry_out("/admin/certificate/register", office=code, files=files)
    registrar.carry_out("/admin/certificate/revoke", digest=certificate.sha256.hex())
    for email in ("a@example.org", "b@example.org"):
        registrar.carry_out("/admin/office/contact", code=code, email=email)
    for days, action in enumerate(("suspend", "resume", "suspend"), 1):
        registrar.carry_out(f"/admin/office/{action}", code=code, on=two.day(days))
    directory, now = read_directory(country.console), datetime.now(UTC)
    key = directory.find(code, now).office_id
    soon, later = (directory.get_office(key, now + timedelta(days)) for days in (10, 30))
    assert soon.state == "suspended" != later.state
    contact = directory.get_record(key).contacts[-1]
    assert (contact.email, contact.end < to_micros(now + timedelta(30))) == ("b@example.org", True)
    page = registrar.preview("/admin/office/contact", code=code, phone="1", on=two.day(40))
    assert page.status >= 400
    registrar.carry_out("/admin/system/set", system_id="sys-a", state="suspended")


def test_the_accounts_that_the_nation_creates_for_a_province_approve_each_other(country):
    nation = country.sign_in("quoc-gia")
    for name, office in (("hoa", H14), ("nam", H14), ("mot", ""), ("hai", "")):
        nation.carry_out("/admin/account/add", name=name, kind="registrar", office=office)
    country.require_approval("office suspend")
    preview = nation.preview("/admin/account/add", name="ba", kind="registrar")
    assert "cannot approve each other" in preview.text
    for requester, approver, codes in (
        ("hoa", "nam", []),
        ("nam", "quoc-gia", ["admin.related-approver"]),
        ("mot", "hai", ["admin.related-approver"]),
    ):
        code = "H14.2" if codes else "H14.1"
        form = country.sign_in(requester).preview("/admin/office/suspend", code=code)
        assert form.confirm().status == 202
        page = country.sign_in(approver).get("/admin/approvals")
        assert page.submit(decision="approve").codes == codes
        if codes:
            country.sign_in("reg-b" if requester == "nam" else "quoc-gia").get(
                "/admin/approvals"
            ).submit(decision="refuse", why="thử")
