"""Read, validate and write edXML packages (QCVN 102:2016/BTTTT).

The functions here convert between bytes and values. :func:`axis.envelope.package.parse_package`
reads a package in two steps, :mod:`axis.envelope.parsing` and :mod:`axis.envelope.schema`. Nothing
here checks whether a package can be trusted.
"""
