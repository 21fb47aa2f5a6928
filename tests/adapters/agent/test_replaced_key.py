"""A running agent uses a ledger key or a token that has been replaced in its folder."""

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from adapters.agent.doctor import run_agent_checks
from adapters.agent.settings import AgentWebSettings
from axis.ledger.note import NoteSigner
from axis.trust.access.tokens import generate_token
from tests.adapters.agent.exchanges import sign, submit
from tests.support.agent import is_done, jobs, open_office
from tests.support.documents import H41, document
from tests.support.mailbox import QUICK, run_agent, wait_for


@pytest.mark.parametrize(
    "name", ["trust/axis.vkey", pytest.param("keys/token", marks=pytest.mark.slow)]
)
def test_a_replaced_file_takes_effect_without_a_restart(world, tmp_path, name):
    def check_log():
        return next(each.outcome for each in run_agent_checks(office.home) if each.check == "log")

    def has_failed():
        with agent.open_spool() as spool:
            retried = spool.connection.execute("select 1 from delivery where due > 0").fetchone()
        return retried or agent.connection.outage

    office = open_office(
        tmp_path / "office", world, H41, "nghean", web=AgentWebSettings(enabled=False), **QUICK
    )
    other = NoteSigner(name=world.log_key.partition("+")[0], key=Ed25519PrivateKey.generate())
    path, agent = office.home / name, office.agent
    right = path.read_text()
    path.write_text(generate_token().text if name == "keys/token" else str(other.verifier))
    submit(world, sign(world, document()))
    with run_agent(agent):
        wait_for(has_failed)
        if name == "trust/axis.vkey":
            assert check_log() == "wrong"
        path.write_text(right)
        wait_for(lambda: is_done(office) and [job.state for job in jobs(office)] == ["done"])
    assert check_log() == "ok"
