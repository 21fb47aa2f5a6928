"""Files for the agent's outbox."""

from __future__ import annotations

from pathlib import Path

from tests.support.agent import Office

PDF = b"%PDF-1.4\n1 0 obj\n<< /Type /Catalog >>\nendobj\n" + b"x" * 3000

WHOLE = PDF + b"\ntrailer\n<< /Root 1 0 R >>\nstartxref\n9\n%%EOF\n"


def put(outbox: Path, files: dict[str, bytes]) -> None:
    for name, data in files.items():
        path = outbox / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data)


def text_of(office: Office, pattern: str) -> str:
    (found,) = office.home.glob(pattern)
    return found.read_text(encoding="utf-8-sig")
