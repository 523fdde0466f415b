//! Asks a person before a key signs, or data are replaced.

use std::io::{self, IsTerminal as _};

use anyhow::{Result, ensure};

use crate::exit::tell;

/// Says what would be signed. In a terminal it then waits for "yes", unless that `is_given`.
pub fn confirm_signing(effect: &str, verb: &str, is_given: bool) -> Result<()> {
    tell(effect);
    if !is_given && io::stdin().is_terminal() {
        ensure!(is_yes(&format!("Do you {verb} this? Type yes to sign."))?, "nothing was signed");
    }
    Ok(())
}

pub fn is_yes(question: &str) -> Result<bool> {
    tell(question);
    Ok(io::stdin().lines().next().transpose()?.is_some_and(|it| it.trim() == "yes"))
}
