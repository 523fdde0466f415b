"""Pays a CSV file of `tributary import` with the Python SDK: `import_file.py FILE`.

It opens the accounts, and issues to each what it spends in the file. A second run within 24 hours
completes the first and pays nothing twice. A later run pays again. Set API and API_KEY first.
"""

import csv
import gzip
import hashlib
import os
import sys
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tributary_api import Client, PendingError, TributaryError
from tributary_api.models import Kind, NewPayment

BATCH_PAYMENTS = 4096
PENDING_ROUNDS_MAX = 60
# For a row's kind: the payment's kind, and what payer and payee are.
KINDS: dict[str, tuple[Kind, str, str]] = {
    "payment": ("payment", "customer", "merchant"),
    "refund": ("payout", "merchant", "customer"),
}
api = Client(os.environ["API"], os.environ["API_KEY"], deadline_seconds=300)


def open_account(account: tuple[str, str, str]) -> str:
    role, name, currency = account
    create = api.create_customer if role == "customer" else api.create_merchant
    return create({"name": name, "currency": currency})["id"]


def pay(what: str, payments: list[tuple[str, NewPayment]]) -> None:
    """Ends the program unless all are committed."""
    counts, rounds = Counter[str](), 0
    while payments:
        pending = []
        for start in range(0, len(payments), BATCH_PAYMENTS):
            batch = payments[start : start + BATCH_PAYMENTS]
            for item, result in zip(batch, api.pay_all(batch), strict=True):
                if isinstance(result, PendingError) and rounds < PENDING_ROUNDS_MAX:
                    pending.append(item)
                elif isinstance(result, TributaryError):
                    print(f"{item[0]}: {result!r}", file=sys.stderr)
                    counts["other"] += 1
                else:
                    counts["before" if result.get("replayed") else "now"] += 1
        payments, rounds = pending, rounds + 1
        time.sleep(1 if pending else 0)
    print(f"{what}: {counts['now']} paid, {counts['before']} replayed, {counts['other']} other")
    if counts["other"]:
        sys.exit(1)


def main(path: Path) -> None:
    data = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    spent = Counter[tuple[str, str, str]]()
    payments: list[tuple[str, NewPayment]] = []
    for row in csv.DictReader(data.decode("utf-8-sig").splitlines()):
        kind, payer_role, payee_role = KINDS[row["kind"]]
        amount, currency = int(row["amount_minor"]), row["currency"]
        spent[payer_role, row["payer"], currency] += amount
        spent[payee_role, row["payee"], currency] += 0
        payment = NewPayment(
            kind=kind,
            payer=row["payer"],
            payee=row["payee"],
            amount=amount,
            currency=currency,
            reference=row["reference"],
        )
        payments.append((row["reference"], payment))
    with ThreadPoolExecutor(32) as threads:
        ids = dict(zip(spent, threads.map(open_account, spent), strict=True))
    file = hashlib.sha256(data).hexdigest()[:16]
    funding = [
        (f"{file} {ids[it]}", NewPayment(kind="issue", payee=ids[it], amount=total, currency=it[2]))
        for it, total in spent.items()
        if total
    ]
    pay("funding", funding)
    pay("rows", payments)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
