//! What is wrong, and what cures it. An error needs an operator now, a warning within days.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Most characters of a text that another process has sent.
const TEXT_CHARS_MAX: usize = 1_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Level {
    Error,
    #[serde(other)]
    Warning,
}

impl Level {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Error => "error",
            Self::Warning => "warning",
        }
    }
}

/// `tributary status` makes a command of it. A process can name only a cure, because an operator
/// must not be told to type what came from the network.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cure {
    Restart,
    ReadLog,
    SetClock,
    Wait,
    Rebuild,
    /// That of a later program.
    #[serde(other)]
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub level: Level,
    /// A process's own text continues after its name. Anyone can read it, so it has no account,
    /// person, amount or payment id.
    pub text: String,
    /// It stays the same for as long as the fault lasts, while the text can change.
    pub subject: String,
    /// One shell line that helps, without placeholders.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The process on whose machine the command must run. `None`: here.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cure: Option<Cure>,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.level.name(), plain(&self.text))
    }
}

impl Finding {
    #[must_use]
    pub fn error(subject: impl Into<String>, text: String) -> Self {
        let subject = subject.into();
        Self { level: Level::Error, text, subject, command: None, on: None, cure: None }
    }

    #[must_use]
    pub fn warning(subject: impl Into<String>, text: String) -> Self {
        Self { level: Level::Warning, ..Self::error(subject, text) }
    }

    #[must_use]
    pub fn with_command(self, command: impl Into<String>) -> Self {
        Self { command: Some(command.into()), ..self }
    }

    #[must_use]
    pub fn on(self, process: impl Into<String>) -> Self {
        Self { on: Some(process.into()), ..self }
    }

    #[must_use]
    pub fn with_cure(self, cure: Cure) -> Self {
        Self { cure: Some(cure), ..self }
    }
}

/// Another institution's process must not control this terminal.
#[must_use]
pub fn plain(text: &str) -> String {
    text.chars().take(TEXT_CHARS_MAX).map(|it| if it.is_control() { ' ' } else { it }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reported_command_is_ignored_and_later_words_are_read() {
        let told = r#"{"level":"hint","text":"t","subject":"s","command":"c","on":"o","cure":"x"}"#;
        let expected = Finding::warning("s", "t".to_owned()).with_cure(Cure::Unknown);
        assert_eq!(serde_json::from_str::<Finding>(told).unwrap(), expected);
    }
}
