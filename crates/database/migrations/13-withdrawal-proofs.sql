-- The proof of a withdrawal's first redeem, which rebooks it if a restore of the cluster loses that payment.
CREATE TABLE withdrawal_proofs (
    id TEXT NOT NULL PRIMARY KEY,
    proof BYTEA NOT NULL
);
