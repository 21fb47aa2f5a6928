"""The relay worker, which validates and records submitted packages, and notifies their receivers.

Start reading in :mod:`axis.workers.relay.pipeline`.
"""
