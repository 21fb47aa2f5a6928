"""Read, validate and write edXML packages (QCVN 102:2016/BTTTT).

The functions here convert between bytes and values. A package is parsed in this order, and each
step relies on the one before: :func:`axis.envelope.prescan.prescan_package`,
:func:`axis.envelope.tree.parse_tree`, :func:`axis.envelope.schema.validate_schema`,
:func:`axis.envelope.reader.read_envelope`, :func:`axis.envelope.rules.check_package_rules`.
:func:`axis.envelope.package.parse_package` runs all five. Nothing here checks whether a package can
be trusted.
"""
