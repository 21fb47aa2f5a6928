"""Measure calls to the Portal API alternately with submissions of signed packages."""

from __future__ import annotations

import asyncio
import json
import secrets
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from itertools import count, islice
from pathlib import Path
from statistics import median
from typing import Any, Final

from adapters.portal.app import LOGIN_PATH, SERVICE_PATH
from adapters.portal.requests import DOSSIER_SERVICE
from adapters.tools.bench.country import (
    SENDER_CODE,
    SENDER_SYSTEM,
    create_bench_offices,
    generate_packages,
)
from adapters.tools.bench.servers import BenchServers
from adapters.tools.bench.serving import HttpBenchInstallation, run_http_installation
from adapters.tools.bench.submissions import (
    OFFICE_COUNT,
    SYSTEM_COUNT,
    WARM_UP_PACKAGES,
    BenchHttpRequest,
    build_submission,
    get_gateway_target,
    measure_requests,
)
from adapters.tools.country import enable_bundled_type
from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.services.systems.credentials import add_shared_secret
from axis.services.systems.policies import set_signature_policy
from axis.store.engine import open_engine
from axis.trust.registry import SignaturePolicy
from axis.workers.process import get_event_loop_factory

PAIRS: Final = 3
CONNECTIONS: Final = 16
#: The default attachment size of ``axis bench http``.
ATTACHMENT_BYTES: Final = 5000
_JSON: Final = "application/json"


def run_portal_bench(docs: int, where: BenchServers, home: Path) -> dict[str, Any]:
    """Run the benchmark and return its results. The key ``wrong`` lists why they are invalid."""
    country = create_bench_offices(OFFICE_COUNT, SYSTEM_COUNT)
    with (
        run_http_installation(where, home, country, examiners=1) as axis,
        asyncio.Runner(loop_factory=get_event_loop_factory()) as runner,
    ):
        credentials = {"username": SENDER_SYSTEM, "password": _allow_calls(axis)}
        runner.run(axis.wait_until_ready())
        target = get_gateway_target(axis, where)
        login = BenchHttpRequest("POST", LOGIN_PATH, (), _JSON, json.dumps(credentials).encode())
        _, responses = measure_requests(runner, target, [login], 1)
        signed = generate_packages(
            country, axis.signer, count=WARM_UP_PACKAGES + PAIRS * docs, size_bytes=ATTACHMENT_BYTES
        )
        sources = {
            "calls": _generate_calls(responses.right[0].json()["session"], country.codes[0]),
            "packages": (build_submission(package, receipts=False) for package in signed),
        }
        _, *pairs = (
            {
                name: measure_requests(runner, target, list(islice(source, size)), CONNECTIONS)[0]
                for name, source in sources.items()
            }
            for size in (WARM_UP_PACKAGES, *[docs] * PAIRS)
        )
    ratio = median(pair["calls"]["per_s"] / pair["packages"]["per_s"] for pair in pairs)
    incorrect = sum(result["wrong"] for pair in pairs for result in pair.values())
    return {
        "docs": docs,
        "rate_ratio": round(ratio, 2),
        "pairs": [{"pair": number, **pair} for number, pair in enumerate(pairs, 1)],
        "wrong": [f"{incorrect} responses were incorrect"] if incorrect else [],
    }


def _allow_calls(axis: HttpBenchInstallation) -> str:
    """Let the sender call the Portal API, and return its password."""
    settings, now, password = axis.settings, datetime.now(UTC), secrets.token_hex(16)
    engine = open_engine(settings.database_url)
    try:
        enable_bundled_type(engine, settings, PORTAL_CALL_TYPE, axis.country.systems, now=now)
        policy, until = SignaturePolicy.LEGACY_UNSIGNED, now + timedelta(days=1)
        set_signature_policy(engine, SENDER_SYSTEM, policy, until=until, reason="bench", now=now)
        secret = password.encode()
        add_shared_secret(
            engine, settings, SENDER_SYSTEM, secret, days=1, rotate=False, note="", by="", now=now
        )
    finally:
        engine.dispose()
    return password


def _generate_calls(session: str, recipient: str) -> Iterator[BenchHttpRequest]:
    """Yield calls that each add one dossier with ten files, which is about 3 kB of JSON."""
    path = f"{SERVICE_PATH}?dstcode=VN:GOV:{recipient}:bench"
    for number in count():
        dossier = {
            "MaHoSo": f"{SENDER_CODE}-260105-{number:06d}",
            "MaTTHC": "1.000001",
            "TenTTHC": "Cấp bản sao trích lục hộ tịch",
            "MaLinhVuc": "G15-TP01",
            "TenLinhVuc": "Hộ tịch",
            "LoaiDoiTuong": "1",
            "NgayTiepNhan": "20260105080000",
            "TrangThaiHoSo": "2",
            "HinhThuc": "0",
            "DonViXuLy": "Sở Tư pháp",
            "TaiLieuNop": [
                {
                    "TenTepDinhKem": f"Giấy tờ kèm theo số {file}.pdf",
                    "DuongDanTaiTepTin": f"https://motcua.example/tep/{secrets.token_hex(64)}",
                }
                for file in range(10)
            ],
        }
        call = {
            "session": session,
            "madonvi": SENDER_CODE,
            "service": DOSSIER_SERVICE,
            "isUpdating": "False",
            "data": [dossier],
        }
        yield BenchHttpRequest("POST", path, (b'"package_id"',), _JSON, json.dumps(call).encode())
