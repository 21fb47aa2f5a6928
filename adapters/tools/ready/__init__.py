"""``axis ready``: plays ordinary situations against a vendor's running eOffice system."""
