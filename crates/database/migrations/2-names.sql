-- The columns are the fields of `names::Profile`. An account is its id with slot 0.
CREATE TABLE profiles (
    account BYTEA NOT NULL PRIMARY KEY,
    name TEXT,
    name_text TEXT,
    display_name TEXT,
    description TEXT,
    metadata TEXT,
    sees_customers BIGINT NOT NULL,
    origin BIGINT NOT NULL,
    erased BIGINT NOT NULL,
    id BYTEA,
    -- The names and the description in small letters.
    search TEXT NOT NULL
) WITHOUT ROWID;

-- A hash of each key of metadata with its value.
CREATE TABLE profile_metadata (
    pair BYTEA NOT NULL,
    account BYTEA NOT NULL,
    PRIMARY KEY (pair, account)
) WITHOUT ROWID;

-- How far each file of names is taken over.
CREATE TABLE name_files (
    file BIGINT PRIMARY KEY,
    progress TEXT NOT NULL
);

-- A checksum of each display name as a file had it last. It is 0 for an empty one.
CREATE TABLE name_file_lines (
    account BYTEA NOT NULL,
    file BIGINT NOT NULL,
    checksum BIGINT NOT NULL,
    PRIMARY KEY (account, file)
) WITHOUT ROWID;
