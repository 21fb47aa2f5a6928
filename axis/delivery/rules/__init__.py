"""The delivery rules, as pure functions of what was said and fetched.

The delivery reference states the eight rules. Read :mod:`.intent` for rules 1 to 5,
:mod:`.mailbox` for rule 6, and :mod:`.outcomes` for rule 7. Rule 8 only sets fields of a statement.
Which offices a resubmission spares is decided when it is recorded, in ``planning.resubmission``.
Nothing here knows a table, the directory, the ledger or the time of a validation.
"""
