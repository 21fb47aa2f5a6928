"""Message types, each defined by an XML schema and a rule file instead of code.

A type is a folder ``xsd/<type>/<version>/``. ``type.toml`` gives the paths of the sender,
receivers, number and other fields in the payload. The schema defines the payload, and examples
illustrate it. The documents and statuses of edXML are types like all others, except that they have
their own reader. Only the ``folder`` module does I/O.
"""
