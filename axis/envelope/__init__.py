"""Read, validate and write edXML packages (QCVN 102:2016/BTTTT).

The functions here convert between bytes and values. A package is parsed in this order, and each
step relies on the one before: :func:`axis.envelope.prescan.prescan`,
:func:`axis.envelope.tree.parse_tree`, :func:`axis.envelope.schema.validate`,
:func:`axis.envelope.reader.read`, :func:`axis.envelope.rules.check`.
:func:`axis.envelope.package.parse` runs all five. Nothing here checks whether a package can be
trusted.
"""
