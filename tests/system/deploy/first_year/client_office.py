"""An office's program, which has only the released Python client and the manual's ``repair``.

It runs in a folder with its credentials, sends each form in ``outbox``, and fills ``inbox``.
"""

import json
import sys
import time
import traceback
from pathlib import Path

from repair import repair

from adapters.client import Client, ProblemError, Signer, Trust
from axis.errors import AxisError

url, authority, ca = sys.argv[1:]
archive, unsent = [], []


def submit_all(client):
    while unsent:
        name, signed = unsent[0]
        try:
            sent = client.submit(signed)
            if sent.state != "accepted":
                return
            archive.append((name, sent.package_id, signed, []))
        except ProblemError as error:
            if error.problem.fault != "input":
                raise
            Path("rejected", name).write_text(error.code)
        unsent.pop(0)


def send(client):
    for form in sorted(Path("outbox").glob("*.json")):
        signed = client.compose(json.loads(form.read_text()), [form.with_suffix(".txt")])
        unsent.append((form.stem, signed))
        form.unlink()
    submit_all(client)


def receive(client):
    for delivery in client.mailbox(wait_s=1, forever=False):
        received, folder = client.fetch(delivery), Path("inbox", str(delivery.delivery_id))
        if delivery.kind == "document" and not folder.exists():
            folder.mkdir()
            Path("part").write_bytes(received.body)
            Path("part").rename(folder / "package.edxml")
            unsent.append((f"status-{folder.name}", client.compose_report(received, "01")))
        client.confirm(delivery)


def check_receipts(client):
    repair(client, archive)
    for _, package_id, _, _ in archive[-1:]:
        client.receipts(client.verdict(package_id))


while True:
    signer = Path("signer").resolve()  # a renewal replaces this link
    with Client(
        url,
        ca=ca,
        token=Path("token").read_text(),
        trust=Trust(anchors=authority),
        log_key=Path("axis.vkey").read_text(),
        memory=Path("memory"),
        signer=Signer.load(signer / "office.pem", signer / "office.key"),
        patience_s=2,
    ) as connected:
        for step in (check_receipts, *(send, receive) * 5):
            try:
                step(connected)
            except AxisError as problem:
                print(
                    time.ctime(),
                    step.__name__,
                    traceback.format_exception_only(problem)[0],
                    flush=True,
                )
                time.sleep(1)
