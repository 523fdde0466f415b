"""The payments of a batch through its attempts."""

from collections.abc import Iterable
from typing import Any

from ._transport import Attempts, UndecidedError, checked_key, encode, is_undecided
from .errors import NotAcceptedError, PendingError, TributaryError, UnknownError, error_of
from .models import NewPayment, Payment

Result = Payment | TributaryError


class Batch:
    def __init__(self, payments: Iterable[tuple[str, NewPayment]]) -> None:
        keyed = ({**it, "idempotency_key": checked_key(key)} for key, it in payments)
        self.left = dict(enumerate(keyed))
        self._results: dict[int, Result] = {}
        self._doubtful: set[int] = set()

    def body(self) -> bytes | None:
        return encode(list(self.left.values()))

    def take(self, reply: Any, attempts: Attempts) -> None:
        """Raises `UndecidedError` if payments are left."""
        results = self._results
        for index, result in zip(list(self.left), reply["results"], strict=True):
            if is_undecided(result["status"], result.get("problem")):
                results[index] = error_of(result["problem"], may_have_executed=True)
                if result["status"] != 429:
                    self._doubtful.add(index)
                continue
            del self.left[index]
            if payment := result.get("payment"):
                results[index] = payment if result["status"] == 201 else PendingError(payment)
            else:
                is_doubtful = attempts.may_have_executed or index in self._doubtful
                results[index] = error_of(result["problem"], is_doubtful)
        if self.left:
            raise UndecidedError(f"{len(self.left)} payments are undecided", pause=1)

    def give_up(self, error: TributaryError) -> None:
        """Raises the error if the batch as a whole was not accepted."""
        if isinstance(error, NotAcceptedError) and not self._results:
            raise error
        for index in self.left:
            self._results.setdefault(index, UnknownError(str(error), error.problem))

    def results(self) -> list[Result]:
        return [self._results[index] for index in range(len(self._results))]
