#!/bin/sh
# Tops up c1, pays m1, repeats the payment, and reads the balance. Set API and API_KEY first.
set -eu

# After 429, 503, 504 or a timeout, --retry sends the same key again. After 409 or a broken
# connection the outcome is unknown too: run the script again.
call() {
    path=$1; shift
    curl -sS --fail-with-body --retry 5 --retry-connrefused --max-time 30 -w ' %{http_code}\n' \
        -H "Authorization: Bearer $API_KEY" -H 'Content-Type: application/json' "$API$path" "$@"
}

# Only status 201 means paid. 202 is pending, and 402 is refused.
call /v1/payments -H 'Idempotency-Key: curl top-up 1' \
    -d '{"kind": "issue", "payee": "c1", "amount": "1000", "currency": "GBP"}'
order='{"payer": "c1", "payee": "m1", "amount": "250", "currency": "GBP"}'
call /v1/payments -H 'Idempotency-Key: curl order 1' -d "$order"
# For 24 hours the same key gets the first answer, and pays nothing.
call /v1/payments -H 'Idempotency-Key: curl order 1' -d "$order"
call /v1/customers/c1
