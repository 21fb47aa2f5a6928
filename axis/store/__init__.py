"""The database tables and the queries on them.

Functions take and return typed values; rows do not leave this package.
"""
