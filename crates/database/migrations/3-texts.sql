-- In these tables `account` is the customer of a payment, or its merchant if it has no customer.
-- `other` is the payee of a transfer between customers, and otherwise equals `account`.

-- The references that a block has only as a hash. They are bytes, because they can contain NUL.
CREATE TABLE reference_texts (
    account BYTEA NOT NULL,
    reference BYTEA NOT NULL,
    other BYTEA NOT NULL,
    original BYTEA,
    is_erased BIGINT NOT NULL,
    PRIMARY KEY (account, reference, other)
) WITHOUT ROWID;
CREATE INDEX reference_texts_by_other ON reference_texts (other, reference) WHERE other <> account;

-- One row for each leg of each submission that has a description or metadata.
CREATE TABLE payment_texts (
    submission BYTEA NOT NULL PRIMARY KEY,
    id BYTEA NOT NULL,
    first_leg BYTEA NOT NULL,
    -- A hash of accounts, amount and reference.
    content BYTEA NOT NULL,
    -- A hash of the content with the idempotency key, or without one with the id.
    request BYTEA NOT NULL,
    -- Counts the submissions of one id and content.
    turn BIGINT NOT NULL,
    account BYTEA NOT NULL,
    reference BYTEA NOT NULL,
    other BYTEA NOT NULL,
    -- 1 until it is erased, or known to have executed.
    is_open BIGINT NOT NULL,
    is_erased BIGINT NOT NULL,
    description TEXT,
    metadata TEXT
);
CREATE INDEX payment_texts_by_id ON payment_texts (id);
CREATE INDEX payment_texts_by_account ON payment_texts (account) WHERE is_erased = 0;
CREATE INDEX payment_texts_by_other ON payment_texts (other) WHERE other <> account;
CREATE INDEX payment_texts_open ON payment_texts (is_open, id) WHERE is_open = 1;
CREATE INDEX payment_texts_erased ON payment_texts (request) WHERE is_erased = 1;

-- `pair` is a hash of one key and its value.
CREATE TABLE payment_metadata (
    pair BYTEA NOT NULL,
    id BYTEA NOT NULL,
    submission BYTEA NOT NULL,
    payer BYTEA NOT NULL,
    PRIMARY KEY (pair, id, submission)
) WITHOUT ROWID;
CREATE INDEX payment_metadata_by_submission ON payment_metadata (submission);

-- Keeps out the references that were still on their way when all texts of a customer were erased.
CREATE TABLE text_erasures (
    account BYTEA NOT NULL,
    erased_at BIGINT NOT NULL,
    PRIMARY KEY (account, erased_at)
) WITHOUT ROWID;
