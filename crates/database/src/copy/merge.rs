//! Which row counts if both databases of a move have one with the same key.
//!
//! The target keeps its row, unless the other one says that something was revoked, erased, sent or decided.

use crate::sql::{Sql, sql};

/// The target has its own owner, and webhooks move with their directory.
pub(super) const LEFT_OUT: [&str; 2] = ["database_owner", "webhook_copies"];

/// For each table: when the arriving row, `excluded`, replaces the row `kept`.
pub(super) const REPLACES: &[(&str, &str)] = &[
    ("alerts", "(excluded.is_closed, excluded.has_blocked) > (kept.is_closed, kept.has_blocked)"),
    ("api_keys", "excluded.revoked IS NOT NULL AND kept.revoked IS NULL"),
    ("iso_names", "excluded.is_derived > kept.is_derived"),
    ("people", "excluded.removed IS NOT NULL AND kept.removed IS NULL"),
    ("profiles", "(excluded.erased, excluded.origin) > (kept.erased, kept.origin)"),
    ("payment_texts", "excluded.is_erased > kept.is_erased"),
    ("reference_texts", "excluded.is_erased > kept.is_erased"),
    ("screening_freezes", "excluded.version > kept.version"),
    ("remittances", "excluded.content IS NULL AND kept.content IS NOT NULL"),
    ("screening_hits", "(excluded.is_erased, excluded.decided) > (kept.is_erased, kept.decided)"),
    ("withdrawals", "excluded.sent IS NOT NULL AND kept.sent IS NULL"),
];

/// These remove the hashes of erased metadata.
pub(super) const AFTERWARDS: &[&str] = &[
    "DELETE FROM profile_metadata WHERE account IN \
     (SELECT account FROM profiles WHERE metadata IS NULL)",
    "DELETE FROM payment_metadata WHERE submission IN \
     (SELECT submission FROM payment_texts WHERE is_erased = 1)",
];

/// Erases all texts of a customer's payments, in a database that has missed that erasure.
pub(super) fn missed_erasure(account: &[u8]) -> Vec<Sql> {
    let updates = [
        "UPDATE payment_texts SET description = NULL, metadata = NULL, is_open = 0, is_erased = 1",
        "UPDATE reference_texts SET original = NULL, is_erased = 1",
    ];
    let sides = ["WHERE is_erased = 0 AND account = ?", "WHERE other <> account AND other = ?"];
    let all =
        updates.map(|update| sides.map(|side| sql!(update).and(sql!(side, account.to_vec()))));
    let update = "UPDATE remittances SET content = NULL WHERE account = ? OR payer = ?";
    all.into_iter().flatten().chain([sql!(update, account.to_vec(), account.to_vec())]).collect()
}
