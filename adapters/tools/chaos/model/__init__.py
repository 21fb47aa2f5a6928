"""A model checker that runs the production code in memory with events in every order.

The model has two linked axis instances and a few offices. An oracle (:mod:`.oracle`) judges what
they have done (:mod:`.diary`) by the delivery invariants. A second model (:mod:`.vxp`) checks the
link to the national axis.
"""
