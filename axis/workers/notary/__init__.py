"""The notary process, which orders ledger entries and signs checkpoints.

A database lock ensures that only one notary is active; others are on standby. Each takeover
increments the epoch in ``ledger_notary``, and every write checks the epoch in the same transaction,
so that an old notary that only seemed dead cannot write after a takeover (fencing).
"""
