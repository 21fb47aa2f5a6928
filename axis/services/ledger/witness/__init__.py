"""A witness (C2SP tlog-witness): it cosigns a checkpoint only if it extends the last one.

Provinces and ministries each run one on their own machine, with their own key and their own SQLite
file, which stores the last checkpoint of every log. It does not depend on an axis installation.
"""
