"""A reference implementation of the delivery rules, written from their specification.

The specification is ``docs/reference/delivery.md`` and ``docs/reference/peer.md``. This package
must not use the rules in :mod:`axis.delivery`, because a shared mistake would go unnoticed. It
imports only enums and value types from the axis.
"""
