"""Health checks of an installation, and alerts about the problems that they find."""
