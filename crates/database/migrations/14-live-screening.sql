-- Every `account` here is the key of a profile.

-- Screening is on while this has its one row. Unlike an edition, it outlasts outages and restores.
CREATE TABLE screening_switch (id BIGINT NOT NULL PRIMARY KEY);

-- The lists and settings that a gateway screens with, and how far its pass over all profiles is.
CREATE TABLE screening_editions (
    digest TEXT NOT NULL PRIMARY KEY,
    published BIGINT NOT NULL,
    seen BIGINT NOT NULL,
    passed BYTEA,
    is_done BIGINT NOT NULL
);

-- The profiles that have changed since an edition appeared. Each change sets another stamp.
CREATE TABLE screening_queue (
    edition TEXT NOT NULL,
    account BYTEA NOT NULL,
    stamp BIGINT NOT NULL,
    PRIMARY KEY (edition, account)
) WITHOUT ROWID;

-- What a hit stops until it is dismissed. `transfer` is a UETR, or '' for the account itself.
CREATE TABLE screening_stops (
    account BYTEA NOT NULL,
    transfer TEXT NOT NULL,
    hit TEXT NOT NULL,
    PRIMARY KEY (account, transfer, hit)
) WITHOUT ROWID;
CREATE INDEX screening_stops_by_hit ON screening_stops (hit);

-- The columns are the fields of `stops::Freeze`. Rows are never deleted.
CREATE TABLE screening_freezes (
    account BYTEA NOT NULL PRIMARY KEY,
    id BYTEA,
    owner TEXT NOT NULL,
    operation BYTEA,
    opens BIGINT NOT NULL,
    version BIGINT NOT NULL
) WITHOUT ROWID;

-- Triggers also see the names that earlier releases write. Without an edition they insert nothing.
CREATE TRIGGER screen_new_profile AFTER INSERT ON profiles BEGIN -- only SQLite
    INSERT INTO screening_queue -- only SQLite
    SELECT digest, NEW.account, random() FROM screening_editions WHERE true -- only SQLite
    ON CONFLICT (edition, account) DO UPDATE SET stamp = excluded.stamp; -- only SQLite
END; -- only SQLite
CREATE TRIGGER screen_changed_profile AFTER UPDATE ON profiles BEGIN -- only SQLite
    INSERT INTO screening_queue -- only SQLite
    SELECT digest, NEW.account, random() FROM screening_editions WHERE true -- only SQLite
    ON CONFLICT (edition, account) DO UPDATE SET stamp = excluded.stamp; -- only SQLite
END; -- only SQLite

CREATE FUNCTION screen_profile() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN -- only PostgreSQL
    INSERT INTO screening_queue -- only PostgreSQL
    SELECT digest, NEW.account, txid_current() FROM screening_editions -- only PostgreSQL
    ON CONFLICT (edition, account) DO UPDATE SET stamp = excluded.stamp; -- only PostgreSQL
    RETURN NULL; -- only PostgreSQL
END $$; -- only PostgreSQL
CREATE TRIGGER screen_profile AFTER INSERT OR UPDATE ON profiles -- only PostgreSQL
    FOR EACH ROW EXECUTE FUNCTION screen_profile(); -- only PostgreSQL
