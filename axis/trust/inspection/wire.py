"""The response format of examining processes: plain values in MessagePack, never pickle.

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
    """Encode results; one that cannot be encoded becomes an internal error."""
    told = [_encodable_answer(answer) for answer in answers]
    try:
        return _ENCODER.encode(told)
    except (TypeError, ValueError, OverflowError):
        return _ENCODER.encode([_answer_or_error(answer) for answer in told])


def decode_answers(message: bytes) -> list[Inspection | AxisError]:
    """Decode results.

    Raises:
        ValueError: the message is not in the expected form.
    """
    try:
        return [_decoded_answer(answer) for answer in _DECODER.decode(message)]
    except msgspec.MsgspecError as error:
        raise ValueError(str(error)) from error


def _encodable_answer(answer: Inspection | AxisError) -> _Answer:
    if isinstance(answer, AxisError):
        return _Answer(refusal=answer.refusal)
    signature = answer.signature
    if isinstance(signature, AxisError):
        return _Answer(answer.envelope, None, answer.weak, signature.refusal, answer.attachments)
    return _Answer(answer.envelope, signature, answer.weak, None, answer.attachments)


def _decoded_answer(told: _Answer) -> Inspection | AxisError:
    if told.envelope is None:
        return error_of(told.refusal) if told.refusal is not None else AxisError()
    signature = told.signature or (error_of(told.refusal) if told.refusal else AxisError())
    return Inspection(
        envelope=told.envelope, signature=signature, weak=told.weak, attachments=told.attachments
    )


def _answer_or_error(told: _Answer) -> _Answer:
    try:
        _ENCODER.encode(told)
    except (TypeError, ValueError, OverflowError):
        return _Answer(refusal=AxisError().refusal)
    return told
