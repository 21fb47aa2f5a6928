"""A model checker that runs the production code in memory with events in every order.

The model has two linked axis instances and a few offices. After each event, it checks that the
records satisfy the invariants (:mod:`.invariants`).
"""
