-- One row, which names the institution and its cluster.
CREATE TABLE database_owner (id BIGINT PRIMARY KEY, name TEXT NOT NULL);

-- Work that only one gateway may do at a time.
CREATE TABLE leases (name TEXT PRIMARY KEY, holder TEXT NOT NULL, ends BIGINT NOT NULL) WITHOUT ROWID;
