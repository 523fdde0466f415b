//! A read of a name's usual id, whose account a placement rule gave another id. It travels as a
//! refusal with a fixed text, so programs of every release show it.

use tributary_types::AccountId;

const BEFORE_ID: &str = "a placement rule gave this name another account id: use ";

/// The text of the refusal.
#[must_use]
pub fn text(account: AccountId) -> String {
    format!("{BEFORE_ID}{account}")
}

/// The id that such a refusal names.
#[must_use]
pub fn account(refusal: &str) -> Option<AccountId> {
    refusal.split_once(BEFORE_ID)?.1.parse().ok()
}
