"""Tell where documents and offices stand, for ``axis status``, searches and the console."""
