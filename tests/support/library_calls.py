"""Log the calls that reach aio-pika and signxml, without changing what they do."""

import os
from pathlib import Path

import aio_pika


def record_library_calls(monkeypatch, log: Path) -> None:
    """Log the calls of both libraries in this process, and aio-pika's in those that it starts."""
    from signxml import XMLSigner, XMLVerifier

    sign, verify = XMLSigner.sign, XMLVerifier.verify

    def signed(*args, **options):
        root = sign(*args, **options)
        _note(log, "signed", root.findtext(".//{*}SignatureValue").encode())
        return root

    def verified(*args, **options):
        result = verify(*args, **options)
        _note(log, "verified", result.signature_xml.findtext(".//{*}SignatureValue").encode())
        return result

    monkeypatch.setattr(XMLSigner, "sign", signed)
    monkeypatch.setattr(XMLVerifier, "verify", verified)
    record_aio_pika_calls(monkeypatch.setattr, log)
    (site := log.with_name("site")).mkdir()
    call = f"runpy.run_path({__file__!a})['record_aio_pika_calls'](setattr, {str(log)!a})"
    (site / "sitecustomize.py").write_text(f"import runpy\n{call}\n")
    monkeypatch.setenv("PYTHONPATH", str(site), prepend=os.pathsep)


def record_aio_pika_calls(replace, log) -> None:
    publish, consume = aio_pika.Exchange.publish, aio_pika.Queue.consume

    async def published(exchange, message, *args, **options):
        result = await publish(exchange, message, *args, **options)
        _note(log, "published", message.body)
        return result

    async def consuming(queue, callback, *args, **options):
        async def consumed(message):
            _note(log, "consumed", message.body)
            await callback(message)

        return await consume(queue, consumed, *args, **options)

    replace(aio_pika.Exchange, "publish", published)
    replace(aio_pika.Queue, "consume", consuming)


def _note(log, call: str, data: bytes) -> None:
    with Path(log).open("ab", buffering=0) as file:
        file.write(f"{call} {data!r}\n".encode())
