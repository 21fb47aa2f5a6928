"""Configure a client's address, credentials, retries and state storage."""

from __future__ import annotations

import logging
import random
import ssl
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Final, Literal, TypedDict

import httpx
from tenacity import (
    RetryCallState,
    before_sleep_log,
    retry_if_exception,
    retry_if_exception_type,
    stop_after_delay,
    wait_exponential,
    wait_random,
)

from adapters.client.errors import ReceiptPendingError
from adapters.client.exchange import ClientRequest, ServerBusyError, can_retry_request
from adapters.client.log_key import LogKey
from adapters.client.state import ClientStateStore, FolderStateStore, InMemoryStateStore
from adapters.client.trust import Trust
from axis import __version__
from axis.errors import AxisError
from axis.http_transport import build_connection_options
from axis.proxy import choose_proxy, is_loopback_host
from axis.trust.sign import Signer
from axis.trust.tls import create_client_context, create_context_from

#: Timeouts in seconds, for connecting and between two chunks of a response.
CONNECT_TIMEOUT_S: Final = 10.0
READ_TIMEOUT_S: Final = 60.0
_BACKOFF: Final = wait_exponential(multiplier=0.2, max=15) + wait_random(0, 1)
_LOGGER: Final = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientConfig:
    """The configuration shared by the synchronous and asynchronous clients."""

    url: str
    token: str | None = None
    certificate: tuple[Path, Path] | None = None  #: PEM files of a client certificate and its key
    ca: Path | None = None  #: PEM file of the authority of the axis's own certificate
    proxy: str = field(default="", repr=False)  #: URL or ``none``; empty: as in ``HTTPS_PROXY``
    trust: Trust = field(default_factory=Trust)
    log_key: LogKey | None = None
    signer: Signer | None = None
    memory: ClientStateStore = field(default_factory=InMemoryStateStore)
    patience_s: float = 60.0  #: how long a request is retried before it fails
    lang: Literal["en", "vi"] = "en"

    def options(self, *, ca_text: str = "") -> Mapping[str, Any]:
        """Return the arguments for one httpx client. ``ca_text`` is PEM that replaces ``ca``.

        Raises:
            AxisError: ``client.plain-http``: the token would be sent unencrypted.
            AxisError: ``settings.ca-file``: the CA's file cannot be used.
            AxisError: ``client.proxy-invalid``: the proxy's URL cannot be used.
        """
        url = httpx.URL(self.url)
        if url.scheme != "https" and not is_loopback_host(url.host):
            raise AxisError("client.plain-http", url=self.url)
        headers = {"User-Agent": f"axis-client/{__version__}", "Accept-Language": self.lang}
        if self.token is not None:
            headers["Authorization"] = f"Bearer {self.token}"
        # Without TLS, load no CA certificates, because that takes longer than a request.
        verify = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if url.scheme == "https":
            verify = (
                create_context_from(data=ca_text) if ca_text else create_client_context(self.ca)
            )
            if self.certificate is not None:
                verify.load_cert_chain(*map(str, self.certificate))
        return {
            "base_url": self.url.rstrip("/"),
            "headers": headers,
            "follow_redirects": False,
            **build_connection_options(choose_proxy(self.url, self.proxy), verify),
        }

    def timeout(self, wait_s: float) -> httpx.Timeout:
        """Return the HTTP timeouts for a request that long-polls for ``wait_s`` seconds."""
        return httpx.Timeout(
            READ_TIMEOUT_S, connect=CONNECT_TIMEOUT_S, read=READ_TIMEOUT_S + wait_s
        )

    def demand_signer(self) -> Signer:
        """Return the signing key.

        Raises:
            AxisError: ``client.no-signer``: none was given.
        """
        if self.signer is None:
            raise AxisError("client.no-signer")
        return self.signer


class ClientOptions(TypedDict, total=False):
    """The optional keyword arguments of the synchronous and asynchronous clients."""

    token: str  #: bearer token
    certificate: tuple[Path | str, Path | str]  #: PEM files of a client certificate and its key
    ca: Path | str | None  #: PEM file of the authority of the axis's own certificate
    proxy: str | None  #: URL of an outgoing proxy, or ``none``; by default as in ``HTTPS_PROXY``
    trust: Trust  #: whom to trust as a signer, and our offices' codes
    log_key: str | bytes  #: the output of ``axis ledger key``
    signer: Signer  #: our key, for statuses
    memory: (
        ClientStateStore | Path | str
    )  #: a folder that keeps the last checkpoint and uploads under way
    patience_s: float  #: how long a request is retried
    lang: Literal["en", "vi"]  #: language of messages from the axis


def build_client_config(url: str, words: ClientOptions) -> ClientConfig:
    """Build the client configuration from a URL and keyword arguments.

    Raises:
        AxisError: ``client.plain-http``: a token would be sent unencrypted.
        VerifierKeyError: the log's key is invalid.
    """
    memory = words.get("memory")
    certificate, ca, log_key = words.get("certificate"), words.get("ca"), words.get("log_key")
    return ClientConfig(
        url=url,
        token=words.get("token"),
        certificate=(Path(certificate[0]), Path(certificate[1])) if certificate else None,
        ca=Path(ca) if ca is not None else None,
        proxy=words.get("proxy") or "",
        trust=words.get("trust") or Trust(),
        log_key=LogKey(log_key) if log_key is not None else None,
        signer=words.get("signer"),
        memory=FolderStateStore(memory)
        if isinstance(memory, Path | str)
        else memory or InMemoryStateStore(),
        patience_s=words.get("patience_s", 60.0),
        lang=words.get("lang", "en"),
    )


def build_retry_options(setup: ClientConfig, request: ClientRequest) -> Mapping[str, Any]:
    """Return the tenacity arguments for retrying a request.

    They limit the total retry time rather than the number of attempts.
    """
    return {
        "name": request.call,
        "retry": retry_if_exception(partial(can_retry_request, request)),
        "stop": partial(_should_stop_retrying, setup.patience_s),
        "wait": _compute_retry_wait,
        "before_sleep": before_sleep_log(_LOGGER, logging.WARNING),
        "reraise": True,
    }


#: How long (s) a fetch waits for the proof that a package which does not name our office is ours.
PROOF_WAIT_S: Final = 10.0


def build_receipt_retry_options(wait_s: float) -> Mapping[str, Any]:
    """Return the tenacity arguments for retrying until the receipts have been signed."""
    return {
        "retry": retry_if_exception_type(ReceiptPendingError),
        "stop": stop_after_delay(wait_s),
        "wait": wait_exponential(multiplier=0.2, max=2.0, exp_base=1.5) + wait_random(0, 0.2),
        "reraise": True,
    }


def _should_stop_retrying(patience_s: float, state: RetryCallState) -> bool:
    """Return whether to stop retrying a request.

    Retrying stops when the time limit has passed or the server asks for a delay longer than that
    limit.
    """
    return stop_after_delay(patience_s)(state) or (_get_requested_wait(state) or 0) > patience_s


def _compute_retry_wait(state: RetryCallState) -> float:
    """Return the number of seconds to wait before the next attempt.

    It is the longer of the Retry-After header and the exponential backoff. Both have jitter, so
    that clients that were refused together do not return together.
    """
    requested = (_get_requested_wait(state) or 0) * random.uniform(1, 1.5)  # noqa: S311
    return max(_BACKOFF(state), requested)


def _get_requested_wait(state: RetryCallState) -> float | None:
    """Return the Retry-After delay of the last response in seconds, or None."""
    error = state.outcome.exception() if state.outcome is not None else None
    if isinstance(error, ServerBusyError) and error.wait is not None:
        return error.wait.total_seconds()
    return None
