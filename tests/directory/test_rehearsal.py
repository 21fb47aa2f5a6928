"""The preview of a plan lists lost codes, changed systems and redirected documents."""

from __future__ import annotations

from datetime import timedelta

from axis.directory.change import DirectoryChange
from axis.directory.dry_run import OfficeCertificateRef, UndeliveredDocument, preview_reorganisation
from axis.directory.succession import plan_reorganisation_file
from axis.directory.values import MAX_TIMESTAMP, MIN_TIMESTAMP, ActingFact, SystemFact

PLAN = """\
kind,from,to,effective,legal_basis,system
merge,H62,H44,2025-07-01,NQ 202/2025/QH15,
merge,H44.1 H62.1,H44.9=Phường Việt Trì,2025-07-01,NQ 1676,phutho
close,G22,,2025-07-01,NQ 1,
"""


def test_a_rehearsal_answers_what_an_administrator_fears(country, before, reform, after):
    key = {code: country.find(code, before).office_id for code in ("G22", "H44", "H62", "H62.1")}
    systems = {"G22": "vpcp", "H44": "phutho", "H62": "vinhphuc", "H62.1": "vinhphuc"}
    facts = [SystemFact(s, s, "poll", "active", True) for s in ("vpcp", "phutho", "vinhphuc")]
    facts += [ActingFact(key[code], s, MIN_TIMESTAMP, MAX_TIMESTAMP) for code, s in systems.items()]
    directory = country.advance(DirectoryChange(added=tuple(facts)), 2)
    plan = plan_reorganisation_file(directory, PLAN.encode(), source="plan.csv")

    rehearsal = preview_reorganisation(
        directory,
        plan.draft,
        on=after,
        grace=timedelta(days=90),
        undelivered=[
            UndeliveredDocument(delivery_id="1", address="H62", office_id=key["H62"]),
            UndeliveredDocument(delivery_id="2", address="H44", office_id=key["H44"]),
            UndeliveredDocument(delivery_id="3", address="G22", office_id=key["G22"]),
            UndeliveredDocument(delivery_id="4", address="H99", office_id="gone"),
        ],
        certificates=[
            OfficeCertificateRef(certificate="aa", office_id=key["H62"]),
            OfficeCertificateRef(certificate="bb", office_id=key["H44"]),
        ],
    )

    lost = {item.code: item.served_by for item in rehearsal.lost_codes}
    assert lost["H62"] == lost["000.00.00.H62"] == lost["26"] == "H44"
    assert lost["H62.1"] == lost["H44.1"] == "H44.9"
    assert lost["G22"] is None
    assert {(r.code, r.before, r.after) for r in rehearsal.rehomed} == {
        ("H62", "vinhphuc", None),
        ("H62.1", "vinhphuc", None),
        ("H44.9", None, "phutho"),
        ("G22", "vpcp", None),
    }
    assert rehearsal.idle_systems == ("vinhphuc", "vpcp")
    assert [(r.delivery_id, r.outcome, r.to) for r in rehearsal.redirections] == [
        ("1", "redirected", "H44"),
        ("3", "held", None),
        ("4", "unknown", None),
    ]
    (expiring,) = rehearsal.expiring
    assert (expiring.certificate, expiring.code, expiring.until) == (
        "aa",
        "H62",
        reform + timedelta(days=90),
    )


def test_a_rehearsal_leaves_the_directory_as_it_was(country, after):
    plan_reorganisation_file(country, PLAN.replace("phutho", "").encode(), source="plan.csv")
    assert country.resolve("H62", after).code == "H62"
