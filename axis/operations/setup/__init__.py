"""Set up and upgrade an installation of the Debian package. Every step can be repeated."""
