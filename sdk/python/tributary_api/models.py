"""Generated from gateway/openapi.json by `cargo xtask sdks --write`. Do not edit."""

from typing import Any, Literal, NotRequired, TypeAlias, TypedDict

AMOUNTS = frozenset(["fee_max", "blocked_amount", "paid_today", "paid_this_month", "received_today", "received_this_month", "amount", "available", "balance", "float", "held", "on_its_way", "paid_in", "paid_out", "received", "refunded", "refunded_before", "released", "remaining", "carried", "cover", "headroom", "issued", "lowest", "net", "paid", "position", "redeemed", "reserved", "supply", "supply_max", "amount_refunded", "captured", "float_low_mark", "float_target", "limit_amount", "send_amount", "receive_amount", "receive_max", "debt", "limit", "written_off", "written_off_before", "transferred"])

AccountTexts = TypedDict("AccountTexts", {
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name_text": NotRequired['str | None'],
    "sees_customers": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
})

AccountType: TypeAlias = 'Literal["customer", "merchant", "issuer"]'

Alert = TypedDict("Alert", {
    "account": 'str',
    "blocked": 'bool',
    "currency": 'str',
    "cursor": 'str',
    "decision": NotRequired['Decision'],
    "id": 'str',
    "limit_amount": NotRequired['int | None'],
    "pattern": 'str',
    "payment_count": 'int',
    "payments": 'list[AlertPayment]',
    "state": 'str',
    "time": 'str',
})

AlertEvent = TypedDict("AlertEvent", {
    "cursor": 'str',
    "data": 'Alert',
    "id": 'str',
    "timestamp": 'str',
    "type": 'str',
})

AlertList = TypedDict("AlertList", {
    "data": 'list[Alert]',
    "next": NotRequired['str | None'],
})

AlertPayment = TypedDict("AlertPayment", {
    "amount": 'int',
    "id": 'str',
    "payee": 'str',
    "payer": 'str',
    "time": 'str',
})

AmountLimit = TypedDict("AmountLimit", {
    "amount": 'int',
    "currency": 'str',
})

Annotation = TypedDict("Annotation", {
    "description": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
})

ApiKey = TypedDict("ApiKey", {
    "created": 'str',
    "created_by": NotRequired['str | None'],
    "id": 'str',
    "key": NotRequired['str | None'],
    "limits": 'list[AmountLimit]',
    "merchant": NotRequired['str | None'],
    "name": 'str',
    "scopes": 'list[str]',
})

ApiKeyList = TypedDict("ApiKeyList", {
    "data": 'list[ApiKey]',
    "next": NotRequired['str | None'],
})

AppliedPolicy = TypedDict("AppliedPolicy", {
    "owner": 'PolicyOwner',
    "policy": 'str',
    "version": 'int',
})

Asset = TypedDict("Asset", {
    "currency": 'str',
    "decimals": 'int',
})

AssetList = TypedDict("AssetList", {
    "data": 'list[Asset]',
})

BankTransfer = TypedDict("BankTransfer", {
    "already_sent": NotRequired['bool | None'],
    "bank_reference": NotRequired['str | None'],
})

BatchResult = TypedDict("BatchResult", {
    "payment": NotRequired['Payment | None'],
    "problem": NotRequired['Problem | None'],
    "status": 'int',
})

BatchResults = TypedDict("BatchResults", {
    "results": 'list[BatchResult]',
})

ChosenLeg = TypedDict("ChosenLeg", {
    "amount": NotRequired['int'],
    "label": NotRequired['str | None'],
    "leg": NotRequired['str | None'],
})

ClearingDetails = TypedDict("ClearingDetails", {
    "cover": NotRequired['int | None'],
    "currency": 'str',
    "headroom": NotRequired['int | None'],
    "member": NotRequired['str | None'],
    "net": NotRequired['int | None'],
    "window": NotRequired['int | None'],
    "wire": NotRequired['Wire'],
})

ClearingEvent = TypedDict("ClearingEvent", {
    "cursor": 'str',
    "data": 'ClearingDetails',
    "id": 'str',
    "timestamp": 'str',
    "type": 'str',
})

ClearingEventList = TypedDict("ClearingEventList", {
    "cursor": 'str',
    "data": 'list[ClearingEvent]',
    "has_more": 'bool',
    "next": 'str',
})

ClearingProofFile = TypedDict("ClearingProofFile", {
    "clearing": 'dict[str, Any]',
})

ClearingWindow = TypedDict("ClearingWindow", {
    "agent": 'str',
    "closed": 'str',
    "currency": 'str',
    "late_chains": NotRequired['list[int] | None'],
    "lines": 'list[WindowLine]',
    "number": 'int',
    "opened": 'str',
})

ConfirmedWire = TypedDict("ConfirmedWire", {
    "replayed": 'bool',
    "wire": 'Wire',
})

CreditLine = TypedDict("CreditLine", {
    "debt": 'int',
    "lender": 'str',
    "limit": 'int',
    "written_off": 'int',
})

Customer = TypedDict("Customer", {
    "blocked_amount": NotRequired['int | None'],
    "credit_line": NotRequired['CreditLine'],
    "debt": NotRequired['int | None'],
    "is_blocked": NotRequired['bool | None'],
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name_text": NotRequired['str | None'],
    "sees_customers": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
    "available": 'int',
    "balance": 'int',
    "currency": 'str',
    "held": 'int',
    "id": 'str',
    "name": NotRequired['str | None'],
    "status": 'str',
})

CustomerCompliance = TypedDict("CustomerCompliance", {
    "blocked_amount": 'int',
    "evidence": NotRequired['str | None'],
    "id": 'str',
    "is_blocked": 'bool',
    "level": 'int',
    "policies": 'list[AppliedPolicy]',
    "tags": 'list[str]',
    "totals": NotRequired['CustomerTotals'],
})

CustomerList = TypedDict("CustomerList", {
    "data": 'list[ListedCustomer]',
    "next": NotRequired['str | None'],
    "texts_missing": NotRequired['bool | None'],
})

CustomerSigners = TypedDict("CustomerSigners", {
    "reset": NotRequired['OpenReset | None'],
    "signers": NotRequired['SignerKeys | None'],
    "version": NotRequired['int | None'],
})

CustomerTotals = TypedDict("CustomerTotals", {
    "paid_this_month": 'int',
    "paid_today": 'int',
    "received_this_month": 'int',
    "received_today": 'int',
})

CustomerUpdate = TypedDict("CustomerUpdate", {
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
})

Dealer = TypedDict("Dealer", {
    "institution": 'int',
    "key": 'str',
})

Decision = TypedDict("Decision", {
    "by": 'str',
    "reason": 'str',
    "time": 'str',
})

Delivery = TypedDict("Delivery", {
    "attempt": 'int',
    "before": 'str',
    "cursor": 'str',
    "error": NotRequired['str | None'],
    "event": 'str',
    "event_count": NotRequired['int | None'],
    "milliseconds": 'int',
    "status": NotRequired['int | None'],
    "time": 'str',
})

DeliveryList = TypedDict("DeliveryList", {
    "data": 'list[Delivery]',
})

DocumentAnswer = TypedDict("DocumentAnswer", {
    "document": 'str',
})

DocumentProofFile = TypedDict("DocumentProofFile", {
    "payment": 'dict[str, Any]',
})

DocumentRecord = TypedDict("DocumentRecord", {
    "documents": 'list[RecordedDocument]',
    "entries": 'list[RecordEntry]',
    "subject": 'str',
})

DryRun = TypedDict("DryRun", {
    "approval_expires_ms": NotRequired['int | None'],
    "approval_hash": NotRequired['str | None'],
    "approvals": NotRequired['list[NeededApproval] | None'],
    "fees": NotRequired['list[DueFee] | None'],
    "id": 'str',
    "is_covered": NotRequired['bool | None'],
    "joint_expires_ms": NotRequired['int | None'],
    "joint_hash": NotRequired['str | None'],
    "payee": 'str',
    "payee_type": 'AccountType',
    "payer": 'str',
    "payer_type": 'AccountType',
    "refusal": NotRequired['str | None'],
    "rule": NotRequired['PolicyRule'],
    "signing_hash": 'str',
    "warning": NotRequired['str | None'],
})

DueFee = TypedDict("DueFee", {
    "amount": 'int',
    "payee": 'str',
})

Event = TypedDict("Event", {
    "chain": 'int',
    "cursor": 'str',
    "data": 'Payment',
    "id": 'str',
    "restore": NotRequired['Restore'],
    "timestamp": 'str',
    "type": 'str',
})

EventList = TypedDict("EventList", {
    "cursor": 'str',
    "data": 'list[Event]',
    "has_more": 'bool',
    "index": NotRequired['IndexCoverage'],
    "next": 'str',
})

Exchange = TypedDict("Exchange", {
    "payee": 'str',
    "payee_type": 'AccountType',
    "payer": 'str',
    "payer_type": 'AccountType',
    "rate": 'str',
    "receive_amount": 'int',
    "receive_currency": 'str',
    "send_amount": 'int',
    "send_currency": 'str',
    "amount_refunded": NotRequired['int | None'],
    "fees": NotRequired['list[Fee] | None'],
    "fees_missing": NotRequired['bool | None'],
    "id": 'str',
    "legs": 'list[Payment]',
    "replayed": NotRequired['bool | None'],
    "status": 'Status',
    "url": NotRequired['str | None'],
})

Fee = TypedDict("Fee", {
    "amount": 'int',
    "id": 'str',
    "payee": 'str',
})

Headroom = TypedDict("Headroom", {
    "cover": 'int',
    "currency": 'str',
    "day": 'list[HeadroomQuarter]',
    "headroom": 'int',
    "is_low": 'bool',
    "member": 'str',
    "position": 'int',
    "reserved": 'int',
})

HeadroomQuarter = TypedDict("HeadroomQuarter", {
    "lowest": 'int',
    "start": 'str',
})

HitEffects = TypedDict("HitEffects", {
    "account": NotRequired['str | None'],
    "account_status": NotRequired['str | None'],
    "escrows": 'list[OpenEscrow]',
    "escrows_missing": 'bool',
    "frozen_by": NotRequired['str | None'],
    "stops_account": 'bool',
    "transfers": 'list[str]',
})

Hold = TypedDict("Hold", {
    "amount": 'int',
    "captured": NotRequired['int | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "escrow": NotRequired['HoldEscrow'],
    "escrow_missing": NotRequired['bool | None'],
    "fees": NotRequired['list[Fee] | None'],
    "fees_missing": NotRequired['bool | None'],
    "id": 'str',
    "is_open": 'bool',
    "metadata": NotRequired['dict[str, str] | None'],
    "payee": 'str',
    "payee_details": NotRequired['PartyDetails'],
    "payee_type": 'AccountType',
    "payer": 'str',
    "payer_details": NotRequired['PartyDetails'],
    "payer_type": 'AccountType',
    "reference": 'str',
    "reference_text": NotRequired['str | None'],
    "released": NotRequired['int | None'],
    "remaining": 'int',
    "state": NotRequired['str | None'],
    "texts_erased": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
    "until": 'str',
})

HoldEscrow = TypedDict("HoldEscrow", {
    "document": NotRequired['str | None'],
    "keys": 'list[str]',
    "threshold": 'int',
})

HoldList = TypedDict("HoldList", {
    "data": 'list[Hold]',
    "index": 'IndexCoverage',
    "next": NotRequired['str | None'],
})

IndexCoverage = TypedDict("IndexCoverage", {
    "since": 'str',
    "until": 'str',
})

Institution = TypedDict("Institution", {
    "id": 'int',
    "name": 'str',
})

InstitutionList = TypedDict("InstitutionList", {
    "data": 'list[Institution]',
})

Iso20022Inbox = TypedDict("Iso20022Inbox", {
    "data": 'list[Iso20022Message]',
})

Iso20022Message = TypedDict("Iso20022Message", {
    "account": 'str',
    "document": 'str',
    "from": 'int',
    "id": 'str',
    "payment": NotRequired['str | None'],
    "received": 'int',
    "type": 'str',
    "uetr": 'str',
})

KeyUse = TypedDict("KeyUse", {
    "code": 'str',
    "id": 'str',
    "kept_until": 'str',
    "payer": 'str',
    "payer_type": 'AccountType',
    "status": 'Status',
    "url": 'str',
})

Kind: TypeAlias = 'Literal["payment", "payout", "transfer", "issue", "redeem"]'

LegRefund = TypedDict("LegRefund", {
    "amount": 'int',
    "leg": 'str',
    "payee": 'str',
    "problem": NotRequired['Problem'],
    "refund": NotRequired['Payment'],
    "status": 'LegStatus',
})

LegStatus: TypeAlias = 'Literal["refunded", "already_refunded", "pending", "refused", "not_accepted", "unknown"]'

LiftedOrder = TypedDict("LiftedOrder", {
    "id": 'str',
    "regulator": 'str',
})

ListedCustomer = TypedDict("ListedCustomer", {
    "blocked_amount": NotRequired['int | None'],
    "credit_line": NotRequired['CreditLine'],
    "debt": NotRequired['int | None'],
    "is_blocked": NotRequired['bool | None'],
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name_text": NotRequired['str | None'],
    "sees_customers": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
    "balance": 'int',
    "currency": 'str',
    "id": 'str',
    "name": NotRequired['str | None'],
    "status": 'str',
})

ListedParty = TypedDict("ListedParty", {
    "entry": 'int',
    "kind": 'str',
    "main_name": 'str',
    "name": 'str',
    "programs": 'str',
    "remarks": 'str',
})

Merchant = TypedDict("Merchant", {
    "blocked_amount": NotRequired['int | None'],
    "credit_line": NotRequired['CreditLine'],
    "debt": NotRequired['int | None'],
    "is_blocked": NotRequired['bool | None'],
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name_text": NotRequired['str | None'],
    "sees_customers": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
    "available": 'int',
    "balance": 'int',
    "currency": 'str',
    "float": 'int',
    "float_low_mark": 'int',
    "float_target": 'int',
    "id": 'str',
    "name": 'str',
    "on_its_way": NotRequired['int | None'],
    "paid_in": 'int',
    "paid_out": 'int',
    "received": 'int',
    "refunded": 'int',
    "status": 'str',
    "transferred": NotRequired['int | None'],
})

MerchantFloat = TypedDict("MerchantFloat", {
    "float_low_mark": NotRequired['int'],
    "float_target": 'int',
})

MerchantList = TypedDict("MerchantList", {
    "data": 'list[Merchant]',
    "next": NotRequired['str | None'],
})

MerchantUpdate = TypedDict("MerchantUpdate", {
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "sees_customers": NotRequired['bool | None'],
})

Message = TypedDict("Message", {
    "base64": NotRequired['str | None'],
    "from": 'int',
    "id": 'str',
    "key": 'str',
    "signature": 'str',
    "text": NotRequired['str | None'],
    "to": 'int',
    "topic": 'str',
})

MessageEvent = TypedDict("MessageEvent", {
    "data": 'Message',
    "id": 'str',
    "timestamp": 'str',
    "type": 'str',
})

MessageReply = TypedDict("MessageReply", {
    "base64": NotRequired['str | None'],
    "is_refusal": 'bool',
    "key": 'str',
    "signature": 'str',
    "text": NotRequired['str | None'],
})

Mistake = TypedDict("Mistake", {
    "line": 'int',
    "text": 'str',
})

NeededApproval = TypedDict("NeededApproval", {
    "keys": 'list[str]',
    "rule": NotRequired['PolicyRule'],
    "threshold": 'int',
})

NewAlertDecision = TypedDict("NewAlertDecision", {
    "block": NotRequired['bool'],
    "reason": 'str',
})

NewCapture = TypedDict("NewCapture", {
    "amount": 'int',
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "id": NotRequired['str | None'],
    "legs": NotRequired['list[NewLeg] | None'],
    "metadata": NotRequired['dict[str, str] | None'],
})

NewClosing = TypedDict("NewClosing", {
    "currency": 'str',
    "number": 'int',
})

NewCreditLine = TypedDict("NewCreditLine", {
    "account": 'TypedAccount',
    "currency": 'str',
    "lender": 'str',
    "limit": 'int',
})

NewCustomer = TypedDict("NewCustomer", {
    "beside": NotRequired['str | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name": 'str',
    "owner": NotRequired['str | None'],
    "purpose": NotRequired['str | None'],
})

NewDocument = TypedDict("NewDocument", {
    "document": 'str',
    "needs": NotRequired['list[str]'],
    "subject": 'str',
})

NewExchange = TypedDict("NewExchange", {
    "approval": NotRequired['PaymentSignatures | None'],
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "quote": 'str',
    "reference": NotRequired['str | None'],
    "refund_of": NotRequired['str | None'],
    "refunded_before": NotRequired['int | None'],
})

NewHitDecision = TypedDict("NewHitDecision", {
    "reason": 'str',
    "state": 'str',
})

NewHold = TypedDict("NewHold", {
    "amount": 'int',
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "escrow": NotRequired['HoldEscrow | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "payee": 'str',
    "payee_type": NotRequired['AccountType | None'],
    "payer": 'str',
    "payer_type": NotRequired['AccountType | None'],
    "reference": NotRequired['str | None'],
    "seconds": 'int',
})

NewLeg = TypedDict("NewLeg", {
    "amount": 'int',
    "payee": 'str',
    "payee_type": NotRequired['AccountType | None'],
})

NewLevel = TypedDict("NewLevel", {
    "evidence": NotRequired['str | None'],
    "level": 'int',
})

NewMerchant = TypedDict("NewMerchant", {
    "currency": 'str',
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name": 'str',
})

NewMerchantKey = TypedDict("NewMerchantKey", {
    "limits": NotRequired['list[AmountLimit]'],
    "name": 'str',
    "refunds": NotRequired['bool'],
})

NewMessage = TypedDict("NewMessage", {
    "base64": NotRequired['str | None'],
    "id": NotRequired['str | None'],
    "text": NotRequired['str | None'],
    "to": 'str',
    "topic": 'str',
})

NewOrder = TypedDict("NewOrder", {
    "amount": NotRequired['int | None'],
    "customer": NotRequired['str | None'],
    "document": 'str',
    "expires_ms": NotRequired['int | None'],
    "id": 'str',
    "lifts": NotRequired['LiftedOrder | None'],
    "measure": 'OrderMeasure',
    "merchant": NotRequired['str | None'],
    "regulator": 'str',
    "signatures": NotRequired['list[SignerSignature]'],
    "to": NotRequired['str | None'],
})

NewPayeeCheck = TypedDict("NewPayeeCheck", {
    "payee_name": 'str',
    "to": 'str',
})

NewPayment = TypedDict("NewPayment", {
    "amount": 'int',
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "idempotency_key": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "kind": NotRequired['Kind'],
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "payee": NotRequired['str | None'],
    "payee_name": NotRequired['str | None'],
    "payee_type": NotRequired['AccountType | None'],
    "payer": NotRequired['str | None'],
    "payer_type": NotRequired['AccountType | None'],
    "reference": NotRequired['str | None'],
    "to": NotRequired['str | None'],
})

NewPayments: TypeAlias = 'NewPayment | list[NewPayment]'

NewPolicyRelease = TypedDict("NewPolicyRelease", {
    "canary": NotRequired['PolicyCanary | None'],
    "currency": NotRequired['str | None'],
    "slots": NotRequired['PolicySlots | None'],
    "version": NotRequired['int | None'],
})

NewPolicyVersion = TypedDict("NewPolicyVersion", {
    "name": 'str',
    "text": 'str',
})

NewQuote = TypedDict("NewQuote", {
    "payee": NotRequired['str | None'],
    "payee_type": NotRequired['AccountType | None'],
    "payer": NotRequired['str | None'],
    "payer_type": NotRequired['AccountType | None'],
    "receive_amount": NotRequired['int | None'],
    "receive_currency": NotRequired['str | None'],
    "refund_of": NotRequired['str | None'],
    "send_amount": NotRequired['int | None'],
    "send_currency": NotRequired['str | None'],
})

NewRefund = TypedDict("NewRefund", {
    "amount": NotRequired['int'],
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": NotRequired['str | None'],
    "customer": NotRequired['str | None'],
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "payment": 'str',
    "reference": NotRequired['str | None'],
    "refunded_before": NotRequired['int | None'],
    "returned_by": NotRequired['str | None'],
})

NewRelease = TypedDict("NewRelease", {
    "currency": 'str',
})

NewReplay = TypedDict("NewReplay", {
    "after": NotRequired['str | None'],
    "from": NotRequired['str | None'],
})

NewReversal = TypedDict("NewReversal", {
    "approval": NotRequired['PaymentSignatures | None'],
    "credit": NotRequired['bool | None'],
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "legs": NotRequired['list[ChosenLeg]'],
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
})

NewRotation = TypedDict("NewRotation", {
    "overlap_seconds": NotRequired['int | None'],
})

NewSignersOrder = TypedDict("NewSignersOrder", {
    "action": 'SignersAction',
    "allowed_from_ms": NotRequired['int | None'],
    "document": NotRequired['str | None'],
    "signatures": NotRequired['list[SignerSignature]'],
    "signers": NotRequired['SignerKeys | None'],
    "version": 'int',
})

NewSplit = TypedDict("NewSplit", {
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "legs": 'list[NewLeg]',
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "payer": 'str',
    "payer_type": NotRequired['AccountType | None'],
    "reference": NotRequired['str | None'],
})

NewTransaction = TypedDict("NewTransaction", {
    "account": 'TypedAccount',
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "document": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "legs": 'list[NewTransactionLeg]',
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "reference": NotRequired['str | None'],
})

NewTransactionLeg = TypedDict("NewTransactionLeg", {
    "amount": 'int',
    "credit": NotRequired['bool | None'],
    "hold": NotRequired['str | None'],
    "label": 'str',
    "payee": 'TypedAccount',
    "payer": 'TypedAccount',
})

NewVoid = TypedDict("NewVoid", {
    "approval": NotRequired['PaymentSignatures | None'],
    "id": NotRequired['str | None'],
})

NewWebhook = TypedDict("NewWebhook", {
    "after": NotRequired['str | None'],
    "alerts": NotRequired['bool'],
    "batch_size": NotRequired['int | None'],
    "chain": NotRequired['int | None'],
    "clearing": NotRequired['bool'],
    "customer": NotRequired['str | None'],
    "from": NotRequired['str | None'],
    "merchant": NotRequired['str | None'],
    "topics": NotRequired['list[str] | None'],
    "types": NotRequired['list[str] | None'],
    "url": 'str',
})

NewWithdrawal = TypedDict("NewWithdrawal", {
    "amount": 'int',
    "approval": NotRequired['PaymentSignatures | None'],
    "currency": 'str',
    "customer": NotRequired['str | None'],
    "description": NotRequired['str | None'],
    "fee_max": NotRequired['int | None'],
    "id": NotRequired['str | None'],
    "joint_signature": NotRequired['PaymentSignatures | None'],
    "merchant": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "owner_signature": NotRequired['str | None'],
    "reference": NotRequired['str | None'],
})

NewWriteOff = TypedDict("NewWriteOff", {
    "account": 'TypedAccount',
    "amount": 'int',
    "currency": 'str',
    "written_off_before": 'int',
})

OpenEscrow = TypedDict("OpenEscrow", {
    "currency": 'str',
    "id": 'str',
    "payee": 'str',
    "remaining": 'int',
    "until": 'str',
})

OpenReset = TypedDict("OpenReset", {
    "allowed_from_ms": 'int',
    "document": 'str',
    "signers": 'SignerKeys',
})

Opened = TypedDict("Opened", {
    "blocked_amount": NotRequired['int | None'],
    "credit_line": NotRequired['CreditLine'],
    "debt": NotRequired['int | None'],
    "is_blocked": NotRequired['bool | None'],
    "description": NotRequired['str | None'],
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name_text": NotRequired['str | None'],
    "sees_customers": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
    "currency": 'str',
    "id": 'str',
    "name": 'str',
    "status": 'str',
})

OrderDryRun = TypedDict("OrderDryRun", {
    "account": 'str',
    "expires_ms": 'int',
    "keys": 'list[str]',
    "signing_hash": 'str',
    "threshold": 'int',
})

OrderList = TypedDict("OrderList", {
    "data": 'list[RegulatorOrder]',
    "next": NotRequired['str | None'],
})

OrderMeasure: TypeAlias = 'Literal["block", "block_amount", "seize", "lift"]'

OrderProofFile = TypedDict("OrderProofFile", {
    "outcome": 'dict[str, Any]',
})

OtherLeg = TypedDict("OtherLeg", {
    "amount": 'int',
    "id": 'str',
    "payee": 'str',
})

Outcome: TypeAlias = 'Literal["refused", "not_accepted", "unknown"]'

PartyDetails = TypedDict("PartyDetails", {
    "display_name": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "name": NotRequired['str | None'],
})

PastBalance = TypedDict("PastBalance", {
    "account": 'str',
    "at": 'str',
    "balance": 'int',
    "currency": 'str',
    "debt": 'int | None',
})

PayeeCheck = TypedDict("PayeeCheck", {
    "account": NotRequired['str | None'],
    "currency": NotRequired['str | None'],
    "name": NotRequired['str | None'],
    "needs_approval": NotRequired['bool | None'],
    "reason": NotRequired['str | None'],
    "result": 'str',
})

Payment = TypedDict("Payment", {
    "amount": 'int',
    "amount_refunded": NotRequired['int | None'],
    "capture_of": NotRequired['str | None'],
    "captured": NotRequired['int | None'],
    "code": 'str',
    "currency": 'str',
    "description": NotRequired['str | None'],
    "escrow": NotRequired['HoldEscrow'],
    "escrow_missing": NotRequired['bool | None'],
    "exchange_of": NotRequired['str | None'],
    "fee_of": NotRequired['str | None'],
    "fees": NotRequired['list[Fee] | None'],
    "fees_missing": NotRequired['bool | None'],
    "id": 'str',
    "is_foreign": NotRequired['bool | None'],
    "is_open": NotRequired['bool | None'],
    "kind": 'str',
    "label": NotRequired['str | None'],
    "leg_of": NotRequired['str | None'],
    "metadata": NotRequired['dict[str, str] | None'],
    "movement": 'str',
    "other_legs": NotRequired['list[OtherLeg] | None'],
    "payee": 'str',
    "payee_details": NotRequired['PartyDetails'],
    "payee_type": 'AccountType',
    "payer": 'str',
    "payer_details": NotRequired['PartyDetails'],
    "payer_type": 'AccountType',
    "reference": 'str',
    "reference_text": NotRequired['str | None'],
    "refund_of": NotRequired['str | None'],
    "released": NotRequired['int | None'],
    "remaining": NotRequired['int | None'],
    "replayed": NotRequired['bool | None'],
    "reversal_of": NotRequired['str | None'],
    "role": NotRequired['str | None'],
    "rule": NotRequired['PolicyRule'],
    "seized_by": NotRequired['str | None'],
    "state": NotRequired['str | None'],
    "status": 'Status',
    "texts_erased": NotRequired['bool | None'],
    "texts_missing": NotRequired['bool | None'],
    "time": NotRequired['str | None'],
    "transaction": NotRequired['str | None'],
    "until": NotRequired['str | None'],
    "url": NotRequired['str | None'],
    "void_of": NotRequired['str | None'],
    "warning": NotRequired['str | None'],
    "withdrawal": NotRequired['str | None'],
})

PaymentDocument = TypedDict("PaymentDocument", {
    "document": 'str',
})

PaymentList = TypedDict("PaymentList", {
    "data": 'list[Payment]',
    "index": NotRequired['IndexCoverage'],
    "next": NotRequired['str | None'],
})

PaymentPolicies = TypedDict("PaymentPolicies", {
    "payee": NotRequired['list[AppliedPolicy] | None'],
    "payer": NotRequired['list[AppliedPolicy] | None'],
})

PaymentSignatures = TypedDict("PaymentSignatures", {
    "expires_ms": 'int',
    "signatures": 'list[SignerSignature]',
})

Policy = TypedDict("Policy", {
    "institution": NotRequired['int | None'],
    "name": 'str',
    "newest_version": 'int',
    "owner": 'PolicyOwner',
    "release": NotRequired['PolicyRelease'],
    "warning": NotRequired['str | None'],
})

PolicyCanary = TypedDict("PolicyCanary", {
    "basis_points": 'int',
    "version": 'int',
})

PolicyList = TypedDict("PolicyList", {
    "data": 'list[Policy]',
})

PolicyOwner: TypeAlias = 'Literal["institution", "cluster"]'

PolicyRelease = TypedDict("PolicyRelease", {
    "canary": NotRequired['PolicyCanary'],
    "currency": NotRequired['str | None'],
    "institution": NotRequired['int | None'],
    "slots": NotRequired['PolicySlots'],
    "time": NotRequired['str | None'],
    "version": NotRequired['int | None'],
})

PolicyReleaseList = TypedDict("PolicyReleaseList", {
    "data": 'list[PolicyRelease]',
})

PolicyRule = TypedDict("PolicyRule", {
    "name": 'str',
    "owner": 'PolicyOwner',
    "policy": 'str',
    "version": 'int',
})

PolicySlots = TypedDict("PolicySlots", {
    "first": 'int',
    "last": 'int',
})

PolicyVersion = TypedDict("PolicyVersion", {
    "text": 'str',
    "time": 'str',
    "version": 'int',
})

PolicyVersionList = TypedDict("PolicyVersionList", {
    "data": 'list[PolicyVersion]',
    "next": NotRequired['str | None'],
})

Position = TypedDict("Position", {
    "cover": 'int',
    "currency": 'str',
    "is_complete": 'bool',
    "issued": 'int',
    "member": 'str',
    "paid": 'int',
    "position": 'int',
    "received": 'int',
    "redeemed": 'int',
    "reserved": 'int',
})

PositionList = TypedDict("PositionList", {
    "data": 'list[Position]',
})

Price = TypedDict("Price", {
    "dealer": 'Dealer',
    "from": 'str',
    "rate": 'str',
    "receive_max": 'int',
    "to": 'str',
})

Problem = TypedDict("Problem", {
    "code": 'str',
    "outcome": 'Outcome',
    "status": 'int',
    "title": 'str',
    "cause": NotRequired['str | None'],
    "detail": 'str',
    "fees": NotRequired['list[Fee] | None'],
    "fees_missing": NotRequired['bool | None'],
    "field": NotRequired['str | None'],
    "first_exchange": NotRequired['Exchange'],
    "first_id": NotRequired['str | None'],
    "id": NotRequired['str | None'],
    "mistakes": NotRequired['list[Mistake] | None'],
    "other_legs": NotRequired['list[OtherLeg] | None'],
    "payee_check": NotRequired['PayeeCheck'],
    "replayed": NotRequired['bool | None'],
    "restore": NotRequired['Restore'],
    "resume": NotRequired['str | None'],
    "rule": NotRequired['PolicyRule'],
    "type": 'str',
    "url": NotRequired['str | None'],
})

ProblemList = TypedDict("ProblemList", {
    "data": 'list[ProblemType]',
})

ProblemType = TypedDict("ProblemType", {
    "code": 'str',
    "outcome": 'Outcome',
    "status": 'int',
    "title": 'str',
})

ProofFile = TypedDict("ProofFile", {
    "outcome": 'dict[str, Any]',
})

Quote = TypedDict("Quote", {
    "payee": 'str',
    "payee_type": 'AccountType',
    "payer": 'str',
    "payer_type": 'AccountType',
    "rate": 'str',
    "receive_amount": 'int',
    "receive_currency": 'str',
    "send_amount": 'int',
    "send_currency": 'str',
    "expires": 'str',
    "path": 'list[QuoteStep]',
    "quote": 'str',
    "refund_of": NotRequired['str | None'],
    "refunded_before": NotRequired['int | None'],
})

QuoteStep = TypedDict("QuoteStep", {
    "institution": 'int',
    "receive_amount": 'int',
    "receive_currency": 'str',
    "send_amount": 'int',
    "send_currency": 'str',
})

RateList = TypedDict("RateList", {
    "data": 'list[Price]',
    "silent": 'list[SilentDealer]',
})

RecordEntry = TypedDict("RecordEntry", {
    "by": 'str',
    "document": 'str',
    "kind": 'str',
    "needs": 'list[str]',
    "time": 'str',
})

RecordList = TypedDict("RecordList", {
    "data": 'list[DocumentRecord]',
    "next": NotRequired['str | None'],
})

RecordProofFile = TypedDict("RecordProofFile", {
    "record": 'dict[str, Any]',
})

RecordedDocument = TypedDict("RecordedDocument", {
    "confirmed_by": 'list[str]',
    "fingerprint": 'str',
    "status": 'str',
    "waiting_for": 'list[str]',
    "withdrawn_by": 'list[str]',
})

RefundList = TypedDict("RefundList", {
    "data": 'list[Payment]',
    "index": 'IndexCoverage',
    "is_cut": 'bool',
})

RegulatorOrder = TypedDict("RegulatorOrder", {
    "account": 'str',
    "account_type": 'AccountType',
    "amount": NotRequired['int | None'],
    "document": 'str',
    "id": 'str',
    "is_in_force": NotRequired['bool | None'],
    "lifts": NotRequired['LiftedOrder'],
    "measure": 'OrderMeasure',
    "operation": 'str',
    "payment": NotRequired['str | None'],
    "regulator": 'str',
    "time": NotRequired['str | None'],
    "to": NotRequired['str | None'],
})

RepliedMessage = TypedDict("RepliedMessage", {
    "message": 'Message',
    "reply": 'MessageReply',
})

Restore = TypedDict("Restore", {
    "backup": 'str',
    "cuts": 'list[RestoreCut]',
    "epoch": 'str',
})

RestoreCut = TypedDict("RestoreCut", {
    "chain": 'int',
    "height": 'int',
    "time": 'str',
})

RevokedKey = TypedDict("RevokedKey", {
    "ended_webhooks": 'list[str]',
    "id": 'str',
    "warning": NotRequired['str | None'],
    "webhooks": 'list[str]',
})

Scheme = TypedDict("Scheme", {
    "agent": NotRequired['str | None'],
    "awaits_wires": 'bool',
    "covered_since": NotRequired['str | None'],
    "currency": 'str',
    "is_enforced": 'bool',
    "issuer": NotRequired['str | None'],
    "next_closing": NotRequired['str | None'],
    "open_window": NotRequired['int | None'],
})

SchemeList = TypedDict("SchemeList", {
    "data": 'list[Scheme]',
})

ScreeningHit = TypedDict("ScreeningHit", {
    "customer": NotRequired['str | None'],
    "decision": NotRequired['Decision'],
    "effects": NotRequired['HitEffects'],
    "found": 'str',
    "id": 'str',
    "listed": 'ListedParty',
    "name": NotRequired['str | None'],
    "score": 'int',
    "source": 'str',
    "state": 'str',
})

ScreeningHitList = TypedDict("ScreeningHitList", {
    "data": 'list[ScreeningHit]',
    "next": NotRequired['str | None'],
})

SignerKeys = TypedDict("SignerKeys", {
    "keys": 'list[str]',
    "reset_delay_ms": NotRequired['int | None'],
    "threshold": 'int',
})

SignerSignature = TypedDict("SignerSignature", {
    "key": 'str',
    "signature": 'str',
})

SignersAction: TypeAlias = 'Literal["set", "request_reset", "complete_reset", "withdraw_reset", "object_to_reset"]'

SignersDryRun = TypedDict("SignersDryRun", {
    "signing_hash": 'str',
})

SilentDealer = TypedDict("SilentDealer", {
    "dealer": 'Dealer',
    "reason": 'str',
})

Split = TypedDict("Split", {
    "amount": 'int',
    "amount_refunded": NotRequired['int | None'],
    "capture_of": NotRequired['str | None'],
    "currency": 'str',
    "fees": NotRequired['list[Fee] | None'],
    "fees_missing": NotRequired['bool | None'],
    "id": 'str',
    "is_complete": 'bool',
    "legs": 'list[Payment]',
    "payer": 'str',
    "replayed": NotRequired['bool | None'],
})

SplitRefund = TypedDict("SplitRefund", {
    "id": 'str',
    "legs": 'list[LegRefund]',
    "status": 'SplitRefundStatus',
})

SplitRefundStatus: TypeAlias = 'Literal["refunded", "pending", "incomplete"]'

Status: TypeAlias = 'Literal["committed", "pending", "refused", "held", "voided"]'

StatusOfAccount = TypedDict("StatusOfAccount", {
    "blocked_amount": NotRequired['int | None'],
    "credit_line": NotRequired['CreditLine'],
    "debt": NotRequired['int | None'],
    "is_blocked": NotRequired['bool | None'],
    "id": 'str',
    "status": 'str',
})

Supply = TypedDict("Supply", {
    "currency": 'str',
    "issued": 'int',
    "issuer": 'str',
    "redeemed": 'int',
    "supply": 'int',
    "supply_max": 'int',
})

TagChange = TypedDict("TagChange", {
    "add": NotRequired['list[str]'],
    "evidence": NotRequired['str | None'],
    "remove": NotRequired['list[str]'],
})

Transaction = TypedDict("Transaction", {
    "account": NotRequired['str | None'],
    "currency": 'str',
    "fees": 'list[Payment]',
    "id": 'str',
    "is_complete": 'bool',
    "legs": 'list[Payment]',
    "loans": 'list[Payment]',
    "replayed": NotRequired['bool | None'],
    "time": 'str',
})

TypedAccount = TypedDict("TypedAccount", {
    "customer": NotRequired['str | None'],
    "merchant": NotRequired['str | None'],
})

Webhook = TypedDict("Webhook", {
    "account": NotRequired['str | None'],
    "alerts": NotRequired['bool | None'],
    "batch_size": NotRequired['int | None'],
    "chain": NotRequired['int | None'],
    "clearing": NotRequired['bool | None'],
    "created": 'str',
    "created_by": NotRequired['WebhookMaker'],
    "cursor": 'str',
    "failures": 'int',
    "id": 'str',
    "old_secrets_until": NotRequired['str | None'],
    "paused_until": NotRequired['str | None'],
    "secret": NotRequired['str | None'],
    "status": 'WebhookStatus',
    "topics": NotRequired['list[str] | None'],
    "types": NotRequired['list[str] | None'],
    "url": 'str',
})

WebhookList = TypedDict("WebhookList", {
    "data": 'list[Webhook]',
})

WebhookMaker = TypedDict("WebhookMaker", {
    "id": 'str',
    "name": 'str',
})

WebhookStatus: TypeAlias = 'Literal["active", "failing", "disabled"]'

WindowLine = TypedDict("WindowLine", {
    "carried": 'int',
    "member": 'str',
    "net": 'int',
    "paid": 'int',
    "payments_made": 'int',
    "payments_received": 'int',
    "received": 'int',
    "settled_at": NotRequired['str | None'],
    "transfer": 'str',
    "wire_key": NotRequired['str | None'],
})

WindowList = TypedDict("WindowList", {
    "data": 'list[ClearingWindow]',
    "next": NotRequired['str | None'],
})

Wire = TypedDict("Wire", {
    "amount": NotRequired['int | None'],
    "currency": 'str',
    "is_lost": NotRequired['bool'],
    "key": 'str',
    "member": 'str',
    "purpose": 'WirePurpose',
    "window": NotRequired['int | None'],
})

WirePurpose: TypeAlias = 'Literal["add_cover", "remove_cover", "settle", "settle_by_cover", "paid_in", "paid_out"]'

Withdrawal = TypedDict("Withdrawal", {
    "account": 'str',
    "account_type": 'AccountType',
    "amount": 'int',
    "bank_reference": NotRequired['str | None'],
    "currency": 'str',
    "description": NotRequired['str | None'],
    "id": 'str',
    "is_lost": 'bool',
    "is_owed": 'bool',
    "is_recovered": 'bool',
    "metadata": NotRequired['dict[str, str] | None'],
    "payment": NotRequired['str | None'],
    "rebooking_refusal": NotRequired['str | None'],
    "reference": 'str',
    "reference_text": NotRequired['str | None'],
    "replayed": 'bool',
    "requested_at": 'str',
    "return_payment": NotRequired['str | None'],
    "return_refusal": NotRequired['str | None'],
    "returnable_until": 'str',
    "returned_at": NotRequired['str | None'],
    "sent_at": NotRequired['str | None'],
    "state": 'str',
    "texts_erased": 'bool',
    "texts_missing": 'bool',
})

WithdrawalList = TypedDict("WithdrawalList", {
    "data": 'list[Withdrawal]',
    "next": NotRequired['str | None'],
})

ListAlertsQuery = TypedDict("ListAlertsQuery", {
    "state": NotRequired['str'],
    "after": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

ListApiKeysQuery = TypedDict("ListApiKeysQuery", {
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

RevokeApiKeyQuery = TypedDict("RevokeApiKeyQuery", {
    "end_webhooks": NotRequired['bool'],
})

ListClearingEventsQuery = TypedDict("ListClearingEventsQuery", {
    "after": NotRequired['str'],
    "from": NotRequired['str'],
    "limit": NotRequired['int'],
})

ListCustomersQuery = TypedDict("ListCustomersQuery", {
    "search": NotRequired['str'],
    "metadata": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

GetCustomerBalanceQuery = TypedDict("GetCustomerBalanceQuery", {
    "at": 'str',
    "time_zone": NotRequired['str'],
})

GetCustomerStatementQuery = TypedDict("GetCustomerStatementQuery", {
    "from": NotRequired['str'],
    "to": NotRequired['str'],
    "time_zone": NotRequired['str'],
    "format": NotRequired['Literal["json", "csv", "camt.053", "parquet"]'],
})

DryRunCaptureQuery = TypedDict("DryRunCaptureQuery", {
    "customer": NotRequired['str'],
})

DryRunVoidQuery = TypedDict("DryRunVoidQuery", {
    "customer": NotRequired['str'],
})

DryRunReversalQuery = TypedDict("DryRunReversalQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

ListEventsQuery = TypedDict("ListEventsQuery", {
    "customer": NotRequired['str'],
    "merchant": NotRequired['str'],
    "chain": NotRequired['int'],
    "after": NotRequired['str'],
    "from": NotRequired['str'],
    "limit": NotRequired['int'],
    "types": NotRequired['str'],
})

GetExchangeQuery = TypedDict("GetExchangeQuery", {
    "customer": NotRequired['str'],
})

GetHeadroomQuery = TypedDict("GetHeadroomQuery", {
    "currency": 'str',
    "member": NotRequired['str'],
})

ListHoldsQuery = TypedDict("ListHoldsQuery", {
    "customer": NotRequired['str'],
    "merchant": NotRequired['str'],
    "state": NotRequired['str'],
    "from": NotRequired['str'],
    "before": NotRequired['str'],
    "time_zone": NotRequired['str'],
    "reference": NotRequired['str'],
    "metadata": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

GetHoldQuery = TypedDict("GetHoldQuery", {
    "customer": NotRequired['str'],
})

CaptureHoldQuery = TypedDict("CaptureHoldQuery", {
    "customer": NotRequired['str'],
})

VoidHoldQuery = TypedDict("VoidHoldQuery", {
    "customer": NotRequired['str'],
})

GetIdempotencyKeyQuery = TypedDict("GetIdempotencyKeyQuery", {
    "key": 'str',
    "kind": NotRequired['Literal["payment", "payout", "transfer", "issue", "redeem"]'],
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
    "payee": NotRequired['str'],
    "payee_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

ListIso20022InboxQuery = TypedDict("ListIso20022InboxQuery", {
    "limit": NotRequired['int'],
})

ListMerchantsQuery = TypedDict("ListMerchantsQuery", {
    "search": NotRequired['str'],
    "metadata": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['int'],
})

GetMerchantBalanceQuery = TypedDict("GetMerchantBalanceQuery", {
    "at": 'str',
    "time_zone": NotRequired['str'],
})

ListMerchantKeysQuery = TypedDict("ListMerchantKeysQuery", {
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

GetStatementQuery = TypedDict("GetStatementQuery", {
    "from": NotRequired['str'],
    "to": NotRequired['str'],
    "time_zone": NotRequired['str'],
    "format": NotRequired['Literal["json", "csv", "camt.053", "parquet"]'],
})

ListOrdersQuery = TypedDict("ListOrdersQuery", {
    "customer": NotRequired['str'],
    "merchant": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

GetOrderProofQuery = TypedDict("GetOrderProofQuery", {
    "account": 'str',
})

ListPaymentsQuery = TypedDict("ListPaymentsQuery", {
    "customer": NotRequired['str'],
    "merchant": NotRequired['str'],
    "from": NotRequired['str'],
    "before": NotRequired['str'],
    "time_zone": NotRequired['str'],
    "status": NotRequired['str'],
    "reference": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
    "format": NotRequired['Literal["json", "csv"]'],
    "kind": NotRequired['str'],
    "metadata": NotRequired['str'],
})

GetPaymentQuery = TypedDict("GetPaymentQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

GetPaymentDocumentQuery = TypedDict("GetPaymentDocumentQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

GetPaymentPoliciesQuery = TypedDict("GetPaymentPoliciesQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

ListRefundsQuery = TypedDict("ListRefundsQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

ListPolicyReleasesQuery = TypedDict("ListPolicyReleasesQuery", {
    "owner": NotRequired['Literal["institution", "cluster"]'],
})

ListPolicyVersionsQuery = TypedDict("ListPolicyVersionsQuery", {
    "owner": NotRequired['Literal["institution", "cluster"]'],
    "cursor": NotRequired['int'],
})

ListPositionsQuery = TypedDict("ListPositionsQuery", {
    "currency": NotRequired['str'],
})

ListRatesQuery = TypedDict("ListRatesQuery", {
    "from": NotRequired['str'],
    "to": NotRequired['str'],
})

ListRecordsQuery = TypedDict("ListRecordsQuery", {
    "limit": NotRequired['int'],
    "cursor": NotRequired['int'],
})

ListScreeningHitsQuery = TypedDict("ListScreeningHitsQuery", {
    "state": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

GetSplitQuery = TypedDict("GetSplitQuery", {
    "customer": NotRequired['str'],
})

RefundSplitQuery = TypedDict("RefundSplitQuery", {
    "customer": NotRequired['str'],
})

GetTransactionQuery = TypedDict("GetTransactionQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

CreateReversalQuery = TypedDict("CreateReversalQuery", {
    "payer": NotRequired['str'],
    "payer_type": NotRequired['Literal["customer", "merchant", "issuer"]'],
})

ListWebhooksQuery = TypedDict("ListWebhooksQuery", {
    "created_by": NotRequired['str'],
})

ListDeliveriesQuery = TypedDict("ListDeliveriesQuery", {
    "limit": NotRequired['int'],
})

ListWindowsQuery = TypedDict("ListWindowsQuery", {
    "currency": 'str',
    "cursor": NotRequired['int'],
    "limit": NotRequired['int'],
})

GetWindowQuery = TypedDict("GetWindowQuery", {
    "currency": 'str',
    "format": NotRequired['Literal["json", "csv", "pacs.009"]'],
})

GetWindowProofQuery = TypedDict("GetWindowProofQuery", {
    "currency": 'str',
})

ListWithdrawalsQuery = TypedDict("ListWithdrawalsQuery", {
    "merchant": NotRequired['str'],
    "customer": NotRequired['str'],
    "state": NotRequired['str'],
    "lost": NotRequired['bool'],
    "owed": NotRequired['bool'],
    "from": NotRequired['str'],
    "before": NotRequired['str'],
    "time_zone": NotRequired['str'],
    "limit": NotRequired['int'],
    "cursor": NotRequired['str'],
})

ReturnWithdrawalQuery = TypedDict("ReturnWithdrawalQuery", {
    "unsent": NotRequired['bool'],
})

Route: TypeAlias = 'Literal["GET /v1/alerts", "GET /v1/alerts/{id}", "POST /v1/alerts/{id}/decisions", "GET /v1/api-keys", "DELETE /v1/api-keys/{id}", "GET /v1/assets", "GET /v1/assets/{currency}/supply", "GET /v1/assets/{currency}/supply/proof", "GET /v1/clearing-events", "POST /v1/credit-lines", "POST /v1/credit-lines/write-offs", "GET /v1/customers", "POST /v1/customers", "GET /v1/customers/{customer}", "POST /v1/customers/{customer}", "GET /v1/customers/{customer}/balance", "POST /v1/customers/{customer}/close", "GET /v1/customers/{customer}/compliance", "POST /v1/customers/{customer}/freeze", "PUT /v1/customers/{customer}/level", "DELETE /v1/customers/{customer}/payment-texts", "GET /v1/customers/{customer}/signers", "POST /v1/customers/{customer}/signers", "GET /v1/customers/{customer}/statement", "POST /v1/customers/{customer}/tags", "DELETE /v1/customers/{customer}/texts", "POST /v1/customers/{customer}/unfreeze", "POST /v1/dry-runs", "POST /v1/dry-runs/customers/{customer}/signers", "POST /v1/dry-runs/exchanges", "POST /v1/dry-runs/holds", "POST /v1/dry-runs/holds/{id}/captures", "POST /v1/dry-runs/holds/{id}/void", "POST /v1/dry-runs/orders", "POST /v1/dry-runs/refunds", "POST /v1/dry-runs/splits", "POST /v1/dry-runs/transactions", "POST /v1/dry-runs/transactions/{id}/reversals", "POST /v1/dry-runs/withdrawals", "GET /v1/events", "POST /v1/exchanges", "GET /v1/exchanges/{id}", "GET /v1/headroom", "GET /v1/holds", "POST /v1/holds", "GET /v1/holds/{id}", "POST /v1/holds/{id}/captures", "POST /v1/holds/{id}/void", "GET /v1/idempotency-keys", "GET /v1/institutions", "POST /v1/iso20022", "GET /v1/iso20022/inbox", "DELETE /v1/iso20022/inbox/{id}", "GET /v1/iso20022/transfers/{uetr}", "GET /v1/merchants", "POST /v1/merchants", "GET /v1/merchants/{merchant}", "POST /v1/merchants/{merchant}", "GET /v1/merchants/{merchant}/balance", "POST /v1/merchants/{merchant}/close", "POST /v1/merchants/{merchant}/float", "POST /v1/merchants/{merchant}/freeze", "GET /v1/merchants/{merchant}/keys", "POST /v1/merchants/{merchant}/keys", "DELETE /v1/merchants/{merchant}/payment-texts", "GET /v1/merchants/{merchant}/statement", "DELETE /v1/merchants/{merchant}/texts", "POST /v1/merchants/{merchant}/unfreeze", "POST /v1/messages", "GET /v1/orders", "POST /v1/orders", "GET /v1/orders/{operation}/proof", "POST /v1/payee-checks", "GET /v1/payments", "POST /v1/payments", "GET /v1/payments/{id}", "GET /v1/payments/{id}/document", "GET /v1/payments/{id}/document/proof", "GET /v1/payments/{id}/policies", "GET /v1/payments/{id}/proof", "GET /v1/payments/{id}/refunds", "DELETE /v1/payments/{id}/texts", "GET /v1/policies", "POST /v1/policies", "DELETE /v1/policies/{name}/release", "PUT /v1/policies/{name}/release", "GET /v1/policies/{name}/releases", "GET /v1/policies/{name}/versions", "GET /v1/positions", "GET /v1/problems", "GET /v1/problems/{code}", "POST /v1/quotes", "GET /v1/rates", "GET /v1/records", "POST /v1/records", "GET /v1/records/{subject}", "POST /v1/records/{subject}/confirmations", "GET /v1/records/{subject}/proof", "POST /v1/records/{subject}/withdrawals", "POST /v1/refunds", "GET /v1/schemes", "GET /v1/screening-hits", "GET /v1/screening-hits/{id}", "POST /v1/screening-hits/{id}/decisions", "POST /v1/splits", "GET /v1/splits/{id}", "POST /v1/splits/{id}/refunds", "POST /v1/transactions", "GET /v1/transactions/{id}", "POST /v1/transactions/{id}/reversals", "GET /v1/webhooks", "POST /v1/webhooks", "DELETE /v1/webhooks/{id}", "GET /v1/webhooks/{id}", "GET /v1/webhooks/{id}/deliveries", "POST /v1/webhooks/{id}/replays", "POST /v1/webhooks/{id}/rotations", "POST /v1/webhooks/{id}/tests", "GET /v1/windows", "POST /v1/windows", "GET /v1/windows/{number}", "GET /v1/windows/{number}/proof", "POST /v1/windows/{number}/releases", "POST /v1/wires", "GET /v1/withdrawals", "POST /v1/withdrawals", "GET /v1/withdrawals/{id}", "POST /v1/withdrawals/{id}/rebook", "POST /v1/withdrawals/{id}/return", "POST /v1/withdrawals/{id}/sent"]'
