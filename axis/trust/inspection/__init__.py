"""Examine packages: parse the envelope and verify the signature, in isolated processes."""
