"""Application services, one package for each noun; only services open transactions."""
