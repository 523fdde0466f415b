//! A read that slots have made outdated: it asks the wrong chain, or may leave chains out. It travels
//! as a refusal whose text has a fixed start, so programs of every release show it.

const PREFIX: &str = "slots have moved: ";

/// The text of the refusal.
#[must_use]
pub fn text(reason: &str) -> String {
    format!("{PREFIX}{reason}")
}

#[must_use]
pub fn is_one(refusal: &str) -> bool {
    refusal.starts_with(PREFIX)
}
