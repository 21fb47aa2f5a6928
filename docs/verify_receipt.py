#!/usr/bin/env python3
"""Verifies a receipt of the axis without the axis: standard library and ``cryptography`` only.

    python3 verify_receipt.py VERIFIER-KEY FILE.tlog-proof... [PACKAGE]

VERIFIER-KEY is the output of ``axis ledger key`` (name+id+base64), or a file that holds it.
The last argument is PACKAGE if it follows a receipt and its name does not end in .tlog-proof.
Exit code 0: every entry is in the log that this key signed, its opened values are genuine, and at
least one states the digest of PACKAGE, if given. Otherwise, it prints the reason and exits with 1.
Files may be saved as Windows saves them: with CRLF, a byte order mark, or in UTF-16.

The formats: c2sp.org/tlog-proof, c2sp.org/tlog-checkpoint, c2sp.org/signed-note, RFC 6962.
This file shares no code with the axis, on purpose.
"""

import base64
import hashlib
import json
import os
import re
import sys
from contextlib import suppress
from datetime import datetime
from pathlib import Path

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey


class InvalidError(Exception):
    """The receipt proves nothing."""


def restore_text(content: bytes) -> str:
    """Return the text of a file as it was before an editor or PowerShell saved it."""
    if content.startswith(b"\xff\xfe") or content[1:2] == b"\0":
        text = content.decode("utf-16-le", "replace")
    elif content.startswith((b"\xfe\xff", b"\0")):
        text = content.decode("utf-16-be", "replace")
    else:  # 0x97 is the em dash in the code pages of Windows
        text = content.replace(b"\n\x97 ", "\n\u2014 ".encode()).decode("utf-8", "replace")
    text = text.removeprefix("\ufeff")
    for code_page in ("cp437", "cp850", "cp1252", "cp1258"):  # PowerShell misreads UTF-8 as these
        if "\u2014".encode().decode(code_page) in text:
            with suppress(UnicodeError):
                text = text.encode(code_page).decode("utf-8")
    return "\n".join(line.rstrip("\r") for line in text.split("\n")).rstrip("\n") + "\n"


def demand(condition: object, reason: str) -> None:
    """Stop here unless the condition holds."""
    if not condition:
        raise InvalidError(reason)


def sha256(data: bytes) -> bytes:
    """Return the SHA-256 digest."""
    return hashlib.sha256(data).digest()


def unbase64(text: str) -> bytes:
    """Decode the one form of base64."""
    try:
        data = base64.b64decode(text, validate=True)
    except ValueError as error:
        raise InvalidError("not base64: " + text[:20]) from error
    demand(base64.b64encode(data).decode() == text, "not the one form of base64")
    return data


def has_signed(key: bytes, signature: bytes, text: str) -> bool:
    """Return whether an Ed25519 key has signed a text."""
    try:
        Ed25519PublicKey.from_public_bytes(key).verify(signature, text.encode())
    except InvalidSignature:
        return False
    return True


def list_keys(key: bytes, lines: list[str], at: tuple[int, int], time: float) -> list[bytes]:
    """Return the keys that may sign at a year, size and time, according to the handovers."""
    handovers = []
    for line in lines:
        if line.startswith("\u2014 axis-handover "):
            blob = unbase64(line.split(" ")[2])
            old, new, text = blob[:32], blob[32:64], f"axis-handover/v1\n{blob[:114].hex()}\n"
            last = int.from_bytes(blob[64:66], "big"), int.from_bytes(blob[66:74], "big")
            if time >= int.from_bytes(blob[106:114], "big") + 1:
                last = 0, 0
            if has_signed(new, blob[114:178], text):
                handovers.append((old, new, last, has_signed(old, blob[178:], text)))
    for old, new, _, is_planned in handovers:
        key = new if old == key and is_planned else key
    keys = [key]
    for old, new, last, _ in reversed(handovers):
        if new == keys[-1] and at <= last:
            keys.append(old)
    return keys


def open_checkpoint(note: str, vkey_file: str, time: float = 0) -> tuple[str, int, bytes]:
    """Check the log's signature; return origin, size and root."""
    vkey, *known = [line.strip() for line in vkey_file.strip().split("\n")]
    demand(vkey.count("+") >= 2, "the verifier key is neither a file nor name+id+base64")
    name, key_id, public = vkey.split("+", 2)
    key = unbase64(public)
    demand(len(key) == 33 and key[0] == 1, "the verifier key is not of type Ed25519")
    demand(
        sha256(name.encode() + b"\n" + key)[:4].hex() == key_id,
        "the verifier key does not have its own id",
    )
    text, gap, lines = note.rpartition("\n\n")
    demand(gap and lines.endswith("\n"), "the checkpoint has no signatures")
    text += "\n"
    origin, size, root = text.split("\n")[:3]
    # One key signs the logs of all years and segments. Their names differ only in the last part.
    ledgers = {re.sub(r"/[0-9]{4}\Z", "", each) for each in (origin, name)}
    demand(len(ledgers) == 1, "the checkpoint is another ledger's")
    name = origin
    demand(size.isdecimal() and size == str(int(size)), "the size is no number")
    signatures, year = lines[:-1].split("\n"), name.rpartition("/")[2]
    at = int(year) if year.isdecimal() else 0, int(size)
    keys = list_keys(
        key[1:], [*known, *(line for line in signatures if line not in known)], at, time
    )
    by_id = {sha256(name.encode() + b"\n\x01" + each)[:4]: each for each in keys}
    signed = False
    for line in signatures:
        demand(line.startswith("\u2014 "), "a signature line does not begin with an em dash")
        signer, _, encoded = line[2:].partition(" ")
        blob = unbase64(encoded)
        if signer == name and blob[:4] in by_id:
            demand(has_signed(by_id[blob[:4]], blob[4:], text), "the log's signature is wrong")
            signed = True
    demand(signed, "the log's signature is absent")
    demand(len(unbase64(root)) == 32, "the root has not 32 bytes")
    return origin, int(size), unbase64(root)


def check_inclusion(leaf: bytes, index: int, size: int, path: list[bytes], root: bytes) -> None:
    """RFC 9162 section 2.1.3.2."""
    demand(0 <= index < size, "the index is outside of the log")
    demand(all(len(value) == 32 for value in path), "a hash has not 32 bytes")
    node, last, current = index, size - 1, leaf
    for sibling in path:
        demand(last > 0, "the proof is too long")
        if node % 2 == 1 or node == last:
            current = sha256(b"\x01" + sibling + current)
            while node % 2 == 0 and node != 0:
                node, last = node >> 1, last >> 1
        else:
            current = sha256(b"\x01" + current + sibling)
        node, last = node >> 1, last >> 1
    demand(last == 0, "the proof is too short")
    demand(current == root, "the entry is not in the log")


def verify(content: bytes, vkey: str, package: bytes | None = None) -> dict[str, object]:
    """Return what the receipt proves; raise InvalidError if it proves nothing."""
    head, gap, checkpoint = restore_text(content).partition("\n\n")
    lines = head.split("\n")
    demand(gap and len(lines) >= 3, "not a proof file with an entry")
    demand(lines[0] == "c2sp.org/tlog-proof@v1", "not a proof file")
    demand(lines[1].startswith("extra "), "there is no entry in the file")
    demand(lines[2].startswith("index "), "there is no index")
    index = lines[2][len("index ") :]
    demand(index.isdecimal() and index == str(int(index)), "the index is no number")
    extra = json.loads(unbase64(lines[1][len("extra ") :]))
    entry = extra["entry"].encode("utf-8")
    facts = json.loads(entry)
    time = datetime.fromisoformat(facts["time"]).timestamp()
    origin, size, root = open_checkpoint(checkpoint, vkey, time)
    path = [unbase64(line) for line in lines[3:]]
    check_inclusion(sha256(b"\x00" + entry), int(index), size, path, root)
    for name, (salt, value) in extra["open"].items():
        array = json.dumps([salt, name, value], ensure_ascii=False, separators=(",", ":"))
        demand(
            facts.get(name) == "sha256:" + sha256(array.encode("utf-8")).hex(),
            "the value of " + name + " is not what the entry committed to",
        )
        facts[name] = value
    if package is not None:
        demand(
            facts.get("body") == "sha256:" + sha256(package).hex(), "it is about another package"
        )
    return {"log": origin, "index": int(index), "entry": facts}


def verify_all(files: list[str], vkey: str, package: bytes | None) -> list[dict[str, object]]:
    """Return what each receipt proves; raise InvalidError at the first that proves nothing."""
    proven = []
    for file in files:
        try:
            proven.append(verify(Path(file).read_bytes(), vkey))
        except Exception as error:  # whatever a damaged file causes, it proves nothing
            raise InvalidError(f"{file}: {error}") from error
    if package is not None:
        digests = [result["entry"].get("body") for result in proven]
        demand("sha256:" + sha256(package).hex() in digests, "no receipt is about this package")
    return proven


def main(words: list[str]) -> int:
    """Run from the command line."""
    if len(words) < 3:
        print(__doc__, file=sys.stderr)
        return 2
    vkey, receipts, package = words[1], words[2:], None
    try:
        # Path.is_file raises an error for a key that is too long for a file name.
        key = Path(vkey).read_bytes() if os.path.isfile(vkey) else os.fsencode(vkey)  # noqa: PTH113
        if len(receipts) > 1 and not receipts[-1].endswith(".tlog-proof"):
            package = Path(receipts.pop()).read_bytes()
        proven = verify_all(receipts, restore_text(key), package)
    except (InvalidError, OSError) as error:
        print("NOT VALID:", error)
        return 1
    print("VALID")
    for result in proven:
        print(json.dumps(result, ensure_ascii=False, indent=2))
    return 0


if __name__ == "__main__":
    # Redirected output on Windows uses a code page that lacks most Vietnamese letters.
    sys.stdout.reconfigure(errors="backslashreplace")
    sys.exit(main(sys.argv))
