-- The id is a hash of the customer, the name and the list's entry. So a pair is queued once.
CREATE TABLE screening_hits (
    id TEXT NOT NULL PRIMARY KEY,
    -- The key of the profile, unless the name is from a file.
    account BYTEA,
    customer TEXT,
    name TEXT,
    is_erased BIGINT NOT NULL,
    listed TEXT NOT NULL,
    score BIGINT NOT NULL,
    found BIGINT NOT NULL,
    state TEXT NOT NULL,
    -- 0 before the first decision.
    decided BIGINT NOT NULL,
    decided_by TEXT,
    reason TEXT
);
CREATE INDEX screening_hits_by_time ON screening_hits (found, id);
CREATE INDEX screening_hits_by_state ON screening_hits (state, found, id);
CREATE INDEX screening_hits_of_account ON screening_hits (account);
