"""Tune memory management for processes that handle many packages."""

from __future__ import annotations

import ctypes
import gc
import platform
from typing import Final

#: Buffers up to this size come from the heap. Larger ones are returned to the system when freed.
MAX_HEAP_BUFFER_BYTES: Final = 4 * 1024 * 1024
#: Free memory that a heap keeps at its top for the next packages.
KEPT_FREE_BYTES: Final = 32 * 1024 * 1024

#: Collections of the middle generation between two full collections. Python's default is 10.
_FULL_COLLECTION_INTERVAL: Final = 50
#: Python's default, which the command line raises for its imports.
DEFAULT_GC_THRESHOLD: Final = 700

_M_TRIM_THRESHOLD: Final = -1
_M_MMAP_THRESHOLD: Final = -3
_M_ARENA_MAX: Final = -8
#: Above the size of the buffers that asyncio allocates for each read from a socket.
_MIN_RELEASED_BUFFER_BYTES: Final = 512 * 1024


def keep_freed_buffers() -> None:
    """Make the GNU C library reuse freed buffers. With other C libraries, this does nothing.

    By default, it returns the buffers of a package to the system, and the next package causes a
    page fault for every 4 KiB. Avoiding that gains a third in ``axis bench http --size 1000000``.
    """
    if platform.libc_ver()[0] == "glibc":
        mallopt = ctypes.CDLL(None).mallopt
        mallopt(_M_MMAP_THRESHOLD, MAX_HEAP_BUFFER_BYTES)
        mallopt(_M_TRIM_THRESHOLD, KEPT_FREE_BYTES)


def release_unused_memory() -> None:
    """Keep garbage and freed memory from accumulating. Call it before starting threads.

    The GNU C library gives threads separate heaps, up to eight for each core, and each heap keeps
    most of what it has ever needed. It also stops returning buffers of a size that it has freed
    once. A process whose tasks move between threads would grow until each task has used each heap.
    """
    gc.freeze()  # full collections then skip the imported modules, and come sooner
    gc.set_threshold(DEFAULT_GC_THRESHOLD)
    if platform.libc_ver()[0] == "glibc":
        mallopt = ctypes.CDLL(None).mallopt
        mallopt(_M_ARENA_MAX, 1)
        mallopt(_M_MMAP_THRESHOLD, _MIN_RELEASED_BUFFER_BYTES)  # setting it keeps it constant


def defer_full_collections() -> None:
    """Run full garbage collections less often. Young objects are collected as usual.

    Every long poll lives long enough to count towards a full collection, which then visits the
    objects of all the others. With thousands of them, that takes half a second each time.
    """
    gc.set_threshold(*gc.get_threshold()[:2], _FULL_COLLECTION_INTERVAL)
