"""The native REST API, whose table of operations defines routes and the OpenAPI document.

Callers are authenticated before anything is looked up. One handler function then handles the
request.
"""
