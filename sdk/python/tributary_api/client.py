"""One method for each request."""

import time
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, suppress
from typing import Any, Literal, cast

from . import models as m
from ._transport import Call, UndecidedError, checked_key, decode, is_undecided, target
from .errors import NotAcceptedError, PendingError, TributaryError, UnknownError, error_of

RECONNECT_SECONDS = 1.0


class Client:
    """Threads can share it. A call repeats its request for up to `deadline_seconds`.

    A method that moves money returns only if it is done. Otherwise it raises `PendingError`,
    `RefusedError`, `NotAcceptedError` or `UnknownError`.
    """

    def __init__(self, url: str, api_key: str, *, deadline_seconds: float = 60) -> None:
        if not url.startswith(("https://", "http://")):
            raise ValueError("the URL must begin with https:// or http://")
        self._url, self._api_key, self._seconds = url, api_key.strip(), deadline_seconds

    def pay(self, key: str, payment: m.NewPayment) -> m.Payment:
        return self._move(target("POST /v1/payments"), key, payment)

    def pay_all(
        self, payments: Iterable[tuple[str, m.NewPayment]]
    ) -> list[m.Payment | TributaryError]:
        """Up to 8,192 pairs of key and payment. Each result is what `pay` would return or raise.

        Only undecided payments are repeated, so these can execute after later ones.
        """
        left = dict(enumerate({**it, "idempotency_key": checked_key(key)} for key, it in payments))
        results: dict[int, m.Payment | TributaryError] = {}
        doubtful: set[int] = set()
        call = self._call()

        def attempt() -> None:
            reply = call.read(target("POST /v1/payments"), list(left.values()), {}, decode)
            for index, result in zip(list(left), reply["results"], strict=True):
                if is_undecided(result["status"], result.get("problem")):
                    results[index] = error_of(result["problem"], may_have_executed=True)
                    if result["status"] != 429:
                        doubtful.add(index)
                    continue
                del left[index]
                if payment := result.get("payment"):
                    results[index] = payment if result["status"] == 201 else PendingError(payment)
                else:
                    is_doubtful = call.may_have_executed or index in doubtful
                    results[index] = error_of(result["problem"], is_doubtful)
            if left:
                raise UndecidedError(f"{len(left)} payments are undecided", pause=1)

        try:
            if left:
                call.repeat(attempt)
        except TributaryError as error:
            if isinstance(error, NotAcceptedError) and not results:
                raise
            for index in left:
                results.setdefault(index, UnknownError(str(error), error.problem))
        return [results[index] for index in range(len(results))]

    def refund(self, key: str, refund: m.NewRefund) -> m.Payment:
        """Of a split it gives back one leg. `other_legs` names the rest."""
        return self._move(target("POST /v1/refunds"), key, refund)

    def split(self, key: str, split: m.NewSplit) -> m.Split:
        return cast(m.Split, self._send(target("POST /v1/splits"), split, checked_key(key)))

    def hold(self, key: str, hold: m.NewHold) -> m.Payment:
        """The money is reserved, not paid. After a repetition, read `is_open`."""
        return self._move(target("POST /v1/holds"), key, hold)

    def capture(
        self, key: str, hold_id: str, capture: m.NewCapture, query: m.CaptureHoldQuery | None = None
    ) -> m.Payment:
        return self._move(target("POST /v1/holds/{id}/captures", hold_id, query), key, capture)

    def void(self, key: str, hold_id: str, query: m.VoidHoldQuery | None = None) -> m.Payment:
        """`released` is what the hold had left. `amount` is the hold's full amount."""
        return self._move(target("POST /v1/holds/{id}/void", hold_id, query), key, {})

    def dry_run(self, key: str, payment: m.NewPayment) -> m.DryRun:
        """Moves nothing, and leaves the key unused."""
        return self._dry_run("POST /v1/dry-runs", key, payment)

    def dry_run_hold(self, key: str, hold: m.NewHold) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/holds", key, hold)

    def dry_run_split(self, key: str, split: m.NewSplit) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/splits", key, split)

    def create_customer(self, customer: m.NewCustomer) -> m.Opened:
        return cast(m.Opened, self._send(target("POST /v1/customers"), customer))

    def get_signers(self, customer: str) -> m.CustomerSigners:
        request = target("GET /v1/customers/{customer}/signers", customer)
        return cast(m.CustomerSigners, self._send(request))

    def change_signers(self, customer: str, order: m.NewSignersOrder) -> m.CustomerSigners:
        request = target("POST /v1/customers/{customer}/signers", customer)
        return cast(m.CustomerSigners, self._send(request, order))

    def dry_run_signers(self, customer: str, order: m.NewSignersOrder) -> m.SignersDryRun:
        request = target("POST /v1/dry-runs/customers/{customer}/signers", customer)
        return cast(m.SignersDryRun, self._send(request, order))

    def create_merchant(self, merchant: m.NewMerchant) -> m.Opened:
        return cast(m.Opened, self._send(target("POST /v1/merchants"), merchant))

    def get_customer(self, customer: str) -> m.Customer:
        return cast(m.Customer, self._send(target("GET /v1/customers/{customer}", customer)))

    def get_merchant(self, merchant: str) -> m.Merchant:
        return cast(m.Merchant, self._send(target("GET /v1/merchants/{merchant}", merchant)))

    def get_payment(self, payment_id: str, query: m.GetPaymentQuery | None = None) -> m.Payment:
        """It also returns a pending or refused payment: read `status`."""
        return cast(m.Payment, self._send(target("GET /v1/payments/{id}", payment_id, query)))

    def get_hold(self, hold_id: str, query: m.GetHoldQuery | None = None) -> m.Hold:
        return cast(m.Hold, self._send(target("GET /v1/holds/{id}", hold_id, query)))

    def get_idempotency_key(self, query: m.GetIdempotencyKeyQuery) -> m.KeyUse:
        """The first request with a key. `UnknownError` with the code `not_seen` if none is kept."""
        return cast(m.KeyUse, self._send(target("GET /v1/idempotency-keys", query=query)))

    def payments(self, query: m.ListPaymentsQuery) -> Iterator[m.Payment]:
        """Newest first, through all pages. `limit` is the size of a page."""
        return self._list(target("GET /v1/payments", query={**query, "format": None}))

    def merchants(self, query: m.ListMerchantsQuery | None = None) -> Iterator[m.Merchant]:
        return self._list(target("GET /v1/merchants", query=query))

    def statement(self, merchant: str, query: m.GetStatementQuery | None = None) -> bytes:
        """The whole file."""
        return self._file(target("GET /v1/merchants/{merchant}/statement", merchant, query))

    def add_document(self, document: m.NewDocument) -> m.DocumentRecord:
        """Repeating it changes nothing, so it needs no key. The same holds for the next two."""
        return cast(m.DocumentRecord, self._send(target("POST /v1/records"), document))

    def confirm_document(self, subject: str, fingerprint: str) -> m.DocumentRecord:
        request = target("POST /v1/records/{subject}/confirmations", subject)
        return cast(m.DocumentRecord, self._send(request, {"document": fingerprint}))

    def withdraw_document(self, subject: str, fingerprint: str) -> m.DocumentRecord:
        """This is final."""
        request = target("POST /v1/records/{subject}/withdrawals", subject)
        return cast(m.DocumentRecord, self._send(request, {"document": fingerprint}))

    def get_record(self, subject: str) -> m.DocumentRecord:
        return cast(m.DocumentRecord, self._send(target("GET /v1/records/{subject}", subject)))

    def records(self, query: m.ListRecordsQuery | None = None) -> Iterator[m.DocumentRecord]:
        return self._list(target("GET /v1/records", query=query))

    def record_proof(self, subject: str) -> bytes:
        """A file for `tributary proofs verify`."""
        return self._file(target("GET /v1/records/{subject}/proof", subject))

    def get_payment_document(
        self, payment_id: str, query: m.GetPaymentDocumentQuery | None = None
    ) -> m.PaymentDocument:
        request = target("GET /v1/payments/{id}/document", payment_id, query)
        return cast(m.PaymentDocument, self._send(request))

    def payment_document_proof(self, payment_id: str) -> bytes:
        """A file for `tributary proofs verify`."""
        return self._file(target("GET /v1/payments/{id}/document/proof", payment_id))

    def event_page(self, query: m.ListEventsQuery | None = None) -> m.EventList:
        """Oldest first. Give its `cursor` as `after` for the next page."""
        return cast(m.EventList, self._send(target("GET /v1/events", query=query)))

    def stream_events(self, query: m.ListEventsQuery | None = None) -> Iterator[m.Event]:
        """Endless. Without `after` or `from`, it begins when the iteration does.

        It reconnects after the last event. It raises if that fails until the deadline.
        """
        return self._follow(target("GET /v1/events", query=query))

    def schemes(self) -> Iterator[m.Scheme]:
        return self._list(target("GET /v1/schemes"))

    def positions(self, query: m.ListPositionsQuery | None = None) -> Iterator[m.Position]:
        return self._list(target("GET /v1/positions", query=query))

    def get_headroom(self, query: m.GetHeadroomQuery) -> m.Headroom:
        return cast(m.Headroom, self._send(target("GET /v1/headroom", query=query)))

    def windows(self, query: m.ListWindowsQuery) -> Iterator[m.ClearingWindow]:
        """Newest first, through all pages."""
        return self._list(target("GET /v1/windows", query=query))

    def get_window(self, currency: str, number: int) -> m.ClearingWindow:
        request = target("GET /v1/windows/{number}", str(number), {"currency": currency})
        return cast(m.ClearingWindow, self._send(request))

    def window_file(self, currency: str, number: int, format: Literal["csv", "pacs.009"]) -> bytes:
        query = {"currency": currency, "format": format}
        return self._file(target("GET /v1/windows/{number}", str(number), query))

    def window_proof(self, currency: str, number: int) -> bytes:
        """A file for `tributary proofs verify`."""
        query = {"currency": currency}
        return self._file(target("GET /v1/windows/{number}/proof", str(number), query))

    def get_supply(self, currency: str) -> m.Supply:
        return cast(m.Supply, self._send(target("GET /v1/assets/{currency}/supply", currency)))

    def supply_proof(self, currency: str) -> bytes:
        """A file for `tributary proofs verify`."""
        return self._file(target("GET /v1/assets/{currency}/supply/proof", currency))

    def confirm_wire(self, wire: m.Wire) -> m.ConfirmedWire:
        """For the agent, like the next two. Repeating any of them changes nothing."""
        return cast(m.ConfirmedWire, self._send(target("POST /v1/wires"), wire))

    def close_window(self, currency: str, number: int) -> m.ClearingWindow:
        closing = m.NewClosing(currency=currency, number=number)
        return cast(m.ClearingWindow, self._send(target("POST /v1/windows"), closing))

    def release_window(self, currency: str, number: int) -> m.ClearingWindow:
        """Wire a creditor only if its `transfer` is `released` afterwards."""
        request = target("POST /v1/windows/{number}/releases", str(number))
        return cast(m.ClearingWindow, self._send(request, {"currency": currency}))

    def clearing_event_page(
        self, query: m.ListClearingEventsQuery | None = None
    ) -> m.ClearingEventList:
        return cast(m.ClearingEventList, self._send(target("GET /v1/clearing-events", query=query)))

    def stream_clearing_events(
        self, query: m.ListClearingEventsQuery | None = None
    ) -> Iterator[m.ClearingEvent]:
        """As `stream_events`."""
        return self._follow(target("GET /v1/clearing-events", query=query))

    def create_webhook(self, webhook: m.NewWebhook, key: str | None = None) -> m.Webhook:
        """Only this reply has the `secret`. It is repeated only with an idempotency key."""
        return cast(m.Webhook, self._send_once(target("POST /v1/webhooks"), webhook, key))

    def webhooks(self) -> Iterator[m.Webhook]:
        return self._list(target("GET /v1/webhooks"))

    def get_webhook(self, webhook_id: str) -> m.Webhook:
        return cast(m.Webhook, self._send(target("GET /v1/webhooks/{id}", webhook_id)))

    def deliveries(
        self, webhook_id: str, query: m.ListDeliveriesQuery | None = None
    ) -> Iterator[m.Delivery]:
        return self._list(target("GET /v1/webhooks/{id}/deliveries", webhook_id, query))

    def replay_webhook(
        self, webhook_id: str, replay: m.NewReplay, key: str | None = None
    ) -> m.Webhook:
        request = target("POST /v1/webhooks/{id}/replays", webhook_id)
        return cast(m.Webhook, self._send_once(request, replay, key))

    def delete_webhook(self, webhook_id: str) -> None:
        call, request = self._call(), target("DELETE /v1/webhooks/{id}", webhook_id)
        call.once(lambda: call.read(request, None, {}, bytes))

    def _call(self) -> Call:
        return Call(self._url, self._api_key, self._seconds)

    def _send(self, request: str, body: object = None, key: str | None = None) -> Any:
        call, headers = self._call(), {"Idempotency-Key": key} if key else {}
        return call.repeat(lambda: call.read(request, body, headers, decode))

    def _file(self, request: str) -> bytes:
        call = self._call()
        return call.repeat(lambda: call.read(request, None, {}, bytes))

    def _send_once(self, request: str, body: object, key: str | None) -> Any:
        """It takes effect once: by its key, or because it is not repeated."""
        if key is not None:
            return self._send(request, body, checked_key(key))
        call = self._call()
        return call.once(lambda: call.read(request, body, {}, decode))

    def _move(self, request: str, key: str, body: object) -> m.Payment:
        payment: m.Payment = self._send(request, body, checked_key(key))
        if payment["status"] == "pending":
            raise PendingError(payment)
        return payment

    def _dry_run(self, route: m.Route, key: str, body: object) -> m.DryRun:
        return cast(m.DryRun, self._send(target(route), body, checked_key(key)))

    def _list(self, request: str) -> Iterator[Any]:
        while True:
            page = self._send(request)
            yield from page["data"]
            if not page.get("next"):
                return
            request = f"GET {page['next']}"

    def _follow(self, request: str) -> Iterator[Any]:
        headers = {"Accept": "text/event-stream"}
        while True:
            with suppress(UndecidedError):
                yield from self._stream(request, headers)
            time.sleep(RECONNECT_SECONDS)

    def _stream(self, request: str, headers: dict[str, str]) -> Iterator[Any]:
        """One connection. It keeps `Last-Event-ID` in the headers up to date."""
        call, frame = self._call(), dict[str, str]()
        with ExitStack() as stack:
            for line in call.repeat(lambda: stack.enter_context(call.open(request, None, headers))):
                if line != b"\n":
                    name, _, value = line.decode(errors="replace").partition(":")
                    frame[name] = value.strip()
                    continue
                if "data" in frame:
                    yield decode(frame["data"])
                if "id" in frame:
                    headers["Last-Event-ID"] = frame["id"]
                frame.clear()
