"""The web mailbox, in which a clerk reads and sends the agent's documents.

``server`` listens on the loopback address, ``sessions`` decides who may use it, and ``request``
turns a handler into a protected route. Each other module serves one group of pages. The pages use
the console's layout and styles.
"""
