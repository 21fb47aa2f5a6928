"""Credentials: which system they belong to, until when, and which errors callers may see."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime, timedelta
from uuid import UUID

import pytest
import sqlalchemy as sa
from hypothesis import given
from hypothesis import strategies as st

from axis.errors import AxisError
from axis.store.access import (
    claim_idempotency_key,
    insert_secret,
    insert_token,
    mark_secret_revoked,
    mark_token_revoked,
    revoke_system_secrets,
    revoke_system_tokens,
    select_access_version,
    select_all_credentials,
    select_tokens,
)
from axis.store.engine import transaction
from axis.trust.access.credentials import CredentialSnapshot
from axis.trust.access.sealing import decrypt_secret, encrypt_secret, require_strong_secret
from axis.trust.access.tokens import generate_token, parse_token
from axis.trust.access.values import (
    DEFAULT_SCOPES,
    AccessScope,
    CredentialValidity,
    SharedSecret,
    StoredToken,
)

DAY = timedelta(days=1)
KEY = bytes(range(32))


def _token(now: datetime, *, system: str = "vpcp", days: int = 10) -> tuple[str, StoredToken]:
    minted = generate_token()
    return minted.text, StoredToken(
        id=minted.id,
        system_id=system,
        digest=minted.digest,
        scopes=DEFAULT_SCOPES,
        term=CredentialValidity(created_at=now, expires_at=now + days * DAY),
        note="",
        created_by="test",
    )


def test_a_token_speaks_for_its_system_until_the_instant_that_it_ends(now: datetime):
    text, token = _token(now)
    book = CredentialSnapshot(1, [token])
    caller = book.by_token(text, now + 10 * DAY - timedelta(microseconds=1))
    assert (caller.system_id, caller.credential) == ("vpcp", token.id)
    with pytest.raises(AxisError, match=r"^access\.expired:") as caught:
        book.by_token(text, now + 10 * DAY)
    assert caught.value.code == "access.expired"


def test_what_is_no_token_of_ours_is_answered_alike(now: datetime):
    text, token = _token(now, days=-1)
    other, _ = _token(now)
    book = CredentialSnapshot(1, [token])
    wrong_secret = text[:-5] + ("AAAAA" if not text.endswith("AAAAA") else "BBBBB")
    for presented in ("", "axt_", other, wrong_secret, text + "x", text.upper(), f"{text}\n"):
        with pytest.raises(AxisError, match=r"^access\.denied:") as caught:
            book.by_token(presented, now)
        assert caught.value.refusal.facts == {}
        assert caught.value.code == "access.denied"
    # Only callers that know the secret learn that the token has expired.
    with pytest.raises(AxisError, match=r"^access\.expired:"):
        book.by_token(text, now)


@given(st.text(max_size=200))
def test_no_text_is_a_token_by_chance(text: str):
    with pytest.raises(AxisError, match=r"^access\.denied:"):
        parse_token(text)


def test_a_credential_is_good_for_its_scopes_and_nothing_else(now: datetime):
    text, token = _token(now)
    caller = CredentialSnapshot(1, [replace(token, scopes=frozenset({AccessScope.SEND}))]).by_token(
        text, now
    )
    caller.demand(AccessScope.SEND)
    with pytest.raises(AxisError, match=r"^access\.scope:") as caught:
        caller.demand(AccessScope.RECEIVE)
    assert caught.value.code == "access.scope"


def test_a_sealed_secret_opens_only_in_its_own_place():
    sealed = encrypt_secret(KEY, b"axis-test-secret", secret_id="a1", system_id="vpcp")
    assert decrypt_secret(KEY, sealed, secret_id="a1", system_id="vpcp") == b"axis-test-secret"
    assert b"axis-test-secret" not in sealed
    other_key = bytes(32)
    flipped = sealed[:-1] + bytes([sealed[-1] ^ 1])
    for key, content, secret, system in (
        (other_key, sealed, "a1", "vpcp"),
        (KEY, sealed, "a2", "vpcp"),
        (KEY, sealed, "a1", "khac"),
        (KEY, flipped, "a1", "vpcp"),
        (KEY, b"", "a1", "vpcp"),
    ):
        with pytest.raises(AxisError, match=r"^access\.secret-unreadable:") as caught:
            decrypt_secret(key, content, secret_id=secret, system_id=system)
        assert caught.value.code == "access.secret-unreadable"


def test_a_secret_that_is_short_is_refused():
    require_strong_secret(b"x" * 12)
    with pytest.raises(AxisError, match=r"^access\.secret-weak:") as caught:
        require_strong_secret(b"x" * 11)
    assert caught.value.code == "access.secret-weak"


def test_credentials_overlap_while_they_are_replaced(engine: sa.Engine, now: datetime):
    old_text, old = _token(now)
    new_text, new = _token(now)
    foreign_text, foreign = _token(now, system="khac")
    with transaction(engine) as connection:
        for token in (old, new, foreign):
            insert_token(connection, token)
        assert revoke_system_tokens(connection, "vpcp", at=now + 2 * DAY, but=new.id) == 1
        book = select_all_credentials(connection)
        assert [token.id for token in select_tokens(connection, system_id="khac")] == [foreign.id]
    assert book.by_token(old_text, now + DAY).credential == old.id
    assert book.by_token(new_text, now + DAY).credential == new.id
    with pytest.raises(AxisError, match=r"^access\.expired:"):
        book.by_token(old_text, now + 2 * DAY)
    assert book.by_token(foreign_text, now + 3 * DAY).system_id == "khac"
    # The secret itself is not stored in the database.
    with engine.connect() as connection:
        rows = str(connection.execute(sa.text("select * from access_token")).all())
    assert new_text[-24:] not in rows


def test_revoking_again_changes_nothing_and_an_unknown_id_is_refused(
    engine: sa.Engine, now: datetime
):
    text, token = _token(now)
    with transaction(engine) as connection:
        insert_token(connection, token)
        before = select_access_version(connection)
        assert mark_token_revoked(connection, token.id, at=now)
        assert select_access_version(connection) == before + 1
        assert not mark_token_revoked(connection, token.id, at=now + DAY)
        with pytest.raises(AxisError, match=r"^access\.expired:"):
            select_all_credentials(connection).by_token(text, now)
        for revoke in (mark_token_revoked, mark_secret_revoked):
            with pytest.raises(AxisError, match=r"^access\.unknown:") as caught:
                revoke(connection, "0" * 16, at=now)
            assert caught.value.code == "access.unknown"


def test_shared_secrets_overlap_while_they_are_replaced(engine: sa.Engine, now: datetime):
    def secret(secret_id: str) -> SharedSecret:
        return SharedSecret(
            id=secret_id,
            system_id="vpcp",
            sealed=encrypt_secret(KEY, b"x" * 32, secret_id=secret_id, system_id="vpcp"),
            term=CredentialValidity(created_at=now, expires_at=None),
            note="",
            created_by="test",
        )

    with transaction(engine) as connection:
        insert_secret(connection, secret("a" * 16))
        insert_secret(connection, secret("b" * 16))
        revoke_system_secrets(connection, "vpcp", at=now + DAY, but="b" * 16)
        book = select_all_credentials(connection)
    assert [secret.id[0] for secret in book.secrets_of("vpcp", now)] == ["a", "b"]
    assert [secret.id[0] for secret in book.secrets_of("vpcp", now + DAY)] == ["b"]
    assert book.secrets_of("khac", now) == []


def test_a_key_of_a_request_stands_for_its_first_package_for_two_days(
    engine: sa.Engine, now: datetime
):
    first, second = UUID(int=1), UUID(int=2)
    with transaction(engine) as connection:
        assert claim_idempotency_key(connection, "vpcp", "k", first, at=now) == first
        assert claim_idempotency_key(connection, "vpcp", "k", second, at=now + DAY) == first
        assert claim_idempotency_key(connection, "khac", "k", second, at=now + DAY) == second
        assert (
            claim_idempotency_key(connection, "vpcp", "other", second, at=now + 3 * DAY) == second
        )
        assert claim_idempotency_key(connection, "vpcp", "k", second, at=now + 3 * DAY) == second
