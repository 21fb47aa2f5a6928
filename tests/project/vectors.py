"""Write the test vectors in ``examples/vectors``: ``python -m tests.project.vectors``.

The packages are those of the connector specification. A small axis with new keys relays them
around New Year, and is deleted with its keys afterwards.
"""

import base64
import hashlib
import json
import shutil
from datetime import UTC, datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory

from cryptography.hazmat.primitives.serialization import Encoding

from axis.directory.importing import plan_office_import
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.receipts import iter_document_receipts
from axis.services.ledger.signing import load_ledger_key
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.pki import KeyKind, issue_certificate
from axis.workers.notary.process import sequence_pending_entries
from tests.support.batch_axis import World
from tests.support.installation import build, open_empty_database
from tests.support.paths import CHECKOUT
from tests.support.specification import read_exchanges, sign

FOLDER = CHECKOUT / "examples/vectors"
START, NEW_YEAR = datetime(2026, 12, 30, 1, tzinfo=UTC), datetime(2027, 1, 2, 1, tzinfo=UTC)
OFFICES = "code,name,level\nP01,Cơ quan gửi thử,central\nP02,Cơ quan nhận thử,central\n"
#: Each invalid package is signed after its edit, unless the edit comes after the signature.
INVALID_PACKAGES = {
    "edited": ("signature.digest-mismatch", b"V/v", b"Re:", True),
    "reformatted": ("signature.digest-mismatch", b"  <To>", b"<To>", True),
    "comment": ("envelope.comment", b"<To>", b"<!-- P02 --><To>", True),
    "day-first": ("schema.invalid-value", b">2026/12/30<", b">30/12/2026<", False),
}


def write_vectors(folder: Path, home: Path) -> None:
    engine = open_empty_database(f"sqlite:///{home}/axis.db")
    world = World.open(build(home, engine, "amqp://unused", now=START, authority="Test vectors"))
    settings, files, keys = world.axis.settings, {}, {}
    world.now = START
    world.change(lambda known: plan_office_import(known, OFFICES.encode(), START, source="test"))
    world.connect("practice", "P01", "P02")
    for code, kind in (("P01", KeyKind.RSA2048), ("P02", KeyKind.P256)):
        key, certificate = issue_certificate(
            home / "certs", name=code, code=code, now=START, kind=kind
        )
        with transaction(engine) as connection:
            office_id = load_directory(connection).find(code, world.now).office_id
            insert_certificate(connection, certificate, at=START)
            insert_certificate_binding(connection, certificate.sha256, office_id, valid_from=START)
        keys[code] = key, certificate.x509
        files[f"{code}.pem"] = certificate.x509.public_bytes(Encoding.PEM)
    for kind in ("anchors", "intermediates", "crls"):
        files |= {
            f"trust/{kind}/{f.name}": f.read_bytes() for f in (home / "certs" / kind).iterdir()
        }
    create_notary_key(settings.path(settings.notary.key))
    world.worker = world.axis.make_worker(lambda: world.now)

    expected = {"time": START.replace(hour=12).isoformat(), "packages": {}, "receipts": {}}
    packages = [exchange for exchange in read_exchanges() if exchange.file]
    for each in packages:
        if each.file == "recall.edxml":
            files["axis.vkey"] = f"{load_ledger_key(engine, settings, START.year)}\n".encode()
            world.now = NEW_YEAR
        files[each.file] = sign(each.xml.encode(), *keys[each.form["form"]["sender"]])
        (package_id,) = world.relay(files[each.file], system="practice")
        assert world.package(package_id).accepted
        for delivery in world.deliveries(package_id).values():
            world.take(delivery)
        sequence_pending_entries(engine, settings, now=lambda: world.now + timedelta(seconds=1))
        expected["packages"][each.file] = None
    letter = packages[0].xml.encode()
    for name, (code, old, new, is_later) in INVALID_PACKAGES.items():
        signed = sign(letter if is_later else letter.replace(old, new), *keys["P01"])
        files[f"invalid/{name}.edxml"] = signed.replace(old, new) if is_later else signed
        expected["packages"][f"invalid/{name}.edxml"] = code
    files["invalid/unsigned.edxml"] = letter
    expected["packages"]["invalid/unsigned.edxml"] = "signature.missing"

    names = {f"sha256:{hashlib.sha256(data).hexdigest()}": name for name, data in files.items()}
    letter_id = None
    for receipt in iter_document_receipts(engine, settings, "101/CV-P01", "P01"):
        text = str(receipt.proof).encode()
        opened = {name: value for name, (_, value) in _read_extra(text)["open"].items()}
        if opened["package"] == (letter_id := letter_id or opened["package"]):
            files[name := f"receipts/{receipt.name}"] = text
            expected["receipts"][name] = {"valid": True, "body": names.get(opened.get("body"))}
    first = files[min(expected["receipts"])]
    for name, step, text in _list_invalid_receipts(first):
        files[f"invalid/{name}.tlog-proof"] = text
        expected["receipts"][f"invalid/{name}.tlog-proof"] = {"valid": False, "step": step}
    files["expected.json"] = json.dumps(expected, indent=2).encode() + b"\n"
    engine.dispose()

    for name in ("invalid", "receipts", "trust"):
        shutil.rmtree(folder / name, ignore_errors=True)
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)


def _read_extra(receipt):
    return json.loads(base64.b64decode(receipt.split(b"\n")[1].removeprefix(b"extra ")))


def _list_invalid_receipts(receipt):
    def edit_extra(old, new):
        line = receipt.split(b"\n")[1].removeprefix(b"extra ")
        return receipt.replace(line, base64.b64encode(base64.b64decode(line).replace(old, new)))

    size = receipt.split(b"\n\n")[1].split(b"\n")[1]
    return [
        ("other-ledger", 1, receipt.replace(b"axis.example/", b"other.example/")),
        ("edited-checkpoint", 2, receipt.replace(b"\n%b\n" % size, b"\n%d\n" % (int(size) + 1))),
        ("edited-entry", 3, edit_extra(b"SubmissionAcceptance", b"SubmissionRejection")),
        ("edited-sender", 4, edit_extra(b'"P01"', b'"P03"')),
    ]


if __name__ == "__main__":
    with TemporaryDirectory() as temporary:
        write_vectors(FOLDER, Path(temporary))
