"""Errors of signing in and of pages of the web console."""

from __future__ import annotations

from axis.errors import AxisError


class SigninDeniedError(AxisError):
    """Name, password or code is wrong; which of them is not said."""

    code = "signin.denied"


class SessionOverError(AxisError):
    """Nobody is signed in, or not any more."""

    code = "signin.session-over"


class PasswordWeakError(AxisError):
    """A password is too short, or is the one before."""

    code = "signin.password-weak"
