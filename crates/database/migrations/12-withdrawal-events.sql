-- When the ledger first refused its return.
ALTER TABLE withdrawals ADD COLUMN refused BIGINT;
-- When a reader of events last asked the ledger for a booking that the row lacks.
ALTER TABLE withdrawals ADD COLUMN checked BIGINT NOT NULL DEFAULT 0;
-- The last step that has its event.
ALTER TABLE withdrawals ADD COLUMN published BIGINT NOT NULL DEFAULT 0;
-- The time of its next step, while that waits for earlier events of other withdrawals.
ALTER TABLE withdrawals ADD COLUMN postponed BIGINT;
CREATE INDEX withdrawals_by_payment ON withdrawals (payment) WHERE payment IS NOT NULL;
CREATE INDEX withdrawals_by_return ON withdrawals (return_payment) WHERE return_payment IS NOT NULL;
CREATE INDEX withdrawals_unconfirmed ON withdrawals (account) WHERE
    (state IS NOT NULL AND payment IS NULL OR is_returning = 1 AND return_payment IS NULL);
CREATE INDEX withdrawals_unpublished ON withdrawals ((COALESCE(postponed, requested))) WHERE
    published < CASE WHEN first_payment IS NULL THEN 0 WHEN return_payment IS NOT NULL THEN 4
    WHEN refused IS NOT NULL THEN 3 WHEN sent IS NOT NULL THEN 2 ELSE 1 END;

CREATE TABLE withdrawal_events (
    withdrawal TEXT NOT NULL,
    -- 1 is requested, 2 sent, 3 owed, and 4 returned.
    step BIGINT NOT NULL,
    place BIGINT NOT NULL,
    happened BIGINT NOT NULL,
    PRIMARY KEY (withdrawal, step)
);
CREATE INDEX withdrawal_events_by_place ON withdrawal_events (place);

-- The merchant that `account` pays or is paid by, and otherwise `account`. Release 0.3 leaves it NULL.
-- It has no index, because only an erasure reads it.
ALTER TABLE payment_texts ADD COLUMN merchant BYTEA;
