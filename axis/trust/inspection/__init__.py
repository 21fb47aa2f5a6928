"""Parse package envelopes and verify their signatures in isolated processes."""
