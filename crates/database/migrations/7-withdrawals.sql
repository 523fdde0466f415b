CREATE TABLE withdrawals (
    id TEXT NOT NULL PRIMARY KEY,
    account BYTEA NOT NULL,
    amount TEXT NOT NULL,
    asset BIGINT NOT NULL,
    reference BYTEA NOT NULL,
    requested BIGINT NOT NULL,
    is_recovered BIGINT NOT NULL,
    -- As last seen. NULL if the ledger has booked nothing and will not.
    state TEXT,
    sent BIGINT,
    -- Set before a return goes to the ledger. From then on it cannot be marked as sent.
    is_returning BIGINT,
    bank_reference TEXT,
    first_payment BYTEA,
    payment BYTEA,
    return_payment BYTEA,
    -- The time of its latest payment.
    booked BIGINT
);
CREATE INDEX withdrawals_by_time ON withdrawals (requested, id);
CREATE INDEX withdrawals_by_account ON withdrawals (account, requested, id);
CREATE INDEX withdrawals_by_state ON withdrawals (state, requested, id);
CREATE INDEX withdrawals_by_booking ON withdrawals (booked);
