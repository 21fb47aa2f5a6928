"""Statistics: hourly counts of packages and delivery times, aggregated in advance."""
