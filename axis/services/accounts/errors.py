"""Sign-in and session errors of the web console."""

from __future__ import annotations

from axis.errors import AxisError


class SigninDeniedError(AxisError):
    """The name, password or one-time code is wrong; the error does not reveal which."""

    code = "signin.denied"


class SessionExpiredError(AxisError):
    """The user is not signed in, or the session has expired."""

    code = "signin.session-over"


class PasswordWeakError(AxisError):
    """A new password is too short or the same as the previous password."""

    code = "signin.password-weak"
