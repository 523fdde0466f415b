"""Every outcome other than success. None of the four is a subclass of another."""

from .models import Payment, Problem


class TributaryError(Exception):
    """It does not mean "not paid": only `RefusedError` does.

    `field` names the field or header that is wrong. `problem` is the gateway's whole answer.
    """

    def __init__(self, message: str, problem: Problem | None = None) -> None:
        super().__init__(message)
        self.problem = problem
        self.code = problem["code"] if problem else None
        self.field = problem.get("field") if problem else None


class PendingError(TributaryError):
    """It is on its way, and can still be refused. Repeat with the same key, within 24 hours."""

    def __init__(self, payment: Payment) -> None:
        super().__init__(f"payment {payment['id']} is pending")
        self.payment = payment


class RefusedError(TributaryError):
    """The money has not moved and will not. To try again, use a new key."""


class NotAcceptedError(TributaryError):
    """This call moved nothing. An earlier call with the same key may have."""


class UnknownError(TributaryError):
    """The money may have moved, or may still move. Repeat with the same key, within 24 hours."""


def error_of(problem: Problem, may_have_executed: bool = False) -> TributaryError:
    place = f" (field `{field}`)" if (field := problem.get("field")) else ""
    message = f"{problem['code']}: {problem['detail']}{place}"
    if problem["outcome"] == "refused":
        return RefusedError(message, problem)
    # A rejected repetition says nothing about an earlier attempt, unless the key has other content.
    if problem["outcome"] == "not_accepted" and (not may_have_executed or problem["status"] == 422):
        return NotAcceptedError(message, problem)
    return UnknownError(f"outcome unknown: {message}", problem)
