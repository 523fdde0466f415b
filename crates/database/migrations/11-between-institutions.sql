-- The checks of payees that have found no match, by the institution that has asked.
CREATE TABLE payee_misses (
    institution BIGINT PRIMARY KEY,
    hour BIGINT NOT NULL,
    misses BIGINT NOT NULL
);

-- The columns are the fields of `iso20022::OrderRow`.
CREATE TABLE iso_orders (
    id TEXT NOT NULL PRIMARY KEY,
    received BIGINT NOT NULL,
    content TEXT NOT NULL,
    account BYTEA,
    document TEXT,
    payee BYTEA,
    rejection TEXT,
    due BIGINT,
    payment BYTEA
);
CREATE INDEX iso_orders_by_time ON iso_orders (received);
CREATE INDEX iso_orders_by_due ON iso_orders (due) WHERE due IS NOT NULL;
CREATE INDEX iso_orders_by_account ON iso_orders (account) WHERE document IS NOT NULL;
CREATE INDEX iso_orders_by_payment ON iso_orders (payment) WHERE document IS NOT NULL;

-- The columns are the fields of `iso20022::InboxRow`.
CREATE TABLE iso_inbox (
    id TEXT NOT NULL PRIMARY KEY,
    received BIGINT NOT NULL,
    kind TEXT NOT NULL,
    uetr TEXT NOT NULL,
    sender BIGINT NOT NULL,
    account BYTEA NOT NULL,
    payment BYTEA,
    payer BYTEA,
    document TEXT
);
CREATE INDEX iso_inbox_by_time ON iso_inbox (received);
CREATE INDEX iso_inbox_by_uetr ON iso_inbox (uetr);
CREATE INDEX iso_inbox_unread ON iso_inbox (received, id) WHERE document IS NOT NULL;
CREATE INDEX iso_inbox_by_sender ON iso_inbox (sender) WHERE document IS NOT NULL;
