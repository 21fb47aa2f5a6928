"""A development authority and offices with keys of every kind, made once for a run."""

from __future__ import annotations

from pathlib import Path

import pytest

from axis.trust.material import TrustMaterial, load_trust_material
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from axis.trust.sign import Signer, create_signer
from axis.trust.values import SignatureShape
from tests.support.signing import NOW, Office
from tests.support.softhsm import certificates, fresh, token

__all__ = ["certificates", "fresh", "token"]


@pytest.fixture(scope="session")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The folder of an authority."""
    folder = tmp_path_factory.mktemp("authority")
    init_authority(folder, now=NOW)
    return folder


@pytest.fixture(scope="session")
def material(authority: Path) -> TrustMaterial:
    """The anchors, intermediates and fresh CRLs of that authority."""
    return load_trust_material(authority)


@pytest.fixture(scope="session")
def offices(authority: Path) -> dict[KeyKind, Office]:
    """An office for each kind of key."""
    made = {}
    for kind in KeyKind:
        key, certificate = issue_certificate(authority, name=f"Cơ quan {kind}", now=NOW, kind=kind)
        made[kind] = Office(create_signer(key, certificate), certificate, authority)
    return made


@pytest.fixture(scope="session")
def office(offices: dict[KeyKind, Office]) -> Office:
    """An office with an RSA key."""
    return offices[KeyKind.RSA2048]


@pytest.fixture(scope="session")
def other(authority: Path) -> Signer:
    """Another office of the same authority."""
    key, certificate = issue_certificate(
        authority, name="Cơ quan khác", now=NOW, kind=KeyKind.RSA2048
    )
    return create_signer(key, certificate)


@pytest.fixture(params=list(SignatureShape))
def shape(request: pytest.FixtureRequest) -> SignatureShape:
    """Both signature shapes."""
    return SignatureShape(request.param)
