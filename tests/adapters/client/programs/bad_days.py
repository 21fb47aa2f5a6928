"""What the client does when something goes wrong; prints a line for each case."""

import runpy
import sys
from collections.abc import Callable
from pathlib import Path

from adapters.client import Client, Signer
from adapters.client.errors import get_message_and_hint
from axis.errors import AxisError

for page_program in ("first_document.py", "all_calls.py", "sent_packages.py"):
    runpy.run_path(page_program)

url, busy, nobody = sys.argv[1:]
files = Path("var/practice")
token = (files / "token.txt").read_text().strip()
sender = Signer.load(files / "sender.pem", files / "sender.key")
client = Client(url, token=token, signer=sender, lang="vi")


def code(call: Callable[[], object]) -> None:
    try:
        print("no error:", call())
    except AxisError as error:
        print(
            f"error {error.code}"
            f"{' with a next step' if get_message_and_hint(error, 'vi')[1] else ''}"
        )


signed = sender.sign((files / "third.edxml").read_bytes())
code(lambda: Client(nobody, token=token, patience_s=0).submit(signed))
resumed = client.submit(signed)
client.recall(resumed, "Gửi nhầm")
client.repair(signed)
(far,) = client.verdict(resumed).recipients
print("resumed", resumed.sign, resumed.state, f"[{far.address} {far.state}]")

code(lambda: client.submit(sender.sign((files / "wrong.edxml").read_bytes())))
code(lambda: Client(url, token="axt_wrong").search("x"))
code(lambda: Client(busy, token=token).search("x"))
code(lambda: sender.sign(b"<edXML>"))
form = {"sender": "P", "recipients": ["Q"], "number": "Số: 9/CV", "subject": "a", "signer": "b"}
code(lambda: client.compose(form))
code(lambda: Client("http://truc.example.vn", token=token))
client = Client(url, token=token, log_key=(files / "axis.vkey").read_text().strip())
client.checkpoint()
state = client.recovery()
(gap,) = state.gaps
client.report_repair(gap.log, ['9/"CV"'])
is_repaired = not state.is_stopped and not gap.is_repaired and client.recovery().gaps[0].is_repaired
print(f"gap {gap.log} {len(state.missing)}{' repaired' if is_repaired else ''}")
print("left 0")
