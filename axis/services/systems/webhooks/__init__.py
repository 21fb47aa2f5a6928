"""Keys, signatures and requests of webhooks; :mod:`axis.workers.webhooks` sends them."""
