"""Generated from client.py by `cargo xtask sdks --write`. Do not edit."""

from collections.abc import AsyncGenerator, Iterable
from typing import Any, Literal, cast
from uuid import uuid4

from . import models as m
from ._batch import Batch
from ._async_calls import AsyncCalls
from ._transport import checked_key, exchanged, moved, target
from .errors import TributaryError


class AsyncClient(AsyncCalls):
    """A call repeats its request for up to `deadline_seconds`.

    A method that moves money returns only if it is done. Otherwise it raises `PendingError`,
    `RefusedError`, `NotAcceptedError` or `UnknownError`.
    """

    async def pay(self, key: str, payment: m.NewPayment) -> m.Payment:
        return await self._move(target("POST /v1/payments"), key, payment)

    async def pay_all(
        self, payments: Iterable[tuple[str, m.NewPayment]]
    ) -> list[m.Payment | TributaryError]:
        """Up to 8,192 pairs of key and payment. Each result is what `pay` would return or raise.

        Only undecided payments are repeated, so these can execute after later ones.
        """
        return await self._send_batch(target("POST /v1/payments"), Batch(payments))

    async def refund(self, key: str, refund: m.NewRefund) -> m.Payment:
        """Without `amount` and `currency`, the rest. Of a split, one leg: see `other_legs`."""
        return await self._move(target("POST /v1/refunds"), key, refund)

    async def split(self, key: str, split: m.NewSplit) -> m.Split:
        return cast(m.Split, await self._send(target("POST /v1/splits"), split, checked_key(key)))

    async def transact(self, key: str, transaction: m.NewTransaction) -> m.Transaction:
        """Books all legs in their order, or none."""
        request = target("POST /v1/transactions")
        return cast(m.Transaction, await self._send(request, transaction, checked_key(key)))

    async def reverse(
        self,
        key: str,
        transaction_id: str,
        reversal: m.NewReversal | None = None,
        query: m.CreateReversalQuery | None = None,
    ) -> m.Transaction:
        """Without `legs`, the rest of every leg. Use another key than the transaction's."""
        request = target("POST /v1/transactions/{id}/reversals", transaction_id, query)
        return cast(m.Transaction, await self._send(request, reversal or {}, checked_key(key)))

    async def get_transaction(
        self, transaction_id: str, query: m.GetTransactionQuery | None = None
    ) -> m.Transaction:
        request = target("GET /v1/transactions/{id}", transaction_id, query)
        return cast(m.Transaction, await self._send(request))

    async def set_credit_line(self, line: m.NewCreditLine) -> m.CreditLine:
        return cast(m.CreditLine, await self._send(target("POST /v1/credit-lines"), line))

    async def write_off(self, write_off: m.NewWriteOff) -> m.CreditLine:
        """It needs no key: with the same `written_off_before`, it takes effect once."""
        return cast(m.CreditLine, await self._send(target("POST /v1/credit-lines/write-offs"), write_off))

    async def hold(self, key: str, hold: m.NewHold) -> m.Payment:
        """The money is reserved, not paid. After a repetition, read `is_open`."""
        return await self._move(target("POST /v1/holds"), key, hold)

    async def capture(
        self, key: str, hold_id: str, capture: m.NewCapture, query: m.CaptureHoldQuery | None = None
    ) -> m.Payment:
        return await self._move(target("POST /v1/holds/{id}/captures", hold_id, query), key, capture)

    async def void(
        self,
        key: str,
        hold_id: str,
        query: m.VoidHoldQuery | None = None,
        void: m.NewVoid | None = None,
    ) -> m.Payment:
        """`released` is what the hold had left. `amount` is the hold's full amount."""
        return await self._move(target("POST /v1/holds/{id}/void", hold_id, query), key, void or {})

    async def dry_run(self, key: str, payment: m.NewPayment) -> m.DryRun:
        """Moves nothing, and leaves the key unused."""
        return await self._dry_run("POST /v1/dry-runs", key, payment)

    async def dry_run_hold(self, key: str, hold: m.NewHold) -> m.DryRun:
        return await self._dry_run("POST /v1/dry-runs/holds", key, hold)

    async def dry_run_split(self, key: str, split: m.NewSplit) -> m.DryRun:
        return await self._dry_run("POST /v1/dry-runs/splits", key, split)

    async def dry_run_refund(self, key: str, refund: m.NewRefund) -> m.DryRun:
        return await self._dry_run("POST /v1/dry-runs/refunds", key, refund)

    async def dry_run_capture(
        self, key: str, hold_id: str, capture: m.NewCapture, query: m.CaptureHoldQuery | None = None
    ) -> m.DryRun:
        """Gives the hash that an escrow's keys sign. So does `dry_run_void`."""
        request = target("POST /v1/dry-runs/holds/{id}/captures", hold_id, query)
        return cast(m.DryRun, await self._send(request, capture, checked_key(key)))

    async def dry_run_void(
        self, key: str, hold_id: str, query: m.VoidHoldQuery | None = None
    ) -> m.DryRun:
        request = target("POST /v1/dry-runs/holds/{id}/void", hold_id, query)
        return cast(m.DryRun, await self._send(request, {}, checked_key(key)))

    async def dry_run_transaction(self, key: str, transaction: m.NewTransaction) -> m.DryRun:
        return await self._dry_run("POST /v1/dry-runs/transactions", key, transaction)

    async def dry_run_reversal(
        self,
        key: str,
        transaction_id: str,
        reversal: m.NewReversal | None = None,
        query: m.CreateReversalQuery | None = None,
    ) -> m.DryRun:
        request = target("POST /v1/dry-runs/transactions/{id}/reversals", transaction_id, query)
        return cast(m.DryRun, await self._send(request, reversal or {}, checked_key(key)))

    async def rates(self, query: m.ListRatesQuery | None = None) -> m.RateList:
        """What dealers publish. Only a quote binds them."""
        return cast(m.RateList, await self._send(target("GET /v1/rates", query=query)))

    async def quote(self, quote: m.NewQuote) -> m.Quote:
        """Moves and reserves nothing. Pay it with `exchange` before it `expires`."""
        return cast(m.Quote, await self._send(target("POST /v1/quotes"), quote))

    async def exchange(self, key: str, exchange: m.NewExchange) -> m.Exchange:
        """Keep the key for a new quote. If an earlier one has paid, the code is `key_reused`."""
        return exchanged(await self._send(target("POST /v1/exchanges"), exchange, checked_key(key)))

    async def dry_run_exchange(self, key: str, exchange: m.NewExchange) -> m.DryRun:
        return await self._dry_run("POST /v1/dry-runs/exchanges", key, exchange)

    async def get_exchange(self, leg_id: str, query: m.GetExchangeQuery | None = None) -> m.Exchange:
        """By its id or that of any leg. It also returns a pending exchange: read `status`."""
        return cast(m.Exchange, await self._send(target("GET /v1/exchanges/{id}", leg_id, query)))

    async def send_message(self, message: m.NewMessage) -> m.RepliedMessage:
        """The reply can be a refusal. Without an `id`, the message gets a new one."""
        body = {**message, "id": message.get("id") or uuid4().hex}
        return cast(m.RepliedMessage, await self._send(target("POST /v1/messages"), body))

    async def check_payee(self, check: m.NewPayeeCheck) -> m.PayeeCheck:
        """Read `result`. `pay` makes the same check for a payment with `to` and `payee_name`."""
        return cast(m.PayeeCheck, await self._send(target("POST /v1/payee-checks"), check))

    async def create_customer(self, customer: m.NewCustomer) -> m.Opened:
        return cast(m.Opened, await self._send(target("POST /v1/customers"), customer))

    async def get_signers(self, customer: str) -> m.CustomerSigners:
        request = target("GET /v1/customers/{customer}/signers", customer)
        return cast(m.CustomerSigners, await self._send(request))

    async def change_signers(self, customer: str, order: m.NewSignersOrder) -> m.CustomerSigners:
        request = target("POST /v1/customers/{customer}/signers", customer)
        return cast(m.CustomerSigners, await self._send(request, order))

    async def dry_run_signers(self, customer: str, order: m.NewSignersOrder) -> m.SignersDryRun:
        request = target("POST /v1/dry-runs/customers/{customer}/signers", customer)
        return cast(m.SignersDryRun, await self._send(request, order))

    async def create_merchant(self, merchant: m.NewMerchant) -> m.Opened:
        return cast(m.Opened, await self._send(target("POST /v1/merchants"), merchant))

    async def get_customer(self, customer: str) -> m.Customer:
        return cast(m.Customer, await self._send(target("GET /v1/customers/{customer}", customer)))

    async def get_merchant(self, merchant: str) -> m.Merchant:
        return cast(m.Merchant, await self._send(target("GET /v1/merchants/{merchant}", merchant)))

    async def get_payment(self, payment_id: str, query: m.GetPaymentQuery | None = None) -> m.Payment:
        """It also returns a pending or refused payment: read `status`."""
        return cast(m.Payment, await self._send(target("GET /v1/payments/{id}", payment_id, query)))

    async def get_hold(self, hold_id: str, query: m.GetHoldQuery | None = None) -> m.Hold:
        return cast(m.Hold, await self._send(target("GET /v1/holds/{id}", hold_id, query)))

    async def get_idempotency_key(self, query: m.GetIdempotencyKeyQuery) -> m.KeyUse:
        """The first request with a key. `UnknownError` with the code `not_seen` if none is kept."""
        return cast(m.KeyUse, await self._send(target("GET /v1/idempotency-keys", query=query)))

    def payments(self, query: m.ListPaymentsQuery) -> AsyncGenerator[m.Payment, None]:
        """Newest first, through all pages. `limit` is the size of a page."""
        return self._list(target("GET /v1/payments", query={**query, "format": None}))

    def merchants(self, query: m.ListMerchantsQuery | None = None) -> AsyncGenerator[m.Merchant, None]:
        return self._list(target("GET /v1/merchants", query=query))

    async def statement(self, merchant: str, query: m.GetStatementQuery | None = None) -> bytes:
        """The whole file."""
        return await self._file(target("GET /v1/merchants/{merchant}/statement", merchant, query))

    async def get_customer_balance(
        self, customer: str, query: m.GetCustomerBalanceQuery
    ) -> m.PastBalance:
        """Balance and debt at a past time."""
        request = target("GET /v1/customers/{customer}/balance", customer, query)
        return cast(m.PastBalance, await self._send(request))

    async def get_merchant_balance(
        self, merchant: str, query: m.GetMerchantBalanceQuery
    ) -> m.PastBalance:
        """Balance and debt at a past time."""
        request = target("GET /v1/merchants/{merchant}/balance", merchant, query)
        return cast(m.PastBalance, await self._send(request))

    async def refund_split(
        self,
        split_id: str,
        texts: m.Annotation | None = None,
        query: m.RefundSplitQuery | None = None,
    ) -> m.SplitRefund:
        """What is left of all legs. It needs no key, and is not atomic: read `status`."""
        request = target("POST /v1/splits/{id}/refunds", split_id, query)
        return cast(m.SplitRefund, await self._send(request, texts or {}))

    async def get_split(self, split_id: str, query: m.GetSplitQuery | None = None) -> m.Split:
        return cast(m.Split, await self._send(target("GET /v1/splits/{id}", split_id, query)))

    async def get_refunds(self, payment_id: str, query: m.ListRefundsQuery | None = None) -> m.RefundList:
        request = target("GET /v1/payments/{id}/refunds", payment_id, query)
        return cast(m.RefundList, await self._send(request))

    async def payment_page(self, query: m.ListPaymentsQuery | None = None) -> m.PaymentList:
        """One page. Its `index` says how far an answer from the index reaches."""
        return cast(m.PaymentList, await self._send(target("GET /v1/payments", query=query)))

    def holds(self, query: m.ListHoldsQuery | None = None) -> AsyncGenerator[m.Hold, None]:
        return self._list(target("GET /v1/holds", query=query))

    async def hold_page(self, query: m.ListHoldsQuery | None = None) -> m.HoldList:
        return cast(m.HoldList, await self._send(target("GET /v1/holds", query=query)))

    async def erase_payment_texts(self, payment_id: str) -> None:
        await self._send(target("DELETE /v1/payments/{id}/texts", payment_id), parse=bytes)

    async def withdraw(self, key: str, withdrawal: m.NewWithdrawal) -> m.Withdrawal:
        """Use a key only once for an account. The later steps need none."""
        request = target("POST /v1/withdrawals")
        return cast(m.Withdrawal, await self._send(request, withdrawal, checked_key(key)))

    async def dry_run_withdrawal(self, key: str, withdrawal: m.NewWithdrawal) -> m.DryRun:
        request = target("POST /v1/dry-runs/withdrawals")
        return cast(m.DryRun, await self._send(request, withdrawal, checked_key(key)))

    async def mark_withdrawal_sent(
        self, withdrawal_id: str, transfer: m.BankTransfer | None = None
    ) -> m.Withdrawal:
        """Give the bank its order only if `replayed` is false. Otherwise ask the bank first."""
        request = target("POST /v1/withdrawals/{id}/sent", withdrawal_id)
        return cast(m.Withdrawal, await self._send(request, transfer or {}))

    async def return_withdrawal(
        self,
        withdrawal_id: str,
        texts: m.Annotation | None = None,
        query: m.ReturnWithdrawalQuery | None = None,
    ) -> m.Withdrawal:
        request = target("POST /v1/withdrawals/{id}/return", withdrawal_id, query)
        return cast(m.Withdrawal, await self._send(request, texts or {}))

    async def rebook_withdrawal(self, withdrawal_id: str) -> m.Withdrawal:
        """Books again what a restore of the cluster has lost."""
        request = target("POST /v1/withdrawals/{id}/rebook", withdrawal_id)
        return cast(m.Withdrawal, await self._send(request))

    async def get_withdrawal(self, withdrawal_id: str) -> m.Withdrawal:
        return cast(m.Withdrawal, await self._send(target("GET /v1/withdrawals/{id}", withdrawal_id)))

    def withdrawals(self, query: m.ListWithdrawalsQuery | None = None) -> AsyncGenerator[m.Withdrawal, None]:
        return self._list(target("GET /v1/withdrawals", query=query))

    def customers(self, query: m.ListCustomersQuery | None = None) -> AsyncGenerator[m.ListedCustomer, None]:
        return self._list(target("GET /v1/customers", query=query))

    async def customer_statement(
        self, customer: str, query: m.GetCustomerStatementQuery | None = None
    ) -> bytes:
        return await self._file(target("GET /v1/customers/{customer}/statement", customer, query))

    async def erase_customer_payment_texts(self, customer: str) -> None:
        await self._send(target("DELETE /v1/customers/{customer}/payment-texts", customer), parse=bytes)

    async def update_customer(self, customer: str, update: m.CustomerUpdate) -> m.AccountTexts:
        request = target("POST /v1/customers/{customer}", customer)
        return cast(m.AccountTexts, await self._send(request, update))

    async def freeze_customer(self, customer: str) -> m.StatusOfAccount:
        request = target("POST /v1/customers/{customer}/freeze", customer)
        return cast(m.StatusOfAccount, await self._send(request))

    async def unfreeze_customer(self, customer: str) -> m.StatusOfAccount:
        request = target("POST /v1/customers/{customer}/unfreeze", customer)
        return cast(m.StatusOfAccount, await self._send(request))

    async def close_customer(self, customer: str) -> m.StatusOfAccount:
        request = target("POST /v1/customers/{customer}/close", customer)
        return cast(m.StatusOfAccount, await self._send(request))

    async def erase_customer_texts(self, customer: str) -> None:
        await self._send(target("DELETE /v1/customers/{customer}/texts", customer), parse=bytes)

    async def update_merchant(self, merchant: str, update: m.MerchantUpdate) -> m.AccountTexts:
        request = target("POST /v1/merchants/{merchant}", merchant)
        return cast(m.AccountTexts, await self._send(request, update))

    async def freeze_merchant(self, merchant: str) -> m.StatusOfAccount:
        request = target("POST /v1/merchants/{merchant}/freeze", merchant)
        return cast(m.StatusOfAccount, await self._send(request))

    async def unfreeze_merchant(self, merchant: str) -> m.StatusOfAccount:
        request = target("POST /v1/merchants/{merchant}/unfreeze", merchant)
        return cast(m.StatusOfAccount, await self._send(request))

    async def close_merchant(self, merchant: str) -> m.StatusOfAccount:
        request = target("POST /v1/merchants/{merchant}/close", merchant)
        return cast(m.StatusOfAccount, await self._send(request))

    async def erase_merchant_texts(self, merchant: str) -> None:
        await self._send(target("DELETE /v1/merchants/{merchant}/texts", merchant), parse=bytes)

    async def erase_merchant_payment_texts(self, merchant: str) -> None:
        await self._send(target("DELETE /v1/merchants/{merchant}/payment-texts", merchant), parse=bytes)

    async def set_float(self, merchant: str, marks: m.MerchantFloat) -> m.MerchantFloat:
        request = target("POST /v1/merchants/{merchant}/float", merchant)
        return cast(m.MerchantFloat, await self._send(request, marks))

    async def create_merchant_key(self, merchant: str, rights: m.NewMerchantKey) -> m.ApiKey:
        """Only this reply has the `key`. The request is not repeated."""
        request = target("POST /v1/merchants/{merchant}/keys", merchant)
        return cast(m.ApiKey, await self._send(request, rights, is_repeatable=False))

    def merchant_keys(
        self, merchant: str, query: m.ListMerchantKeysQuery | None = None
    ) -> AsyncGenerator[m.ApiKey, None]:
        return self._list(target("GET /v1/merchants/{merchant}/keys", merchant, query))

    def api_keys(self, query: m.ListApiKeysQuery | None = None) -> AsyncGenerator[m.ApiKey, None]:
        return self._list(target("GET /v1/api-keys", query=query))

    async def revoke_api_key(self, key_id: str, query: m.RevokeApiKeyQuery | None = None) -> m.RevokedKey:
        request = target("DELETE /v1/api-keys/{id}", key_id, query)
        return cast(m.RevokedKey, await self._send(request, is_repeatable=False))

    async def get_customer_compliance(self, customer: str) -> m.CustomerCompliance:
        """Its level, tags, totals and restrictions."""
        request = target("GET /v1/customers/{customer}/compliance", customer)
        return cast(m.CustomerCompliance, await self._send(request))

    async def set_level(self, customer: str, level: m.NewLevel) -> m.CustomerCompliance:
        request = target("PUT /v1/customers/{customer}/level", customer)
        return cast(m.CustomerCompliance, await self._send(request, level))

    async def change_tags(self, customer: str, change: m.TagChange) -> m.CustomerCompliance:
        request = target("POST /v1/customers/{customer}/tags", customer)
        return cast(m.CustomerCompliance, await self._send(request, change))

    async def publish_policy(self, name: str, text: str) -> m.PolicyVersion:
        """`text` is TOML. After a `NotAcceptedError`, `problem["mistakes"]` has the lines."""
        version = m.NewPolicyVersion(name=name, text=text)
        return cast(m.PolicyVersion, await self._send(target("POST /v1/policies"), version))

    def policies(self) -> AsyncGenerator[m.Policy, None]:
        return self._list(target("GET /v1/policies"))

    def policy_versions(
        self, name: str, query: m.ListPolicyVersionsQuery | None = None
    ) -> AsyncGenerator[m.PolicyVersion, None]:
        return self._list(target("GET /v1/policies/{name}/versions", name, query))

    def policy_releases(
        self, name: str, query: m.ListPolicyReleasesQuery | None = None
    ) -> AsyncGenerator[m.PolicyRelease, None]:
        return self._list(target("GET /v1/policies/{name}/releases", name, query))

    async def release_policy(self, name: str, release: m.NewPolicyRelease) -> m.Policy:
        """It replaces the policy's release before it."""
        return cast(m.Policy, await self._send(target("PUT /v1/policies/{name}/release", name), release))

    async def withdraw_policy(self, name: str) -> m.Policy:
        return cast(m.Policy, await self._send(target("DELETE /v1/policies/{name}/release", name)))

    async def get_payment_policies(
        self, payment_id: str, query: m.GetPaymentPoliciesQuery | None = None
    ) -> m.PaymentPolicies:
        request = target("GET /v1/payments/{id}/policies", payment_id, query)
        return cast(m.PaymentPolicies, await self._send(request))

    async def dry_run_order(self, order: m.NewOrder) -> m.OrderDryRun:
        """Gives the hash that the regulator's keys sign."""
        return cast(m.OrderDryRun, await self._send(target("POST /v1/dry-runs/orders"), order))

    async def submit_order(self, order: m.NewOrder) -> m.RegulatorOrder:
        """Repeating it changes nothing, so it needs no key."""
        return cast(m.RegulatorOrder, await self._send(target("POST /v1/orders"), order))

    def orders(self, query: m.ListOrdersQuery | None = None) -> AsyncGenerator[m.RegulatorOrder, None]:
        return self._list(target("GET /v1/orders", query=query))

    async def order_proof(self, operation: str, account: str) -> bytes:
        """A file for `tributary proofs verify`."""
        query = {"account": account}
        return await self._file(target("GET /v1/orders/{operation}/proof", operation, query))

    async def add_document(self, document: m.NewDocument) -> m.DocumentRecord:
        """Repeating it changes nothing, so it needs no key. The same holds for the next two."""
        return cast(m.DocumentRecord, await self._send(target("POST /v1/records"), document))

    async def confirm_document(self, subject: str, fingerprint: str) -> m.DocumentRecord:
        request = target("POST /v1/records/{subject}/confirmations", subject)
        return cast(m.DocumentRecord, await self._send(request, {"document": fingerprint}))

    async def withdraw_document(self, subject: str, fingerprint: str) -> m.DocumentRecord:
        """This is final."""
        request = target("POST /v1/records/{subject}/withdrawals", subject)
        return cast(m.DocumentRecord, await self._send(request, {"document": fingerprint}))

    async def get_record(self, subject: str) -> m.DocumentRecord:
        return cast(m.DocumentRecord, await self._send(target("GET /v1/records/{subject}", subject)))

    def records(self, query: m.ListRecordsQuery | None = None) -> AsyncGenerator[m.DocumentRecord, None]:
        return self._list(target("GET /v1/records", query=query))

    async def record_proof(self, subject: str) -> bytes:
        """A file for `tributary proofs verify`."""
        return await self._file(target("GET /v1/records/{subject}/proof", subject))

    async def get_payment_document(
        self, payment_id: str, query: m.GetPaymentDocumentQuery | None = None
    ) -> m.PaymentDocument:
        request = target("GET /v1/payments/{id}/document", payment_id, query)
        return cast(m.PaymentDocument, await self._send(request))

    async def payment_document_proof(self, payment_id: str) -> bytes:
        """A file for `tributary proofs verify`."""
        return await self._file(target("GET /v1/payments/{id}/document/proof", payment_id))

    async def event_page(self, query: m.ListEventsQuery | None = None) -> m.EventList:
        """Oldest first. Give its `cursor` as `after` for the next page."""
        return cast(m.EventList, await self._send(target("GET /v1/events", query=query)))

    def stream_events(self, query: m.ListEventsQuery | None = None) -> AsyncGenerator[m.Event, None]:
        """Endless. Without `after` or `from`, it begins when the iteration does.

        It reconnects after the last event. It raises if that fails until the deadline.
        """
        return self._follow(target("GET /v1/events", query=query))

    def schemes(self) -> AsyncGenerator[m.Scheme, None]:
        return self._list(target("GET /v1/schemes"))

    def positions(self, query: m.ListPositionsQuery | None = None) -> AsyncGenerator[m.Position, None]:
        return self._list(target("GET /v1/positions", query=query))

    async def get_headroom(self, query: m.GetHeadroomQuery) -> m.Headroom:
        return cast(m.Headroom, await self._send(target("GET /v1/headroom", query=query)))

    def windows(self, query: m.ListWindowsQuery) -> AsyncGenerator[m.ClearingWindow, None]:
        """Newest first, through all pages."""
        return self._list(target("GET /v1/windows", query=query))

    async def get_window(self, currency: str, number: int) -> m.ClearingWindow:
        request = target("GET /v1/windows/{number}", str(number), {"currency": currency})
        return cast(m.ClearingWindow, await self._send(request))

    async def window_file(self, currency: str, number: int, format: Literal["csv", "pacs.009"]) -> bytes:
        query = {"currency": currency, "format": format}
        return await self._file(target("GET /v1/windows/{number}", str(number), query))

    async def window_proof(self, currency: str, number: int) -> bytes:
        """A file for `tributary proofs verify`."""
        query = {"currency": currency}
        return await self._file(target("GET /v1/windows/{number}/proof", str(number), query))

    async def get_supply(self, currency: str) -> m.Supply:
        return cast(m.Supply, await self._send(target("GET /v1/assets/{currency}/supply", currency)))

    async def supply_proof(self, currency: str) -> bytes:
        """A file for `tributary proofs verify`."""
        return await self._file(target("GET /v1/assets/{currency}/supply/proof", currency))

    async def confirm_wire(self, wire: m.Wire) -> m.ConfirmedWire:
        """For the agent, like the next two. Repeating any of them changes nothing."""
        return cast(m.ConfirmedWire, await self._send(target("POST /v1/wires"), wire))

    async def close_window(self, currency: str, number: int) -> m.ClearingWindow:
        closing = m.NewClosing(currency=currency, number=number)
        return cast(m.ClearingWindow, await self._send(target("POST /v1/windows"), closing))

    async def release_window(self, currency: str, number: int) -> m.ClearingWindow:
        """Wire a creditor only if its `transfer` is `released` afterwards."""
        request = target("POST /v1/windows/{number}/releases", str(number))
        return cast(m.ClearingWindow, await self._send(request, {"currency": currency}))

    async def clearing_event_page(
        self, query: m.ListClearingEventsQuery | None = None
    ) -> m.ClearingEventList:
        return cast(m.ClearingEventList, await self._send(target("GET /v1/clearing-events", query=query)))

    def stream_clearing_events(
        self, query: m.ListClearingEventsQuery | None = None
    ) -> AsyncGenerator[m.ClearingEvent, None]:
        """As `stream_events`."""
        return self._follow(target("GET /v1/clearing-events", query=query))

    def screening_hits(
        self, query: m.ListScreeningHitsQuery | None = None
    ) -> AsyncGenerator[m.ScreeningHit, None]:
        """Newest first, through all pages."""
        return self._list(target("GET /v1/screening-hits", query=query))

    async def get_screening_hit(self, hit_id: str) -> m.ScreeningHit:
        return cast(m.ScreeningHit, await self._send(target("GET /v1/screening-hits/{id}", hit_id)))

    async def decide_screening_hit(self, hit_id: str, decision: m.NewHitDecision) -> m.ScreeningHit:
        request = target("POST /v1/screening-hits/{id}/decisions", hit_id)
        return cast(m.ScreeningHit, await self._send(request, decision))

    def alerts(self, query: m.ListAlertsQuery | None = None) -> AsyncGenerator[m.Alert, None]:
        """Through all pages: newest first, or with `after` oldest first."""
        return self._list(target("GET /v1/alerts", query=query))

    async def get_alert(self, alert_id: str) -> m.Alert:
        return cast(m.Alert, await self._send(target("GET /v1/alerts/{id}", alert_id)))

    async def close_alert(self, alert_id: str, decision: m.NewAlertDecision) -> m.Alert:
        """With `block`, it also freezes the account."""
        request = target("POST /v1/alerts/{id}/decisions", alert_id)
        return cast(m.Alert, await self._send(request, decision))

    async def create_webhook(self, webhook: m.NewWebhook, key: str | None = None) -> m.Webhook:
        """Only this reply has the `secret`. It is repeated only with an idempotency key."""
        return cast(m.Webhook, await self._send_once(target("POST /v1/webhooks"), webhook, key))

    def webhooks(self, query: m.ListWebhooksQuery | None = None) -> AsyncGenerator[m.Webhook, None]:
        return self._list(target("GET /v1/webhooks", query=query))

    async def get_webhook(self, webhook_id: str) -> m.Webhook:
        return cast(m.Webhook, await self._send(target("GET /v1/webhooks/{id}", webhook_id)))

    def deliveries(
        self, webhook_id: str, query: m.ListDeliveriesQuery | None = None
    ) -> AsyncGenerator[m.Delivery, None]:
        return self._list(target("GET /v1/webhooks/{id}/deliveries", webhook_id, query))

    async def replay_webhook(
        self, webhook_id: str, replay: m.NewReplay, key: str | None = None
    ) -> m.Webhook:
        request = target("POST /v1/webhooks/{id}/replays", webhook_id)
        return cast(m.Webhook, await self._send_once(request, replay, key))

    async def rotate_webhook_secret(
        self, webhook_id: str, rotation: m.NewRotation | None = None, key: str | None = None
    ) -> m.Webhook:
        """Only this reply has the new `secret`. The old one signs too, until the overlap ends."""
        request = target("POST /v1/webhooks/{id}/rotations", webhook_id)
        return cast(m.Webhook, await self._send_once(request, rotation or {}, key))

    async def test_webhook(self, webhook_id: str) -> m.Delivery:
        request = target("POST /v1/webhooks/{id}/tests", webhook_id)
        return cast(m.Delivery, await self._send(request, is_repeatable=False))

    async def delete_webhook(self, webhook_id: str) -> None:
        await self._send(target("DELETE /v1/webhooks/{id}", webhook_id), parse=bytes, is_repeatable=False)

    async def _file(self, request: str) -> bytes:
        return cast(bytes, await self._send(request, parse=bytes))

    async def _send_once(self, request: str, body: object, key: str | None) -> Any:
        """It takes effect once: by its key, or because it is not repeated."""
        if key is not None:
            return await self._send(request, body, checked_key(key))
        return await self._send(request, body, is_repeatable=False)

    async def _move(self, request: str, key: str, body: object) -> m.Payment:
        return moved(await self._send(request, body, checked_key(key)))

    async def _dry_run(self, route: m.Route, key: str, body: object) -> m.DryRun:
        return cast(m.DryRun, await self._send(target(route), body, checked_key(key)))
