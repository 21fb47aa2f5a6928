"""The national portal: receives dossiers, stores the latest state of each, and reports receipt.

Each dossier is a JSON file in ``dossiers/``. Known revisions are ignored, so duplicates do no harm.
"""

from __future__ import annotations

import json
import sys
from typing import Any

from axis_client.values import Received
from office import Office, opened

from axis.envelope.values import CustomMessage


def keep(office: Office, received: Received) -> bool:
    """Store a dossier; return whether it was new or had a new revision."""
    message = received.envelope
    if not isinstance(message, CustomMessage) or message.type != "dossier":
        return False
    folder = office.folder / "dossiers"
    folder.mkdir(exist_ok=True)
    path = folder / f"{(message.order_key or '').replace('/', '-')}.json"
    known: dict[str, Any] = {"revision": 0, "steps": []}
    if path.exists():
        known = json.loads(path.read_text())
    if (message.revision or 0) <= known["revision"]:
        return False
    known |= {"number": message.order_key, "title": message.title, "revision": message.revision}
    known["state"] = dict(message.facts).get("state")
    known["steps"].append(message.step)
    fresh = path.with_suffix(".new")
    fresh.write_text(json.dumps(known, ensure_ascii=False, indent=1), encoding="utf-8")
    fresh.replace(path)
    return True


if __name__ == "__main__":
    with opened(sys.argv[1]) as ours:
        for _, came in ours.take():
            if keep(ours, came):
                ours.client.report(came, "03", description="Đã đồng bộ lên Cổng")
                print(f"{came.envelope.named}")
