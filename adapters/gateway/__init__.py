"""The HTTP server for all APIs, with shared authentication, limits and error handling.

An API authenticates its caller with :class:`adapters.gateway.callers.CallerAuthenticator` and does
everything else through its :class:`adapters.gateway.installation.GatewayServices`. A waiting
request holds neither a thread nor a database connection: one task polls the database for all of
them.
"""
