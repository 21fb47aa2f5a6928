"""A model checker: runs the product's own code in memory with events in every order.

The model has two linked axes and a few offices. After each event it checks that the records keep
the invariants of an axis (:mod:`.promises`).
"""
