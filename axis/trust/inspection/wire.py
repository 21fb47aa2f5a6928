"""Encode the results of inspection processes as plain MessagePack values, never pickle.

The process has parsed untrusted bytes. An attacker who took it over could return false values, but
not execute code in the relay, as a pickle could: data in any other form are rejected. Both ends
always run the same version.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import msgspec

from axis.envelope.screening import ScreenedAttachment
from axis.envelope.values import Envelope
from axis.errors import AxisError, Refusal, error_of
from axis.structs import ready
from axis.trust.inspection.inspect import Inspection
from axis.trust.values import VerifiedSignature


class _Answer(msgspec.Struct, frozen=True, array_like=True, gc=False):
    envelope: Envelope | None = None  #: None: the package was refused
    signature: VerifiedSignature | None = None
    weak: VerifiedSignature | None = None
    refusal: Refusal | None = None  #: error of the package, or of its signature
    attachments: tuple[ScreenedAttachment, ...] = ()


_ENCODER: Final = msgspec.msgpack.Encoder()
_DECODER: Final = msgspec.msgpack.Decoder(ready(list[_Answer]))


def encode_answers(answers: Sequence[Inspection | AxisError]) -> bytes:
    """Encode inspection results, replacing any unencodable result with an internal error."""
    wire_results = [_encodable_answer(result) for result in answers]
    try:
        return _ENCODER.encode(wire_results)
    except (TypeError, ValueError, OverflowError):
        return _ENCODER.encode([_answer_or_error(result) for result in wire_results])


def decode_answers(message: bytes) -> list[Inspection | AxisError]:
    """Decode the results of an inspection process.

    Raises:
        ValueError: the message is not in the expected form.
    """
    try:
        return [_decoded_answer(result) for result in _DECODER.decode(message)]
    except msgspec.MsgspecError as error:
        raise ValueError(str(error)) from error


def _encodable_answer(result: Inspection | AxisError) -> _Answer:
    if isinstance(result, AxisError):
        return _Answer(refusal=result.refusal)
    signature = result.signature
    if isinstance(signature, AxisError):
        return _Answer(result.envelope, None, result.weak, signature.refusal, result.attachments)
    return _Answer(result.envelope, signature, result.weak, None, result.attachments)


def _decoded_answer(encoded: _Answer) -> Inspection | AxisError:
    if encoded.envelope is None:
        return error_of(encoded.refusal) if encoded.refusal is not None else AxisError()
    signature = encoded.signature or (error_of(encoded.refusal) if encoded.refusal else AxisError())
    return Inspection(
        envelope=encoded.envelope, signature=signature, weak=encoded.weak, attachments=encoded.attachments
    )


def _answer_or_error(encoded: _Answer) -> _Answer:
    try:
        _ENCODER.encode(encoded)
    except (TypeError, ValueError, OverflowError):
        return _Answer(refusal=AxisError().refusal)
    return encoded
