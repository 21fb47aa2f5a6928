"""Several threads can use the agent's spool from its creation on."""

import threading
from concurrent.futures import ThreadPoolExecutor

from adapters.agent.spool import AgentSpool


def test_threads_open_a_new_spool_at_the_same_time(tmp_path):
    barrier = threading.Barrier(4)

    def read_journal_mode(path):
        barrier.wait()
        with AgentSpool(path) as spool:
            return spool.connection.execute("pragma journal_mode").fetchone()[0]

    with ThreadPoolExecutor(4) as pool:
        for number in range(40):
            assert set(pool.map(read_journal_mode, [tmp_path / f"{number}.db"] * 4)) == {"wal"}
