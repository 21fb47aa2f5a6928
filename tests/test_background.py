"""A call that hangs occupies one thread, however often it is repeated."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from axis.background import BackgroundCall


def test_callers_share_a_hanging_call_and_start_a_new_one_after_it():
    call, release, calls = BackgroundCall("test"), threading.Event(), []

    def hang():
        calls.append(threading.current_thread())
        release.wait()
        return len(calls)

    with ThreadPoolExecutor(8) as callers:
        (result,) = set(callers.map(lambda _: call.start(hang), range(100)))
    with pytest.raises(TimeoutError):
        call.run(hang, timeout_s=0)
    release.set()
    assert result.result(60) == 1
    assert call.run(hang, timeout_s=60) == 2
    assert all(thread.daemon for thread in calls)


def test_the_caller_gets_the_exception_of_the_call():
    with pytest.raises(ZeroDivisionError):
        BackgroundCall("test").run(lambda: 1 / 0, timeout_s=60)
