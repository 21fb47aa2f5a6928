"""Send alerts by mail and webhook, and repeat them until they are acknowledged."""
