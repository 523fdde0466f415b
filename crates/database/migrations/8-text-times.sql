-- When a payment last brought the text. The retention counts from then.
ALTER TABLE reference_texts ADD COLUMN stored_at BIGINT;
CREATE INDEX reference_texts_by_time ON reference_texts (stored_at) WHERE is_erased = 0;
CREATE INDEX withdrawals_by_reference ON withdrawals (account, reference);

-- One row for each folder in which gateways on PostgreSQL keep the texts of references.
CREATE TABLE spools (
    id TEXT NOT NULL PRIMARY KEY,
    -- The database has all texts that the folder got before this time.
    stored_until BIGINT NOT NULL,
    reported BIGINT NOT NULL
);
