"""An exhaustive search of the short histories of one document.

:mod:`.histories` lets a sender, three offices and an operator act on the delivery rules, which run
in :mod:`.memory`. The :mod:`.diary` notes what they did, and :mod:`.oracle` judges it.
"""
