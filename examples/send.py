"""Send a signed letter between the offices of ``clients/practice.sh``, and receive it."""

from pathlib import Path

from axis_client import Client, Signer

files = Path("var/practice")
url, token = ((files / name).read_text().strip() for name in ("url.txt", "token.txt"))
signer = Signer.load(files / "sender.pem", files / "sender.key")

form = {"sender": "P01", "recipients": ["P02", "P03"], "number": "12/GM-P01"}
form |= {"subject": "Mời họp giao ban", "signer": "Nguyễn Văn A"}
with Client(url, token=token, signer=signer) as client:
    sent = client.submit(client.compose(form, [files / "letter.txt"]))
    print(sent.sign, sent.state)
    for delivery in client.mailbox(wait_s=1, forever=False):  # this system also serves P02
        letter = client.read(delivery, files / "inbox")
        client.confirm(delivery)
        print(delivery.address, "received", letter.sign, "from", letter.sender.name)
