"""Manage eOffice systems and their credentials, webhooks, enrollment and reachability."""
