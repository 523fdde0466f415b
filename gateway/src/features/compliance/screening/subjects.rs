//! The names that are screened, and their hits. The command and the gateway get the same ids.

use tributary_client::TimeMs;
use tributary_database::names::{Profile, ProfileKey, is_derived};
use tributary_database::screening::{Hit, HitId, HitState, Listed};
use tributary_screening::Found;

/// One name to screen.
#[derive(Clone)]
pub struct Subject {
    pub profile: Option<ProfileKey>,
    pub customer: Option<String>,
    pub name: String,
    /// In its file.
    pub line: Option<u64>,
}

/// Empty if the profile has no name, or only the hash of one.
#[must_use]
pub fn subjects_of((key, profile): &(ProfileKey, Profile)) -> Vec<Subject> {
    let has_text = profile.name_text.is_some() || profile.name.is_some_and(|it| !is_derived(&it));
    let account = profile.name_as_sent().filter(|_| has_text);
    let customer =
        profile.name.map(|it| it.to_string()).or_else(|| profile.id.map(|it| it.to_string()));
    let subject = |name| Subject {
        profile: Some(*key),
        customer: customer.clone(),
        name: plain(name),
        line: None,
    };
    stored_names(profile.display_name.as_deref(), account).into_iter().map(subject).collect()
}

/// A display name can be a nickname, so an account name of several words is screened as well.
fn stored_names<'a>(display: Option<&'a str>, account: Option<&'a str>) -> Vec<&'a str> {
    let is_further = |name: &&str| {
        let own = words(name);
        let count = own.iter().filter(|it| it.chars().all(char::is_alphabetic)).count();
        display.is_none_or(|it| count > 1 && own != words(it))
    };
    display.into_iter().chain(account.filter(is_further)).collect()
}

#[must_use]
pub fn hit(
    subject: &Subject,
    Found { party, listed_name, score, .. }: &Found<'_>,
    found: TimeMs,
) -> Hit {
    let Subject { profile, customer, name, .. } = subject;
    let entry = &party.entry;
    Hit {
        id: HitId::of(*profile, customer.as_deref(), name, &party.fingerprint),
        profile: *profile,
        customer: customer.clone(),
        name: Some(name.clone()),
        listed: Listed {
            entry: entry.number,
            name: (*listed_name).to_owned(),
            main_name: entry.names[0].clone(),
            kind: entry.kind.as_str().to_owned(),
            programs: entry.programs.clone(),
            remarks: entry.remarks.clone(),
        },
        score: (*score).into(),
        found,
        state: HitState::Open,
        decision: None,
    }
}

/// Two names of a customer with the same words are screened once, to avoid a duplicate hit.
#[must_use]
pub fn words(name: &str) -> Vec<String> {
    let words = name.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty());
    let mut words: Vec<_> = words.map(str::to_lowercase).collect();
    words.sort_unstable();
    words
}

/// Without control characters, which a terminal would obey.
#[must_use]
pub fn plain(text: &str) -> String {
    text.replace(char::is_control, " ").trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nickname_does_not_hide_the_account_name() {
        assert_eq!(stored_names(Some("bo60"), Some("Bo Lind")), ["bo60", "Bo Lind"]);
        assert_eq!(stored_names(Some("Bo Lind"), Some("bo-lind")), ["Bo Lind"]);
        assert_eq!(stored_names(Some("Bo Lind"), Some("customer-7")), ["Bo Lind"]);
        assert_eq!(stored_names(None, Some("bo")), ["bo"]);
    }
}
