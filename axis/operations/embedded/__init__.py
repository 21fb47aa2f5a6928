"""The embedded RabbitMQ of ``axis serve --private-broker``, and its supervision.

A private server keeps all its files in one folder, listens only on loopback and is independent of
the system's own service. It ends with the process that started it, even if that process is killed
(see ``keeper.py``).
"""
