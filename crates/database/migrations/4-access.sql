-- A revoked key keeps its row, so that no file brings it back.
CREATE TABLE api_keys (
    id TEXT NOT NULL PRIMARY KEY,
    content TEXT NOT NULL,
    merchant BYTEA,
    created BIGINT NOT NULL,
    created_by TEXT,
    has_file BIGINT NOT NULL,
    revoked BIGINT
);
CREATE INDEX api_keys_of_merchant ON api_keys (merchant, id);
CREATE INDEX api_keys_version ON api_keys (revoked, created);

-- The directories in which the file of a key was seen.
CREATE TABLE api_key_files (
    directory TEXT NOT NULL,
    id TEXT NOT NULL,
    inode TEXT NOT NULL,
    PRIMARY KEY (directory, id)
);

-- The id is a hash of the name. Each change draws a new version, which ends the sessions.
CREATE TABLE people (
    id TEXT NOT NULL PRIMARY KEY,
    name TEXT NOT NULL,
    rights TEXT NOT NULL,
    version BIGINT NOT NULL,
    invitation TEXT,
    invited_until BIGINT,
    password_hash TEXT,
    code_secret BYTEA,
    code_step BIGINT NOT NULL,
    signed_in BIGINT,
    removed BIGINT
);
CREATE INDEX people_by_invitation ON people (invitation);

CREATE TABLE sessions (
    hash TEXT NOT NULL PRIMARY KEY,
    person TEXT NOT NULL,
    version BIGINT NOT NULL,
    form_token TEXT NOT NULL,
    started BIGINT NOT NULL,
    seen BIGINT NOT NULL
);

-- Names that no person has are counted too.
CREATE TABLE sign_in_attempts (
    person TEXT NOT NULL PRIMARY KEY,
    attempts BIGINT NOT NULL,
    latest BIGINT NOT NULL
);

-- The id begins with the time.
CREATE TABLE acts (
    id TEXT NOT NULL PRIMARY KEY,
    logged BIGINT NOT NULL,
    actor TEXT NOT NULL,
    action TEXT NOT NULL,
    subject TEXT NOT NULL
);
CREATE INDEX acts_of_actor ON acts (actor, id);
