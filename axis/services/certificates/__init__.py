"""The certificate registry, trust anchors, and the download of revocation data."""
