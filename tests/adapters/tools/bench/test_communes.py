"""``axis bench doors --communes``: no commune loses the circular when the gateway is killed."""

import pytest

from adapters.tools.bench import communes
from adapters.tools.bench.servers import BenchServers


@pytest.mark.slow
def test_every_commune_confirms_and_reports_despite_a_restart(
    tmp_path, amqp_url, postgresql, monkeypatch
):
    monkeypatch.setattr(communes, "_POLL_S", 2)
    monkeypatch.setattr(communes, "_OVERLOAD_S", 0.5)
    where = BenchServers(amqp=amqp_url, pg=postgresql.url)
    figures = communes.run_communes_bench(120, where, tmp_path, lambda *_, **__: None, restart=True)
    assert figures["wrong"] == []
    assert figures["agents"] == 20
    assert figures["responses"]["disconnected"] > 0
