-- A ledger with idempotency keys, as a shop would build it. Merchants have the first account ids.
-- Half-empty pages let an update leave the index alone.
CREATE TABLE account (id int PRIMARY KEY, balance bigint NOT NULL CHECK (balance >= 0))
    WITH (fillfactor = 50);
CREATE TABLE payment (
    id bigserial PRIMARY KEY,
    key text NOT NULL UNIQUE,
    payer int NOT NULL,
    payee int NOT NULL,
    amount bigint NOT NULL,
    created timestamptz NOT NULL DEFAULT now()
);

CREATE FUNCTION pay(new_key text, debit int, credit int, units bigint) RETURNS bigint AS $$
DECLARE
    paid bigint;
BEGIN
    INSERT INTO payment (key, payer, payee, amount) VALUES (new_key, debit, credit, units)
        ON CONFLICT (key) DO NOTHING RETURNING id INTO paid;
    IF paid IS NULL THEN
        RETURN (SELECT id FROM payment WHERE key = new_key);
    END IF;
    UPDATE account SET balance = balance - units WHERE id = debit;
    UPDATE account SET balance = balance + units WHERE id = credit;
    RETURN paid;
END $$ LANGUAGE plpgsql;
