"""Accounts of administrators and console users: roles, sign-in, approvals and the access log."""
