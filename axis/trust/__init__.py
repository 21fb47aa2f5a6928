"""Verify signatures, certificate paths, revocation and the authority to sign for offices."""
