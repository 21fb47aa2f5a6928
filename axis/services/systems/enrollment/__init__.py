"""Enroll new offices with a one-time code, their own key and an operator's approval.

An operator creates a bundle with a code for one office. The office's agent creates a key and sends
a request with the code; operator and office compare the key's fingerprint over the telephone. After
approval the agent collects its certificate and token. The code alone grants no access.
"""
