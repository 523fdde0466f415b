-- One row. Every change of the index first raises the version that its writer has read.
CREATE TABLE index_progress (
    id BIGINT PRIMARY KEY,
    version BIGINT NOT NULL,
    progress TEXT
);
INSERT INTO index_progress (id, version) VALUES (1, 0);

-- One row for each event. Both keys begin with the time in an id, so new ones lie together.
CREATE TABLE index_payments (
    number BIGINT PRIMARY KEY,
    id_key BIGINT NOT NULL,
    parent_key BIGINT,
    entry BYTEA NOT NULL
);
CREATE INDEX index_payments_by_id ON index_payments (id_key);
CREATE INDEX index_payments_by_parent ON index_payments (parent_key) WHERE parent_key IS NOT NULL;

-- A term has the segment of the number, and the hash of an account, reference, kind or state.
CREATE TABLE index_terms (
    term BIGINT NOT NULL,
    number BIGINT NOT NULL,
    PRIMARY KEY (term, number)
) WITHOUT ROWID;

-- For each span of numbers: the earliest block time from it on, and the latest one up to its end.
CREATE TABLE index_spans (
    span BIGINT PRIMARY KEY,
    earliest BIGINT NOT NULL,
    latest BIGINT NOT NULL
);
CREATE INDEX index_spans_by_earliest ON index_spans (earliest, span);
CREATE INDEX index_spans_by_latest ON index_spans (latest, span);

-- When each hold ends or has ended, and the place of its expiry among the events.
CREATE TABLE index_holds (
    number BIGINT PRIMARY KEY,
    is_open BIGINT NOT NULL,
    ends BIGINT NOT NULL,
    expiry BIGINT
);
CREATE INDEX index_holds_by_end ON index_holds (is_open, ends, number);
CREATE INDEX index_holds_by_expiry ON index_holds (expiry) WHERE expiry IS NOT NULL;
