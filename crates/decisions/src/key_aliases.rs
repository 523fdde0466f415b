//! Removes the aliases of idempotency keys, for a chain or router that does not know them.
//!
//! A chain that answers a payment by its alias stores nothing, so a copy that merely lacks the alias
//! would pay again. The sender therefore reads both spellings, and sends the one that the chain keeps.
//! If it cannot read them, it sends nothing.
//!
//! Signatures cover the key, but a kept key answers before they are checked. If it expires just
//! after the read, a signed payment is refused and no money moves.

use tributary_chain::terms::PaymentTerms;
use tributary_ledger::KeyScope;
use tributary_ledger::rules_version::RULES_WITH_KEY_ALIASES;
use tributary_types::{InstitutionId, PaymentRecord};
use tributary_wire::router::RouterError;

/// Most reads in flight, where an older program answers only one key in each.
pub const SINGLE_READS_MAX: usize = 32;

/// The keys that [`remove`] must know about.
#[must_use]
pub fn to_read(
    sender: InstitutionId,
    payments: &[PaymentRecord],
    terms: &[PaymentTerms],
) -> Vec<KeyScope> {
    terms.iter().filter_map(|entry| spellings(sender, payments, entry)).flatten().collect()
}

/// Removes every alias. It becomes the key if the chain keeps only the alias.
///
/// # Panics
/// Unless `is_kept` has an answer for each key of [`to_read`].
pub fn remove(
    sender: InstitutionId,
    payments: &[PaymentRecord],
    terms: &mut [PaymentTerms],
    is_kept: &[bool],
) {
    let mut answers = is_kept.chunks_exact(2);
    for entry in terms {
        if let Some([_, alias]) = spellings(sender, payments, entry)
            && answers.next().expect("both spellings were read") == [false, true]
            && let Some(key) = &mut entry.terms.key
        {
            key.hash = alias.hash;
        }
        entry.terms.remove_key_alias();
    }
}

/// Checks that a batch whose aliases were removed may be resent to a chain that now has these rules.
///
/// # Errors
/// An unknown outcome after an upgrade, because an alias may since have answered another copy. The
/// front-end then retries with the aliases.
pub fn check_resend(rules_version: u64) -> Result<(), RouterError> {
    if rules_version < RULES_WITH_KEY_ALIASES {
        return Ok(());
    }
    Err(RouterError::OutcomeUnknown("the chain's rules were upgraded meanwhile".to_owned()))
}

/// The key, then its alias. `None` without an alias, and for a malformed payment, which never executes.
fn spellings(
    institution: InstitutionId,
    payments: &[PaymentRecord],
    entry: &PaymentTerms,
) -> Option<[KeyScope; 2]> {
    let key = entry.terms.key?;
    let hashes = [key.hash, key.alias?];
    let (debit, credit) = entry.terms.parties(&payments.get(entry.payment as usize)?.parse().ok()?);
    Some(hashes.map(|hash| KeyScope { institution, debit, credit, hash }))
}
