"""Compare the validation time of a signed package with the minimum cost of verifying it.

The minimum (``bare``) is the work that no verifier can skip: parsing, exclusive C14N, SHA-256 and
one RSA-2048 verification. Both run alternately on the same bytes in the same run.
"""

from __future__ import annotations

import base64
import hashlib
import multiprocessing
import os
import tempfile
import time
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from pathlib import Path
from statistics import median
from typing import Any, Final

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa
from lxml import etree

from adapters.tools.bench.types import build_dossier_package, build_type_registry
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.prescan import prescan_package
from axis.trust.algorithms import XMLDSIG_NAMESPACE
from axis.trust.inspection.inspect import inspect_package
from axis.trust.material import load_trust_material
from axis.trust.path import get_path_validator
from axis.trust.pki import init_authority, issue_certificate
from axis.trust.second_verifier import compare_verifiers
from axis.trust.sign import Signer, create_signer, sign_package
from axis.trust.signxml_check import check_with_signxml
from axis.trust.values import SignatureShape
from axis.trust.verify import verify_with_canonical_data

DEFAULT_PACKAGE_SIZES: Final = (4_000, 30_000, 300_000, 5_000_000, 50_000_000)
_NAMESPACE: Final = "http://www.mic.gov.vn/TBT/QCVN_102_2016"
_PARSER: Final = etree.XMLParser(resolve_entities=False, no_network=True, huge_tree=True)
_LIMITS: Final = PackageLimits(package_bytes=128 * 1024 * 1024)


def run_validation_bench(
    sizes: tuple[int, ...],
    shape: SignatureShape,
    *,
    seconds: float,
    signxml: bool,
    types: int = 0,
    versions: int = 3,
) -> Iterator[dict[str, Any]]:
    """Yield the median validation times and peak memory use for each package size.

    Times are in milliseconds. With ``types``, the same package is also validated with that many
    additional message types, each in ``versions`` versions, and without them. A dossier is measured
    as well.
    """
    with tempfile.TemporaryDirectory() as folder:
        now = datetime.now(UTC)
        init_authority(Path(folder) / "ca", now=now)
        key, certificate = issue_certificate(Path(folder) / "ca", name="Bench", now=now)
        judge = get_path_validator(load_trust_material(Path(folder) / "ca"))
        signer = create_signer(key, certificate)
        for size in sizes:
            body = _build_signed_package(size, signer, shape)
            package = parse_package(body, _LIMITS, lean=True)
            verified, forms = verify_with_canonical_data(package.tree, skeleton=package.skeleton)

            def examine(body: bytes = body) -> None:
                inspection = inspect_package(body, limits=_LIMITS, second_opinion=True).verified()
                if inspection.certificate_sha256 == certificate.sha256:
                    judge.judge(certificate, now)

            work: dict[str, Callable[[], object]] = {
                "bare": lambda body=body: _verify_minimally(body, certificate.key),  # type: ignore[misc]
                "examine": examine,
                "prescan": lambda body=body: prescan_package(body, _LIMITS),  # type: ignore[misc]
                "envelope": lambda body=body: parse_package(body, _LIMITS, lean=True),  # type: ignore[misc]
                "verify": lambda p=package: verify_with_canonical_data(  # type: ignore[misc]
                    p.tree, skeleton=p.skeleton
                ),
                "second_reading": lambda p=package, v=verified, f=forms: compare_verifiers(  # type: ignore[misc]
                    p.skeleton, v, f
                ),
            }
            if types:
                registry = build_type_registry(types, versions)
                dossier = sign_package(build_dossier_package(), signer, shape)
                work["examine_with_types"] = lambda body=body, b=registry: inspect_package(  # type: ignore[misc]
                    body, limits=_LIMITS, second_opinion=True, types=b
                )
                work["examine_without"] = lambda body=body: inspect_package(  # type: ignore[misc]
                    body, limits=_LIMITS, second_opinion=True
                )
                work["dossier"] = lambda body=dossier, b=registry: inspect_package(  # type: ignore[misc]
                    body, limits=_LIMITS, second_opinion=True, types=b
                )
            if signxml:
                work["signxml"] = lambda body=body, v=verified: check_with_signxml(body, v)  # type: ignore[misc]
            times = _time_functions(work, seconds)
            row: dict[str, Any] = {"size": size, "bytes": len(body), "shape": shape.value}
            row |= {f"{name}_ms": round(median_s * 1000, 3) for name, median_s in times.items()}
            row["ratio"] = round(times["examine"] / times["bare"], 2)
            if types:
                row["types"], row["versions"] = types, versions
                with_types, without = times["examine_with_types"], times["examine_without"]
                row["types_cost_percent"] = round((with_types / without - 1) * 100, 1)
            row["peak_over_size"] = _measure_peak_memory(body) if len(body) > 1_000_000 else None
            yield row


def _time_functions(work: dict[str, Callable[[], object]], seconds: float) -> dict[str, float]:
    """Return the median run time of each function, in seconds.

    The functions are run in turn for ``seconds`` seconds.
    """
    taken: dict[str, list[float]] = {name: [] for name in work}
    end = time.perf_counter() + seconds
    while time.perf_counter() < end or len(taken["bare"]) < 5:
        for name, action in work.items():
            start = time.perf_counter()
            action()
            taken[name].append(time.perf_counter() - start)
    return {name: median(durations) for name, durations in taken.items()}


def _verify_minimally(body: bytes, key: object) -> None:
    root = etree.fromstring(body, _PARSER)
    signature = next(root.iter(f"{{{XMLDSIG_NAMESPACE}}}Signature"))
    info = etree.tostring(signature[0], method="c14n", exclusive=True)
    value = base64.b64decode(signature[1].text or "")
    if isinstance(key, rsa.RSAPublicKey):
        key.verify(value, info, padding.PKCS1v15(), hashes.SHA256())
    parent = signature.getparent()
    if parent is not None:
        parent.remove(signature)
    hashlib.sha256(etree.tostring(root, method="c14n", exclusive=True)).digest()


def _measure_peak_memory(body: bytes) -> float | None:
    """Measure the peak memory needed to validate a package in a new process.

    The result is a multiple of the package size.
    """
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    process = context.Process(target=_inspect_in_subprocess, args=(theirs,))
    process.start()
    ours.send_bytes(body)
    grown: int | None = ours.recv()
    process.join()
    return None if grown is None else round(grown / len(body), 2)


def _inspect_in_subprocess(pipe: Any) -> None:
    inspect_package(SMALL_PACKAGE, limits=_LIMITS, second_opinion=True)
    before = read_memory_counter("VmRSS")
    body = pipe.recv_bytes()
    if before is not None:
        Path("/proc/self/clear_refs").write_text(
            "5"
        )  # resets the peak, which so far is the parent's
    inspect_package(body, limits=_LIMITS, second_opinion=True).verified()
    peak = read_memory_counter("VmHWM")
    pipe.send(None if peak is None or before is None else peak - before)


def read_memory_counter(name: str) -> int | None:
    """Read a memory counter from ``/proc/self/status``, in bytes.

    The result is None if the operating system has no such file.
    """
    status = Path("/proc/self/status")
    if not status.exists():
        return None
    line = next(line for line in status.read_text().splitlines() if line.startswith(name))
    return int(line.split()[1]) * 1024


def _build_signed_package(size: int, signer: Signer, shape: SignatureShape) -> bytes:
    content = base64.b64encode(os.urandom(max(3, (size - 3_000) * 3 // 4))).decode()
    return sign_package(_build_package_xml(content).encode(), signer, shape)


def _build_package_xml(content: str) -> str:
    fields = (
        "<From><OrganId>G22</OrganId><OrganName>Văn phòng Chính phủ</OrganName></From>"
        "<To><OrganId>H49</OrganId><OrganName>UBND tỉnh Quảng Ninh</OrganName></To>"
        "<Code><CodeNumber>7816</CodeNumber><CodeNotation>VPCP-TTĐT</CodeNotation></Code>"
        "<PromulgationInfo><Place>Hà Nội</Place><PromulgationDate>2026/03/02</PromulgationDate>"
        "</PromulgationInfo>"
        "<DocumentType><Type>1</Type><TypeName>Công văn</TypeName></DocumentType>"
        "<Subject>V/v triển khai trục liên thông văn bản</Subject><Content>V/v</Content>"
        "<SignerInfo><FullName>Nguyễn Văn A</FullName></SignerInfo>"
        "<OtherInfo><Priority>1</Priority></OtherInfo><SteeringType>1</SteeringType>"
        "<DocumentId>G22,2026/03/02,7816/VPCP-TTĐT</DocumentId>"
    )
    return (
        f'<edXML xmlns="{_NAMESPACE}"><edXMLEnvelope><edXMLHeader><MessageHeader>{fields}'
        "</MessageHeader><TraceHeaderList><TraceHeader><OrganId>G22</OrganId><Timestamp>"
        "2026/03/02 08:00:00</Timestamp></TraceHeader></TraceHeaderList></edXMLHeader><edXMLBody>"
        '<edXMLManifest version="1.0"><Reference><ContentId>cid:a</ContentId><ContentType>'
        "application/pdf</ContentType><AttachmentName>a.pdf</AttachmentName></Reference>"
        "</edXMLManifest></edXMLBody></edXMLEnvelope><AttachmentEncoded><Attachment><ContentId>a"
        "</ContentId><AttachmentName>a.pdf</AttachmentName><ContentType>application/pdf"
        f"</ContentType><ContentTransferEncoded>{content}</ContentTransferEncoded></Attachment>"
        "</AttachmentEncoded></edXML>"
    )


SMALL_PACKAGE: Final = _build_package_xml("YQ==").encode()
