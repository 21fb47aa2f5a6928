"""A body store that can be made to fail."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from adapters.tools.chaos.model.fault_injection import FaultInjector, InjectionPoint, ModelFaultKind
from axis.store.bodies import DiskBodyStore
from axis.store.bodies.errors import BodyStoreFullError


class FaultyBodyStore(DiskBodyStore):
    """A body store on disk that fails when the fault injector triggers a fault."""

    def __init__(self, root: Path, injector: FaultInjector) -> None:
        """Store bodies below ``root``."""
        super().__init__(root)
        self._injector = injector

    def put_all(self, bodies: Mapping[bytes, bytes]) -> None:
        """Store bodies, unless a fault is injected.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        self._fail_if_planned()
        super().put_all(bodies)

    def read(self, digest: bytes) -> bytes:
        """Read a body by its digest, unless a fault is injected.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        self._fail_if_planned()
        return super().read(digest)

    def _fail_if_planned(self) -> None:
        if self._injector.count_step(InjectionPoint.BODY):
            raise BodyStoreFullError(reason=ModelFaultKind.NO_STORE.value)
