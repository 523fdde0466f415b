-- The gateway defines the JSON in these tables.
CREATE TABLE webhooks (
    id TEXT PRIMARY KEY,
    definition TEXT NOT NULL,
    -- Only the deliverer writes it.
    progress TEXT NOT NULL,
    deliverer TEXT,
    -- A progress that a caller has ordered, until the deliverer takes it.
    replay TEXT,
    replay_keys TEXT NOT NULL
);

CREATE TABLE webhook_deliveries (
    webhook TEXT NOT NULL,
    number BIGINT NOT NULL,
    delivery TEXT NOT NULL,
    PRIMARY KEY (webhook, number)
);

-- The webhooks that gateways on SQLite share through a directory.
CREATE TABLE webhook_copies (
    id TEXT PRIMARY KEY,
    definition TEXT NOT NULL,
    progress TEXT NOT NULL,
    replay_keys TEXT NOT NULL,
    directory TEXT NOT NULL
);
