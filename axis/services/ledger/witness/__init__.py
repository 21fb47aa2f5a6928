"""Run a C2SP witness, which cosigns a checkpoint only if it extends the previous one.

The protocol is tlog-witness. Provinces and ministries each run a witness on their own machine, with
their own key and their own SQLite file, which stores the last checkpoint of every log. A witness
does not depend on an axis installation.
"""
