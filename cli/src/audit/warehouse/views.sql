-- A column has one number of decimals, so amounts get as many as the currency with the most.
SET VARIABLE decimals = (SELECT least(coalesce(max(decimals), 0), 18) FROM assets);
CREATE OR REPLACE TABLE currencies AS FROM query(
    'SELECT asset, code AS currency, decimals,
        CASE WHEN decimals <= 18 THEN CAST(''1e-'' || decimals AS DECIMAL(19, ' || getvariable('decimals') || ')) END AS unit
    FROM assets');

CREATE OR REPLACE VIEW bookings AS
SELECT m.date, m.time, m.id, m.kind, m.account, m.class, own.name AS merchant, i.name AS institution,
    m.counterparty, other.name AS counterparty_merchant, m.amount * c.unit AS amount, c.currency,
    m.chain, m.height, m.ordinal
FROM movements m
LEFT JOIN currencies c ON c.asset = m.asset
LEFT JOIN institutions i ON i.institution = m.institution
LEFT JOIN merchants own ON own.account = m.account
LEFT JOIN merchants other ON other.account = m.counterparty;

CREATE OR REPLACE VIEW current_balances AS
SELECT b.account, b.class, m.name AS merchant, i.name AS institution, b.balance * c.unit AS balance, c.currency
FROM (
    SELECT account, class, institution, asset, sum(balance) AS balance
    FROM (
        SELECT account, class, institution, asset, balance FROM balances
        UNION ALL
        SELECT account, class, institution, asset, amount FROM open_movements
    )
    GROUP BY ALL
    HAVING sum(balance) <> 0
) b
LEFT JOIN currencies c ON c.asset = b.asset
LEFT JOIN institutions i ON i.institution = b.institution
LEFT JOIN merchants m ON m.account = b.account;

CREATE OR REPLACE VIEW merchant_days AS
SELECT d.date, m.name AS merchant, d.account, c.currency, d.payments, d.received * c.unit AS received,
    d.refunded * c.unit AS refunded, d.change * c.unit AS change
FROM (
    SELECT date, account, asset,
        count(*) FILTER (kind = 'payment') AS payments,
        coalesce(sum(amount) FILTER (kind = 'payment'), 0) AS received,
        coalesce(-sum(amount) FILTER (kind IN ('refund', 'payout')), 0) AS refunded,
        sum(amount) AS change
    FROM movements
    WHERE class = 'merchant'
    GROUP BY ALL
) d
LEFT JOIN currencies c ON c.asset = d.asset
LEFT JOIN merchants m ON m.account = d.account;

-- All legs are accepted in one block, and decided in one block. A member's warehouse has only some of the legs
-- and no blocks, so it cannot count the quotes.
CREATE OR REPLACE VIEW exchanges AS
SELECT e.date, e.time, e.id, e.payer, e.payee, e.sent * s.unit AS sent, s.currency AS sent_currency,
    e.received * r.unit AS received, r.currency AS received_currency,
    CASE WHEN EXISTS (FROM blocks) THEN e.legs - 1 END AS quotes,
    CASE WHEN e.code IN ('committed', 'in_transit') THEN e.code ELSE 'returned' END AS status,
    e.code, e.reference, e.chain
FROM (
    SELECT leg.date, leg.time, leg.chain, leg.link_id AS id, leg.reference, count(*) AS legs,
        any_value(leg.debit) FILTER (leg.exchange_leg = 'first') AS payer,
        any_value(leg.amount) FILTER (leg.exchange_leg = 'first') AS sent,
        any_value(leg.asset) FILTER (leg.exchange_leg = 'first') AS sent_asset,
        any_value(leg.credit) FILTER (leg.exchange_leg = 'last') AS payee,
        any_value(leg.amount) FILTER (leg.exchange_leg = 'last') AS received,
        any_value(leg.asset) FILTER (leg.exchange_leg = 'last') AS received_asset,
        coalesce(any_value(decision.code), any_value(leg.code)) AS code
    FROM outcomes leg
    LEFT JOIN (FROM outcomes WHERE stage IN ('decided', 'credited')) decision
        ON decision.chain = leg.chain AND decision.id = leg.id AND decision.debit = leg.debit
    WHERE leg.exchange_step = 'accepted'
    GROUP BY leg.date, leg.time, leg.chain, leg.link_id, leg.reference
) e
LEFT JOIN currencies s ON s.asset = e.sent_asset
LEFT JOIN currencies r ON r.asset = e.received_asset;

-- Their links are in `detail`: an id whose 13th digit, the UUID's version, is the kind of link.
CREATE OR REPLACE VIEW transaction_legs AS
SELECT o.date, o.time,
    CASE WHEN o.role IN ('leg', 'reversal') OR o.named <> o.id THEN o.named END AS "transaction",
    o.id, o.role, o.debit AS payer, o.credit AS payee, o.amount * c.unit AS amount, c.currency, o.reference, o.chain,
    o.digits[13] = 'f' AS from_hold
FROM (
    SELECT *, lpad(lower(hex(CAST(detail AS HUGEINT))), 32, '0') AS digits,
        CASE digits[13] WHEN 'b' THEN 'leg' WHEN 'f' THEN 'leg' WHEN 'c' THEN 'reversal'
            WHEN 'd' THEN 'loan' WHEN 'e' THEN 'repayment' END AS role,
        CAST(CAST(digits[:12] || '7' || digits[14:] AS UUID) AS VARCHAR) AS named
    FROM outcomes
    WHERE code = 'committed' AND NOT replay AND detail IS NOT NULL
) o
LEFT JOIN currencies c ON c.asset = o.asset
WHERE o.role IS NOT NULL;

-- It sums the selected days. A member's warehouse has neither blocks nor operations, so it knows no write-offs.
-- A debtor cannot change its lender, so the whole debt is owed to the latest one.
CREATE OR REPLACE VIEW debts AS
SELECT d.account, d.lender, m.name AS lender_name, d.currency, d.borrowed, d.repaid,
    CASE WHEN EXISTS (FROM blocks) THEN coalesce(w.amount, 0) * c.unit END AS written_off,
    CASE WHEN EXISTS (FROM blocks) THEN d.borrowed - d.repaid - coalesce(w.amount, 0) * c.unit END AS debt
FROM (
    SELECT CASE role WHEN 'loan' THEN payee ELSE payer END AS account, currency,
        arg_max(CASE role WHEN 'loan' THEN payer ELSE payee END, (time, role = 'loan')) AS lender,
        coalesce(sum(amount) FILTER (role = 'loan'), 0) AS borrowed,
        coalesce(sum(amount) FILTER (role = 'repayment'), 0) AS repaid
    FROM transaction_legs
    WHERE role IN ('loan', 'repayment')
    GROUP BY ALL
) d
LEFT JOIN (
    SELECT account, sum(CAST(nullif(regexp_extract(details, '"amount":"(\d+)"', 1), '') AS DECIMAL(38, 0))) AS amount
    FROM operations
    WHERE action = 'change_credit' AND code = 'committed' AND NOT replay
    GROUP BY ALL
) w ON w.account = d.account
LEFT JOIN merchants m ON m.account = d.lender
LEFT JOIN currencies c ON c.currency = d.currency;

-- A public cell needs so many payers, and its two largest may have paid at most this share.
CREATE OR REPLACE MACRO public_payers_min() AS 10;
CREATE OR REPLACE MACRO public_top_two_percent_max() AS 60;

-- Its cells do not overlap, so no hidden one follows from the others. It has only closed days: two
-- results for an open day would differ by single payments.
CREATE OR REPLACE VIEW public_daily_totals AS
SELECT cell.date, m.name AS merchant, i.name AS institution, c.currency, cell.payers, cell.payments,
    cell.received * c.unit AS received
FROM (
    SELECT date, account, asset, count(*) AS payers, CAST(sum(payments) AS BIGINT) AS payments,
        sum(paid) AS received
    FROM (
        SELECT date, account, asset, counterparty, count(*) AS payments, sum(amount) AS paid
        FROM movements
        WHERE class = 'merchant' AND kind = 'payment' AND date <= closed_day()
        GROUP BY ALL
    )
    GROUP BY ALL
    HAVING count(*) >= public_payers_min()
        AND 100 * list_sum(max(paid, 2)) <= public_top_two_percent_max() * sum(paid)
) cell
LEFT JOIN currencies c ON c.asset = cell.asset
LEFT JOIN merchants m ON m.account = cell.account
LEFT JOIN institutions i ON i.institution = m.institution;
