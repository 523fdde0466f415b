"""One method for each request. `generate.py` makes `aio.py` from this file."""

from collections.abc import Iterable, Iterator
from typing import Any, Literal, cast
from uuid import uuid4

from . import models as m
from ._batch import Batch
from ._calls import Calls
from ._transport import checked_key, exchanged, moved, target
from .errors import TributaryError


class Client(Calls):
    """A call repeats its request for up to `deadline_seconds`.

    A method that moves money returns only if it is done. Otherwise it raises `PendingError`,
    `RefusedError`, `NotAcceptedError` or `UnknownError`.
    """

    def pay(self, key: str, payment: m.NewPayment) -> m.Payment:
        return self._move(target("POST /v1/payments"), key, payment)

    def pay_all(
        self, payments: Iterable[tuple[str, m.NewPayment]]
    ) -> list[m.Payment | TributaryError]:
        """Up to 8,192 pairs of key and payment. Each result is what `pay` would return or raise.

        Only undecided payments are repeated, so these can execute after later ones.
        """
        return self._send_batch(target("POST /v1/payments"), Batch(payments))

    def refund(self, key: str, refund: m.NewRefund) -> m.Payment:
        """Without `amount` and `currency`, the rest. Of a split, one leg: see `other_legs`."""
        return self._move(target("POST /v1/refunds"), key, refund)

    def split(self, key: str, split: m.NewSplit) -> m.Split:
        return cast(m.Split, self._send(target("POST /v1/splits"), split, checked_key(key)))

    def transact(self, key: str, transaction: m.NewTransaction) -> m.Transaction:
        """Books all legs in their order, or none."""
        request = target("POST /v1/transactions")
        return cast(m.Transaction, self._send(request, transaction, checked_key(key)))

    def reverse(
        self,
        key: str,
        transaction_id: str,
        reversal: m.NewReversal | None = None,
        query: m.CreateReversalQuery | None = None,
    ) -> m.Transaction:
        """Without `legs`, the rest of every leg. Use another key than the transaction's."""
        request = target("POST /v1/transactions/{id}/reversals", transaction_id, query)
        return cast(m.Transaction, self._send(request, reversal or {}, checked_key(key)))

    def get_transaction(
        self, transaction_id: str, query: m.GetTransactionQuery | None = None
    ) -> m.Transaction:
        request = target("GET /v1/transactions/{id}", transaction_id, query)
        return cast(m.Transaction, self._send(request))

    def set_credit_line(self, line: m.NewCreditLine) -> m.CreditLine:
        return cast(m.CreditLine, self._send(target("POST /v1/credit-lines"), line))

    def write_off(self, write_off: m.NewWriteOff) -> m.CreditLine:
        """It needs no key: with the same `written_off_before`, it takes effect once."""
        return cast(m.CreditLine, self._send(target("POST /v1/credit-lines/write-offs"), write_off))

    def hold(self, key: str, hold: m.NewHold) -> m.Payment:
        """The money is reserved, not paid. After a repetition, read `is_open`."""
        return self._move(target("POST /v1/holds"), key, hold)

    def capture(
        self, key: str, hold_id: str, capture: m.NewCapture, query: m.CaptureHoldQuery | None = None
    ) -> m.Payment:
        return self._move(target("POST /v1/holds/{id}/captures", hold_id, query), key, capture)

    def void(
        self,
        key: str,
        hold_id: str,
        query: m.VoidHoldQuery | None = None,
        void: m.NewVoid | None = None,
    ) -> m.Payment:
        """`released` is what the hold had left. `amount` is the hold's full amount."""
        return self._move(target("POST /v1/holds/{id}/void", hold_id, query), key, void or {})

    def dry_run(self, key: str, payment: m.NewPayment) -> m.DryRun:
        """Moves nothing, and leaves the key unused."""
        return self._dry_run("POST /v1/dry-runs", key, payment)

    def dry_run_hold(self, key: str, hold: m.NewHold) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/holds", key, hold)

    def dry_run_split(self, key: str, split: m.NewSplit) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/splits", key, split)

    def dry_run_refund(self, key: str, refund: m.NewRefund) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/refunds", key, refund)

    def dry_run_capture(
        self, key: str, hold_id: str, capture: m.NewCapture, query: m.CaptureHoldQuery | None = None
    ) -> m.DryRun:
        """Gives the hash that an escrow's keys sign. So does `dry_run_void`."""
        request = target("POST /v1/dry-runs/holds/{id}/captures", hold_id, query)
        return cast(m.DryRun, self._send(request, capture, checked_key(key)))

    def dry_run_void(
        self, key: str, hold_id: str, query: m.VoidHoldQuery | None = None
    ) -> m.DryRun:
        request = target("POST /v1/dry-runs/holds/{id}/void", hold_id, query)
        return cast(m.DryRun, self._send(request, {}, checked_key(key)))

    def dry_run_transaction(self, key: str, transaction: m.NewTransaction) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/transactions", key, transaction)

    def dry_run_reversal(
        self,
        key: str,
        transaction_id: str,
        reversal: m.NewReversal | None = None,
        query: m.CreateReversalQuery | None = None,
    ) -> m.DryRun:
        request = target("POST /v1/dry-runs/transactions/{id}/reversals", transaction_id, query)
        return cast(m.DryRun, self._send(request, reversal or {}, checked_key(key)))

    def rates(self, query: m.ListRatesQuery | None = None) -> m.RateList:
        """What dealers publish. Only a quote binds them."""
        return cast(m.RateList, self._send(target("GET /v1/rates", query=query)))

    def quote(self, quote: m.NewQuote) -> m.Quote:
        """Moves and reserves nothing. Pay it with `exchange` before it `expires`."""
        return cast(m.Quote, self._send(target("POST /v1/quotes"), quote))

    def exchange(self, key: str, exchange: m.NewExchange) -> m.Exchange:
        """Keep the key for a new quote. If an earlier one has paid, the code is `key_reused`."""
        return exchanged(self._send(target("POST /v1/exchanges"), exchange, checked_key(key)))

    def dry_run_exchange(self, key: str, exchange: m.NewExchange) -> m.DryRun:
        return self._dry_run("POST /v1/dry-runs/exchanges", key, exchange)

    def get_exchange(self, leg_id: str, query: m.GetExchangeQuery | None = None) -> m.Exchange:
        """By its id or that of any leg. It also returns a pending exchange: read `status`."""
        return cast(m.Exchange, self._send(target("GET /v1/exchanges/{id}", leg_id, query)))

    def send_message(self, message: m.NewMessage) -> m.RepliedMessage:
        """The reply can be a refusal. Without an `id`, the message gets a new one."""
        body = {**message, "id": message.get("id") or uuid4().hex}
        return cast(m.RepliedMessage, self._send(target("POST /v1/messages"), body))

    def check_payee(self, check: m.NewPayeeCheck) -> m.PayeeCheck:
        """Read `result`. `pay` makes the same check for a payment with `to` and `payee_name`."""
        return cast(m.PayeeCheck, self._send(target("POST /v1/payee-checks"), check))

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

    def get_customer_balance(
        self, customer: str, query: m.GetCustomerBalanceQuery
    ) -> m.PastBalance:
        """Balance and debt at a past time."""
        request = target("GET /v1/customers/{customer}/balance", customer, query)
        return cast(m.PastBalance, self._send(request))

    def get_merchant_balance(
        self, merchant: str, query: m.GetMerchantBalanceQuery
    ) -> m.PastBalance:
        """Balance and debt at a past time."""
        request = target("GET /v1/merchants/{merchant}/balance", merchant, query)
        return cast(m.PastBalance, self._send(request))

    def refund_split(
        self,
        split_id: str,
        texts: m.Annotation | None = None,
        query: m.RefundSplitQuery | None = None,
    ) -> m.SplitRefund:
        """What is left of all legs. It needs no key, and is not atomic: read `status`."""
        request = target("POST /v1/splits/{id}/refunds", split_id, query)
        return cast(m.SplitRefund, self._send(request, texts or {}))

    def get_split(self, split_id: str, query: m.GetSplitQuery | None = None) -> m.Split:
        return cast(m.Split, self._send(target("GET /v1/splits/{id}", split_id, query)))

    def get_refunds(self, payment_id: str, query: m.ListRefundsQuery | None = None) -> m.RefundList:
        request = target("GET /v1/payments/{id}/refunds", payment_id, query)
        return cast(m.RefundList, self._send(request))

    def payment_page(self, query: m.ListPaymentsQuery | None = None) -> m.PaymentList:
        """One page. Its `index` says how far an answer from the index reaches."""
        return cast(m.PaymentList, self._send(target("GET /v1/payments", query=query)))

    def holds(self, query: m.ListHoldsQuery | None = None) -> Iterator[m.Hold]:
        return self._list(target("GET /v1/holds", query=query))

    def hold_page(self, query: m.ListHoldsQuery | None = None) -> m.HoldList:
        return cast(m.HoldList, self._send(target("GET /v1/holds", query=query)))

    def erase_payment_texts(self, payment_id: str) -> None:
        self._send(target("DELETE /v1/payments/{id}/texts", payment_id), parse=bytes)

    def withdraw(self, key: str, withdrawal: m.NewWithdrawal) -> m.Withdrawal:
        """Use a key only once for an account. The later steps need none."""
        request = target("POST /v1/withdrawals")
        return cast(m.Withdrawal, self._send(request, withdrawal, checked_key(key)))

    def dry_run_withdrawal(self, key: str, withdrawal: m.NewWithdrawal) -> m.DryRun:
        request = target("POST /v1/dry-runs/withdrawals")
        return cast(m.DryRun, self._send(request, withdrawal, checked_key(key)))

    def mark_withdrawal_sent(
        self, withdrawal_id: str, transfer: m.BankTransfer | None = None
    ) -> m.Withdrawal:
        """Give the bank its order only if `replayed` is false. Otherwise ask the bank first."""
        request = target("POST /v1/withdrawals/{id}/sent", withdrawal_id)
        return cast(m.Withdrawal, self._send(request, transfer or {}))

    def return_withdrawal(
        self,
        withdrawal_id: str,
        texts: m.Annotation | None = None,
        query: m.ReturnWithdrawalQuery | None = None,
    ) -> m.Withdrawal:
        request = target("POST /v1/withdrawals/{id}/return", withdrawal_id, query)
        return cast(m.Withdrawal, self._send(request, texts or {}))

    def rebook_withdrawal(self, withdrawal_id: str) -> m.Withdrawal:
        """Books again what a restore of the cluster has lost."""
        request = target("POST /v1/withdrawals/{id}/rebook", withdrawal_id)
        return cast(m.Withdrawal, self._send(request))

    def get_withdrawal(self, withdrawal_id: str) -> m.Withdrawal:
        return cast(m.Withdrawal, self._send(target("GET /v1/withdrawals/{id}", withdrawal_id)))

    def withdrawals(self, query: m.ListWithdrawalsQuery | None = None) -> Iterator[m.Withdrawal]:
        return self._list(target("GET /v1/withdrawals", query=query))

    def customers(self, query: m.ListCustomersQuery | None = None) -> Iterator[m.ListedCustomer]:
        return self._list(target("GET /v1/customers", query=query))

    def customer_statement(
        self, customer: str, query: m.GetCustomerStatementQuery | None = None
    ) -> bytes:
        return self._file(target("GET /v1/customers/{customer}/statement", customer, query))

    def erase_customer_payment_texts(self, customer: str) -> None:
        self._send(target("DELETE /v1/customers/{customer}/payment-texts", customer), parse=bytes)

    def update_customer(self, customer: str, update: m.CustomerUpdate) -> m.AccountTexts:
        request = target("POST /v1/customers/{customer}", customer)
        return cast(m.AccountTexts, self._send(request, update))

    def freeze_customer(self, customer: str) -> m.StatusOfAccount:
        request = target("POST /v1/customers/{customer}/freeze", customer)
        return cast(m.StatusOfAccount, self._send(request))

    def unfreeze_customer(self, customer: str) -> m.StatusOfAccount:
        request = target("POST /v1/customers/{customer}/unfreeze", customer)
        return cast(m.StatusOfAccount, self._send(request))

    def close_customer(self, customer: str) -> m.StatusOfAccount:
        request = target("POST /v1/customers/{customer}/close", customer)
        return cast(m.StatusOfAccount, self._send(request))

    def erase_customer_texts(self, customer: str) -> None:
        self._send(target("DELETE /v1/customers/{customer}/texts", customer), parse=bytes)

    def update_merchant(self, merchant: str, update: m.MerchantUpdate) -> m.AccountTexts:
        request = target("POST /v1/merchants/{merchant}", merchant)
        return cast(m.AccountTexts, self._send(request, update))

    def freeze_merchant(self, merchant: str) -> m.StatusOfAccount:
        request = target("POST /v1/merchants/{merchant}/freeze", merchant)
        return cast(m.StatusOfAccount, self._send(request))

    def unfreeze_merchant(self, merchant: str) -> m.StatusOfAccount:
        request = target("POST /v1/merchants/{merchant}/unfreeze", merchant)
        return cast(m.StatusOfAccount, self._send(request))

    def close_merchant(self, merchant: str) -> m.StatusOfAccount:
        request = target("POST /v1/merchants/{merchant}/close", merchant)
        return cast(m.StatusOfAccount, self._send(request))

    def erase_merchant_texts(self, merchant: str) -> None:
        self._send(target("DELETE /v1/merchants/{merchant}/texts", merchant), parse=bytes)

    def erase_merchant_payment_texts(self, merchant: str) -> None:
        self._send(target("DELETE /v1/merchants/{merchant}/payment-texts", merchant), parse=bytes)

    def set_float(self, merchant: str, marks: m.MerchantFloat) -> m.MerchantFloat:
        request = target("POST /v1/merchants/{merchant}/float", merchant)
        return cast(m.MerchantFloat, self._send(request, marks))

    def create_merchant_key(self, merchant: str, rights: m.NewMerchantKey) -> m.ApiKey:
        """Only this reply has the `key`. The request is not repeated."""
        request = target("POST /v1/merchants/{merchant}/keys", merchant)
        return cast(m.ApiKey, self._send(request, rights, is_repeatable=False))

    def merchant_keys(
        self, merchant: str, query: m.ListMerchantKeysQuery | None = None
    ) -> Iterator[m.ApiKey]:
        return self._list(target("GET /v1/merchants/{merchant}/keys", merchant, query))

    def api_keys(self, query: m.ListApiKeysQuery | None = None) -> Iterator[m.ApiKey]:
        return self._list(target("GET /v1/api-keys", query=query))

    def revoke_api_key(self, key_id: str, query: m.RevokeApiKeyQuery | None = None) -> m.RevokedKey:
        request = target("DELETE /v1/api-keys/{id}", key_id, query)
        return cast(m.RevokedKey, self._send(request, is_repeatable=False))

    def get_customer_compliance(self, customer: str) -> m.CustomerCompliance:
        """Its level, tags, totals and restrictions."""
        request = target("GET /v1/customers/{customer}/compliance", customer)
        return cast(m.CustomerCompliance, self._send(request))

    def set_level(self, customer: str, level: m.NewLevel) -> m.CustomerCompliance:
        request = target("PUT /v1/customers/{customer}/level", customer)
        return cast(m.CustomerCompliance, self._send(request, level))

    def change_tags(self, customer: str, change: m.TagChange) -> m.CustomerCompliance:
        request = target("POST /v1/customers/{customer}/tags", customer)
        return cast(m.CustomerCompliance, self._send(request, change))

    def publish_policy(self, name: str, text: str) -> m.PolicyVersion:
        """`text` is TOML. After a `NotAcceptedError`, `problem["mistakes"]` has the lines."""
        version = m.NewPolicyVersion(name=name, text=text)
        return cast(m.PolicyVersion, self._send(target("POST /v1/policies"), version))

    def policies(self) -> Iterator[m.Policy]:
        return self._list(target("GET /v1/policies"))

    def policy_versions(
        self, name: str, query: m.ListPolicyVersionsQuery | None = None
    ) -> Iterator[m.PolicyVersion]:
        return self._list(target("GET /v1/policies/{name}/versions", name, query))

    def policy_releases(
        self, name: str, query: m.ListPolicyReleasesQuery | None = None
    ) -> Iterator[m.PolicyRelease]:
        return self._list(target("GET /v1/policies/{name}/releases", name, query))

    def release_policy(self, name: str, release: m.NewPolicyRelease) -> m.Policy:
        """It replaces the policy's release before it."""
        return cast(m.Policy, self._send(target("PUT /v1/policies/{name}/release", name), release))

    def withdraw_policy(self, name: str) -> m.Policy:
        return cast(m.Policy, self._send(target("DELETE /v1/policies/{name}/release", name)))

    def get_payment_policies(
        self, payment_id: str, query: m.GetPaymentPoliciesQuery | None = None
    ) -> m.PaymentPolicies:
        request = target("GET /v1/payments/{id}/policies", payment_id, query)
        return cast(m.PaymentPolicies, self._send(request))

    def dry_run_order(self, order: m.NewOrder) -> m.OrderDryRun:
        """Gives the hash that the regulator's keys sign."""
        return cast(m.OrderDryRun, self._send(target("POST /v1/dry-runs/orders"), order))

    def submit_order(self, order: m.NewOrder) -> m.RegulatorOrder:
        """Repeating it changes nothing, so it needs no key."""
        return cast(m.RegulatorOrder, self._send(target("POST /v1/orders"), order))

    def orders(self, query: m.ListOrdersQuery | None = None) -> Iterator[m.RegulatorOrder]:
        return self._list(target("GET /v1/orders", query=query))

    def order_proof(self, operation: str, account: str) -> bytes:
        """A file for `tributary proofs verify`."""
        query = {"account": account}
        return self._file(target("GET /v1/orders/{operation}/proof", operation, query))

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

    def screening_hits(
        self, query: m.ListScreeningHitsQuery | None = None
    ) -> Iterator[m.ScreeningHit]:
        """Newest first, through all pages."""
        return self._list(target("GET /v1/screening-hits", query=query))

    def get_screening_hit(self, hit_id: str) -> m.ScreeningHit:
        return cast(m.ScreeningHit, self._send(target("GET /v1/screening-hits/{id}", hit_id)))

    def decide_screening_hit(self, hit_id: str, decision: m.NewHitDecision) -> m.ScreeningHit:
        request = target("POST /v1/screening-hits/{id}/decisions", hit_id)
        return cast(m.ScreeningHit, self._send(request, decision))

    def alerts(self, query: m.ListAlertsQuery | None = None) -> Iterator[m.Alert]:
        """Through all pages: newest first, or with `after` oldest first."""
        return self._list(target("GET /v1/alerts", query=query))

    def get_alert(self, alert_id: str) -> m.Alert:
        return cast(m.Alert, self._send(target("GET /v1/alerts/{id}", alert_id)))

    def close_alert(self, alert_id: str, decision: m.NewAlertDecision) -> m.Alert:
        """With `block`, it also freezes the account."""
        request = target("POST /v1/alerts/{id}/decisions", alert_id)
        return cast(m.Alert, self._send(request, decision))

    def create_webhook(self, webhook: m.NewWebhook, key: str | None = None) -> m.Webhook:
        """Only this reply has the `secret`. It is repeated only with an idempotency key."""
        return cast(m.Webhook, self._send_once(target("POST /v1/webhooks"), webhook, key))

    def webhooks(self, query: m.ListWebhooksQuery | None = None) -> Iterator[m.Webhook]:
        return self._list(target("GET /v1/webhooks", query=query))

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

    def rotate_webhook_secret(
        self, webhook_id: str, rotation: m.NewRotation | None = None, key: str | None = None
    ) -> m.Webhook:
        """Only this reply has the new `secret`. The old one signs too, until the overlap ends."""
        request = target("POST /v1/webhooks/{id}/rotations", webhook_id)
        return cast(m.Webhook, self._send_once(request, rotation or {}, key))

    def test_webhook(self, webhook_id: str) -> m.Delivery:
        request = target("POST /v1/webhooks/{id}/tests", webhook_id)
        return cast(m.Delivery, self._send(request, is_repeatable=False))

    def delete_webhook(self, webhook_id: str) -> None:
        self._send(target("DELETE /v1/webhooks/{id}", webhook_id), parse=bytes, is_repeatable=False)

    def _file(self, request: str) -> bytes:
        return cast(bytes, self._send(request, parse=bytes))

    def _send_once(self, request: str, body: object, key: str | None) -> Any:
        """It takes effect once: by its key, or because it is not repeated."""
        if key is not None:
            return self._send(request, body, checked_key(key))
        return self._send(request, body, is_repeatable=False)

    def _move(self, request: str, key: str, body: object) -> m.Payment:
        return moved(self._send(request, body, checked_key(key)))

    def _dry_run(self, route: m.Route, key: str, body: object) -> m.DryRun:
        return cast(m.DryRun, self._send(target(route), body, checked_key(key)))
