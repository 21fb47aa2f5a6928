"""``axis status``, ``axis stuck`` and ``axis trace`` tell what has happened to a letter."""

import json

import pytest
from msgspec import structs

from axis.delivery.transport.transitions import MAX_DOWNLOADS
from axis.envelope.values import BusinessInfo, BusinessType, ReplacementInfo
from axis.services.deliveries.mailbox import refuse_delivery
from tests.support.batch_axis import MINISTRY, OTHER, PROVINCE, change_of
from tests.support.commands import call
from tests.support.documents import document


def read(world, *words):
    """Return a command's output as one line."""
    return " ".join(call(world.axis, *words).stdout.split())


def read_rows(world, *words):
    return [json.loads(line) for line in call(world.axis, *words, "--json").stdout.splitlines()]


def read_causes(world, paper):
    (status,) = read_rows(world, "status", paper.document_id)
    return [recipient["cause"] for recipient in status["by_recipient"]]


def refuse(world, package_id):
    delivery = world.deliveries(package_id)[OTHER]
    facts = {"delivery_id": delivery.id, "system_id": delivery.system_id, "now": world.now}
    refuse_delivery(world.engine, world.axis.sealer, why="the disk is full", **facts)


def recall(world, paper):
    return world.send(change_of(paper, BusinessType.RECALL, to=[OTHER]))


def take_back(world, paper):
    return world.report("13", paper, by=MINISTRY, to=OTHER)


@pytest.mark.parametrize("withdraw", [recall, take_back])
def test_a_recall_is_unanswered_only_after_it_has_reached_the_office(world, withdraw):
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    request = withdraw(world, paper)
    assert read_causes(world, paper) == ["waits-routed"]
    world.take(world.deliveries(request)[OTHER], keep=False)
    assert read_causes(world, paper) == ["waits-fetched"]
    assert "not received yet" in read(world, "trace", paper.document_id)
    world.take(world.deliveries(request)[OTHER])
    assert read_causes(world, paper) == ["recall-unanswered"]
    assert "not received yet" not in read(world, "trace", paper.document_id)


@pytest.mark.parametrize("withdraw", [recall, take_back])
def test_a_failed_recall_is_listed_for_its_letter(world, withdraw):
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    refuse(world, request := withdraw(world, paper))
    listed = read_rows(world, "stuck", "--document", paper.document_id)
    assert [row["package_id"] for row in listed] == [str(request)]
    assert read_causes(world, paper) == ["refused-by-system"]
    again = world.send(change_of(paper, BusinessType.RECALL, to=[OTHER], number=100))
    world.take(world.deliveries(again)[OTHER])
    world.report("15", paper, by=OTHER)
    assert read_rows(world, "stuck") == []


def test_a_returned_correction_is_shown_although_the_office_keeps_the_letter(world):
    paper = document(to=(OTHER,))
    world.take(world.deliveries(world.send(paper))[OTHER])
    world.report("03", paper, by=OTHER)
    business = BusinessInfo(doc_type=BusinessType.UPDATE, document_id=paper.document_id)
    (sent,) = world.relay(world.sign(structs.replace(paper, business=business), b"%PDF-1.4 new"))
    world.take(world.deliveries(sent)[OTHER])
    assert world.answer(world.report("02", paper, by=OTHER)) == "accepted"
    assert "(02)" in read(world, "status", paper.document_id)


def test_only_the_last_replacement_is_to_be_sent_again(world):
    papers = [document(1, to=(OTHER,))]
    for number in (2, 3):
        replaced = (ReplacementInfo(document_id=papers[-1].document_id),)
        business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=replaced)
        papers.append(structs.replace(document(number, to=(OTHER,)), business=business))
    for paper in papers[:2]:
        refuse(world, sent := world.send(paper))
        assert [row["package_id"] for row in read_rows(world, "stuck")] == [str(sent)]
    world.take(world.deliveries(world.send(papers[2]))[OTHER])
    assert read_rows(world, "stuck") == []
    assert [read_causes(world, paper) for paper in papers] == [[None]] * 3


@pytest.mark.parametrize("kind", [BusinessType.NEW, BusinessType.UPDATE])
@pytest.mark.parametrize("content", [b"%PDF-1.4 first", b"%PDF-1.4 second"])
def test_a_document_that_was_sent_twice_with_different_content_says_so(world, kind, content):
    paper = document(to=(OTHER, PROVINCE))
    business = BusinessInfo(doc_type=kind, document_id=paper.document_id if kind else None)
    again = structs.replace(paper, business=business, content="Gửi lại")
    for body in (world.sign(paper, b"%PDF-1.4 first"), world.sign(again, content)):
        (sent,) = world.relay(body)
        if (delivery := world.deliveries(sent)[OTHER]).state == "routed":
            world.take(delivery)
    for command in ("status", "trace"):
        said = read(world, command, paper.document_id)
        assert ("different content" in said) == (b"second" in content)
        assert said.count("received 2 versions") == (b"second" in content)


def test_repeated_downloads_are_counted_up_to_a_limit_and_add_nothing_to_the_ledger(world):
    paper = document(to=(OTHER,))
    sent = world.send(paper)
    world.take(world.deliveries(sent)[OTHER], keep=False)
    first = world.deliveries(sent)[OTHER]
    world.take(first, keep=False)
    assert "2 times" in read(world, "status", paper.document_id)
    for _ in range(MAX_DOWNLOADS):
        world.take(first, keep=False)
    last = world.deliveries(sent)[OTHER]
    assert (last.downloads, last.last_entry) == (MAX_DOWNLOADS, first.last_entry)
