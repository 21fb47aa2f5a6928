"""Pre-aggregated hourly statistics of packages and delivery times."""
