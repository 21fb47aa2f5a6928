"""Encode the results of inspection processes as plain MessagePack values, never pickle.

The process has parsed untrusted bytes. An attacker who took it over could return false values, but
not execute code in the relay, as a pickle could: data in any other form are rejected. Both ends
always run the same version.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import msgspec

from axis.envelope.findings import ScreenedAttachment
from axis.envelope.values import Envelope
from axis.errors import AxisError, Refusal, refusal_to_error
from axis.structs import prepare_struct_type
from axis.trust.inspection.inspect import PackageInspection
from axis.trust.values import VerifiedSignature


class _WireResult(msgspec.Struct, frozen=True, array_like=True, gc=False):
    envelope: Envelope | None = None  #: None: the package was refused
    signature: VerifiedSignature | None = None
    weak: VerifiedSignature | None = None
    refusal: Refusal | None = None  #: error of the package, or of its signature
    attachments: tuple[ScreenedAttachment, ...] = ()
    damaged_by_library: tuple[str, ...] = ()


_ENCODER: Final = msgspec.msgpack.Encoder()
_DECODER: Final = msgspec.msgpack.Decoder(prepare_struct_type(list[_WireResult]))


def encode_inspection_results(answers: Sequence[PackageInspection | AxisError]) -> bytes:
    """Encode inspection results, replacing any unencodable result with an internal error."""
    wire_results = [_to_wire_result(result) for result in answers]
    try:
        return _ENCODER.encode(wire_results)
    except (TypeError, ValueError, OverflowError):
        return _ENCODER.encode([_replace_if_unencodable(result) for result in wire_results])


def decode_inspection_results(message: bytes) -> list[PackageInspection | AxisError]:
    """Decode the results of an inspection process.

    Raises:
        ValueError: the message is not in the expected form.
    """
    try:
        return [_from_wire_result(result) for result in _DECODER.decode(message)]
    except msgspec.MsgspecError as error:
        raise ValueError(str(error)) from error


def _to_wire_result(result: PackageInspection | AxisError) -> _WireResult:
    if isinstance(result, AxisError):
        return _WireResult(refusal=result.refusal)
    signature, files = result.signature, (result.attachments, result.damaged_by_library)
    if isinstance(signature, AxisError):
        return _WireResult(result.envelope, None, result.weak, signature.refusal, *files)
    return _WireResult(result.envelope, signature, result.weak, None, *files)


def _from_wire_result(encoded: _WireResult) -> PackageInspection | AxisError:
    if encoded.envelope is None:
        return refusal_to_error(encoded.refusal) if encoded.refusal is not None else AxisError()
    signature = encoded.signature or (
        refusal_to_error(encoded.refusal) if encoded.refusal else AxisError()
    )
    return PackageInspection(
        envelope=encoded.envelope,
        signature=signature,
        weak=encoded.weak,
        attachments=encoded.attachments,
        damaged_by_library=encoded.damaged_by_library,
    )


def _replace_if_unencodable(encoded: _WireResult) -> _WireResult:
    try:
        _ENCODER.encode(encoded)
    except (TypeError, ValueError, OverflowError):
        return _WireResult(refusal=AxisError().refusal)
    return encoded
