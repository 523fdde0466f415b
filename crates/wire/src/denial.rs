//! A denial: the certificate lacks the right. It travels as a refusal whose text has a fixed start,
//! so routers and SDKs of every release pass it on.

const PREFIX: &str = "denied: ";

/// The text of the refusal.
#[must_use]
pub fn text(reason: &str) -> String {
    format!("{PREFIX}{reason}")
}

/// The reason, if the refusal is a denial.
#[must_use]
pub fn reason(refusal: &str) -> Option<&str> {
    refusal.strip_prefix(PREFIX)
}
