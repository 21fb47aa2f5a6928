"""A collector: asks offices for a report, assigns a task, and writes what comes back as CSV."""

from __future__ import annotations

import argparse
import csv
import sys

from lxml import etree
from office import Office, element, opened

from axis.bilingual import BilingualText
from axis.envelope.values import CustomMessage

REPORT = "urn:axis:type:report:1"
TASK = "urn:axis:type:task:1"


def ask(office: Office, arguments: argparse.Namespace) -> str:
    """Request the report of a period from offices; return the answer of the axis."""
    return office.send(
        "".join(
            (
                f'<Report xmlns="{REPORT}">',
                element("Sender", office.code),
                *(element("Recipient", code) for code in arguments.to),
                element("Step", "request"),
                element("Template", arguments.template),
                element("Period", arguments.period),
                element("Revision", 1),
                element("Title", arguments.title),
                element("DueAt", f"{arguments.due}T17:00:00+07:00"),
                "</Report>",
            )
        ),
        "report/1",
    )


def assign(office: Office, arguments: argparse.Namespace) -> str:
    """Assign a task to offices; return the answer of the axis."""
    return office.send(
        "".join(
            (
                f'<Task xmlns="{TASK}">',
                element("Sender", office.code),
                *(element("Recipient", code) for code in arguments.to),
                element("Code", arguments.code),
                element("Revision", 1),
                element("Step", "assign"),
                element("Title", arguments.title),
                element("DueAt", arguments.due),
                "</Task>",
            )
        ),
        "task/1",
    )


def collect(office: Office) -> None:
    """Receive all waiting messages and write each table of a report to a CSV file."""
    for _, received in office.take():
        message = received.envelope
        print(f"{message.type} {message.sign or ''} from {message.sender.organ_id}")
        if isinstance(message, CustomMessage) and message.type == "report":
            root = etree.fromstring(received.body)
            for table in root.iter(f"{{{REPORT}}}Table"):
                write(office, message, table)


def write(office: Office, message: CustomMessage, table: etree._Element) -> None:
    """Write a table as CSV; a corrected report overwrites the earlier one."""
    facts = dict(message.facts)
    name = f"{facts['template']}_{facts['period']}_{message.sender.organ_id}_{table.get('name')}"
    with (office.folder / f"{name}.csv").open("w", newline="", encoding="utf-8") as file:
        rows = csv.writer(file)
        rows.writerow(column.text for column in table.iter(f"{{{REPORT}}}Column"))
        for row in table.iter(f"{{{REPORT}}}Row"):
            rows.writerow(cell.text or "" for cell in row)


def arguments_of(words: list[str]) -> argparse.Namespace:
    """Parse the command line."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("settings")
    verbs = parser.add_subparsers(dest="verb", required=True)
    for verb, title in (
        BilingualText(en="ask", vi="Báo cáo kết quả giải quyết hồ sơ"),
        BilingualText(en="assign", vi="Nhiệm vụ giao"),
    ):
        subparser = verbs.add_parser(verb)
        subparser.add_argument("--to", action="append", required=True)
        subparser.add_argument("--due", required=True, metavar="YYYY-MM-DD")
        subparser.add_argument("--title", default=title)
        if verb == "ask":
            subparser.add_argument("--template", default="TTHC-01")
            subparser.add_argument("--period", required=True)
        else:
            subparser.add_argument("--code", required=True)
    verbs.add_parser("collect")
    return parser.parse_args(words)


if __name__ == "__main__":
    given = arguments_of(sys.argv[1:])
    with opened(given.settings) as ours:
        if given.verb == "collect":
            collect(ours)
        else:
            answer = {"ask": ask, "assign": assign}[given.verb](ours, given)
            print(f"{given.verb}: {answer}")
            sys.exit(0 if answer == "accepted" else 1)
