"""Run conformance scenarios against a vendor's eOffice system (``axis ready``)."""
