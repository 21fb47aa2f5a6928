"""Generate distinct RSA keys cheaply: each is a new pair from a growing pool of primes.

Keys that share a prime are insecure, but only an attacker who factors them can tell.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator
from functools import cache

from cryptography.hazmat.primitives.asymmetric import rsa

_generate_really = rsa.generate_private_key
_LOCK = threading.Lock()


def generate_rsa_key(public_exponent: int, key_size: int, backend=None) -> rsa.RSAPrivateKey:
    """Stand in for ``rsa.generate_private_key``."""
    with _LOCK:
        p, q = next(_get_prime_pairs(public_exponent, key_size))
    d = rsa.rsa_recover_private_exponent(public_exponent, p, q)
    numbers = rsa.RSAPrivateNumbers(
        p,
        q,
        d,
        rsa.rsa_crt_dmp1(d, p),
        rsa.rsa_crt_dmq1(d, q),
        rsa.rsa_crt_iqmp(p, q),
        rsa.RSAPublicNumbers(public_exponent, p * q),
    )
    return numbers.private_key(unsafe_skip_rsa_key_validation=True)


@cache
def _get_prime_pairs(public_exponent: int, key_size: int) -> Iterator[tuple[int, int]]:
    primes: list[int] = []
    while True:
        numbers = _generate_really(public_exponent, key_size).private_numbers()
        for p in (numbers.p, numbers.q):
            yield from ((p, q) for q in primes if (p * q).bit_length() == key_size)
            primes.append(p)
