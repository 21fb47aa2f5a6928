"""Sign-in and session errors of the web console."""

from __future__ import annotations

from axis.errors import AxisError


class SigninDeniedError(AxisError):
    """Raised when the user name, password or one-time code is wrong.

    The error does not reveal which of them is wrong.
    """

    code = "signin.denied"


class SessionExpiredError(AxisError):
    """Raised when the user is not signed in or the session has expired."""

    code = "signin.session-over"


class PasswordWeakError(AxisError):
    """Raised when a new password is too short or the same as the previous one."""

    code = "signin.password-weak"


class PasswordCommonError(PasswordWeakError):
    """Raised when a new password is easy to guess."""

    code = "signin.password-common"
