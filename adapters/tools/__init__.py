"""Tools for trials and measurements: demo, vendor test, benchmarks and fault injection.

No product code imports this package.
"""
