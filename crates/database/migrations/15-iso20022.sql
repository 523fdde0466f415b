-- The columns are the fields of `iso20022::NameRow`. The sender of the institution's own orders is -1.
CREATE TABLE iso_names (
    name TEXT NOT NULL,
    sender BIGINT NOT NULL,
    uetr TEXT NOT NULL,
    is_derived BIGINT NOT NULL,
    is_shared BIGINT NOT NULL,
    received BIGINT NOT NULL,
    PRIMARY KEY (name, sender)
);
CREATE INDEX iso_names_by_time ON iso_names (received);

-- Row 1 stays until the orders from before this migration have their names. Row 0 exists only inside
-- the transaction of a backup or move, which must take every order.
CREATE TABLE iso_naming (id BIGINT PRIMARY KEY, named_through TEXT NOT NULL);

-- Release 0.3 knows no names. So the database claims each transfer's `TxId`, as `claim_iso_name` does, and
-- refuses a second order for a `TxId` from which a UETR is derived.
CREATE TRIGGER iso_name_order AFTER INSERT ON iso_orders -- only SQLite
WHEN NEW.content LIKE '%"is_return":false%' -- only SQLite
CREATE FUNCTION iso_name_order() RETURNS trigger LANGUAGE plpgsql AS $$ -- only PostgreSQL
BEGIN
    INSERT INTO iso_names SELECT 'sent ' || given, -1, NEW.id, 0, 0, NEW.received
    FROM (SELECT json_extract(NEW.content, '$.original.transaction_id') AS given) AS it -- only SQLite
    FROM (SELECT NEW.content::json #>> '{original,transaction_id}' AS given) AS it -- only PostgreSQL
    WHERE given <> 'NOTPROVIDED'
    ON CONFLICT (name, sender) DO UPDATE SET
        is_shared = CASE WHEN iso_names.uetr = excluded.uetr THEN iso_names.is_shared ELSE 1 END,
        received = CASE WHEN iso_names.received < excluded.received THEN excluded.received ELSE iso_names.received END
    WHERE iso_names.uetr <> excluded.uetr OR iso_names.received < excluded.received;

    SELECT RAISE(ABORT, 'this TxId has a derived UETR: resend it to an upgraded gateway') -- only SQLite
    PERFORM 1 -- only PostgreSQL
    FROM iso_names WHERE sender = -1 AND is_derived = 1 AND uetr <> NEW.id
    AND NOT EXISTS (SELECT 1 FROM iso_naming WHERE id = 0)
    AND name = 'sent ' || json_extract(NEW.content, '$.original.transaction_id'); -- only SQLite
    AND name = 'sent ' || (NEW.content::json #>> '{original,transaction_id}'); -- only PostgreSQL
    IF FOUND THEN -- only PostgreSQL
        RAISE EXCEPTION 'this TxId has a derived UETR: resend it to an upgraded gateway'; -- only PostgreSQL
    END IF; -- only PostgreSQL
    RETURN NULL; -- only PostgreSQL
END;
$$; -- only PostgreSQL
CREATE TRIGGER iso_name_order AFTER INSERT ON iso_orders FOR EACH ROW -- only PostgreSQL
WHEN (NEW.content LIKE '%"is_return":false%') EXECUTE FUNCTION iso_name_order(); -- only PostgreSQL

-- The trigger comes first, so that no order is missed by both.
INSERT INTO iso_naming SELECT 1, '' WHERE EXISTS (SELECT 1 FROM iso_orders);

-- `content` is a `texts::Remittance`, or NULL once it is erased. `account` is the payee.
CREATE TABLE remittances (
    payment BYTEA NOT NULL,
    payer BYTEA NOT NULL,
    account BYTEA NOT NULL,
    received BIGINT NOT NULL,
    content TEXT,
    PRIMARY KEY (payment, payer, account)
);
CREATE INDEX remittances_by_account ON remittances (account);
CREATE INDEX remittances_by_payer ON remittances (payer);
CREATE INDEX remittances_by_time ON remittances (received);
