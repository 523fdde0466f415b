//! Groups the failures of many runs by kind.

use std::collections::BTreeMap;
use std::fmt;

use crate::check::Violation;

/// A kind is the checker and the first words of its text, without numbers and ids.
const KIND_WORDS: usize = 6;
/// A replay prints the whole text.
const TEXT_CHARACTERS_MAX: usize = 300;

#[derive(Debug, Default)]
pub struct Failures {
    kinds: BTreeMap<(&'static str, String), Kind>,
    last_command: String,
}

#[derive(Debug)]
struct Kind {
    first_text: String,
    commands: Vec<String>,
}

impl Failures {
    /// `command` replays the run.
    pub fn add(&mut self, Violation { checker, text }: &Violation, command: String) {
        self.last_command.clone_from(&command);
        let words = text.split_whitespace().filter(|it| !it.contains(char::is_numeric));
        let kind = self.kinds.entry((checker, words.take(KIND_WORDS).collect()));
        let first_text = text.chars().take(TEXT_CHARACTERS_MAX).collect();
        kind.or_insert(Kind { first_text, commands: Vec::new() }).commands.push(command);
    }

    #[must_use]
    pub fn last_command(&self) -> &str {
        &self.last_command
    }

    #[must_use]
    pub fn count(&self) -> usize {
        self.kinds.values().map(|kind| kind.commands.len()).sum()
    }
}

impl fmt::Display for Failures {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for ((checker, _), Kind { first_text, commands }) in &self.kinds {
            writeln!(out, "VIOLATION of {checker}: {first_text}")?;
            commands.iter().try_for_each(|command| writeln!(out, "    {command}"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_that_differ_only_in_numbers_are_one_kind() {
        let mut failures = Failures::default();
        for (seed, text) in
            ["chain 1 stands", "7 orders wait", "chain 22 stands"].iter().enumerate()
        {
            failures.add(
                &Violation { checker: "liveness", text: text.to_string() },
                format!("sim {seed}"),
            );
        }
        let expected = "VIOLATION of liveness: chain 1 stands\n    sim 0\n    sim 2\n\
                        VIOLATION of liveness: 7 orders wait\n    sim 1\n";
        assert_eq!((failures.count(), failures.to_string().as_str()), (3, expected));
    }
}
