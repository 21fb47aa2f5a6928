"""A thread that outlives its engine leaves no connection open."""

from axis.store.engine import use_local_commits


def test_a_connection_that_is_returned_late_is_closed(postgresql_engine):
    with use_local_commits(postgresql_engine) as engine:
        under_way = engine.connect()
    for connection in (under_way, engine.connect()):
        driver = connection.connection.driver_connection
        connection.close()
        assert driver.closed
