"""The eOffice systems: registration, credentials, webhooks, enrollment and reachability."""
