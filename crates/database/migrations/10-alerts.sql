-- `content` is the alert as the observer has raised it. `number` counts the alerts as they have arrived.
CREATE TABLE alerts (
    id TEXT NOT NULL PRIMARY KEY,
    number BIGINT NOT NULL,
    raised BIGINT NOT NULL,
    content TEXT NOT NULL,
    is_closed BIGINT NOT NULL,
    has_blocked BIGINT NOT NULL,
    decided BIGINT,
    decided_by TEXT,
    reason TEXT
);
CREATE INDEX alerts_by_number ON alerts (number);
CREATE INDEX alerts_by_state ON alerts (is_closed, number);

-- The last file that was fetched of each series of a store.
CREATE TABLE alert_series (
    series BIGINT PRIMARY KEY,
    number BIGINT NOT NULL
);
