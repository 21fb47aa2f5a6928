"""Administration forms that change the directory of offices."""
