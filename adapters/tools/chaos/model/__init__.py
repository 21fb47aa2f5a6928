"""A model checker that runs the production code in memory with events in every order.

The model has two linked axis instances and a few offices. After each event, it compares their
visible state with that of a reference implementation (:mod:`.reference`). A second model
(:mod:`.vxp`) checks the link to the national axis.
"""
