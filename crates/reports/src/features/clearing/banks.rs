//! The BICs and bank accounts of members, from `settlement.toml`. The ledger knows neither.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{ErrorKind, Read as _};
use std::path::Path;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde::Deserialize;

/// It lies beside `client.toml`.
pub const SETTLEMENT_FILE: &str = "settlement.toml";
const FILE_BYTES_MAX: u64 = 1 << 20;
const ACCOUNT_CHARACTERS_MAX: usize = 34;

/// By the members' names.
#[derive(Debug)]
pub struct SettlementBanks(BTreeMap<String, Member>);

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct Member {
    bic: String,
    /// By currency.
    accounts: BTreeMap<String, String>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct BankAccount<'a> {
    pub(super) bic: &'a str,
    pub(super) id: &'a str,
}

impl SettlementBanks {
    /// `None` if there is no such file. An error does not name the file.
    #[inline]
    pub fn read(path: &Path) -> Result<Option<Self>> {
        let file = match File::open(path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let mut bytes = Vec::new();
        file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
        ensure!(bytes.len() as u64 <= FILE_BYTES_MAX, "it has more than {FILE_BYTES_MAX} bytes");
        Self::parse(std::str::from_utf8(&bytes)?).map(Some)
    }

    #[inline]
    fn parse(text: &str) -> Result<Self> {
        let all = toml::from_str::<BTreeMap<String, Member>>(text).map_err(|error| {
            let before = text.bytes().take(error.span().map_or(0, |it| it.start));
            anyhow!("line {}: {}", before.filter(|it| *it == b'\n').count() + 1, error.message())
        })?;
        for (name, Member { bic, accounts }) in &all {
            ensure!(is_bic(bic), "the BIC of {name} must be like ALPHCHZZ or ALPHCHZZ80A");
            for (code, id) in accounts {
                check_account(id).with_context(|| format!("the {code} account of {name}"))?;
            }
        }
        Ok(Self(all))
    }

    pub(super) fn account(&self, member: &str, currency: &str) -> Option<BankAccount<'_>> {
        let Member { bic, accounts } = self.0.get(member)?;
        Some(BankAccount { bic, id: accounts.get(currency)? })
    }
}

fn is_bic(text: &str) -> bool {
    matches!(text.len(), 8 | 11)
        && text.bytes().all(|it| it.is_ascii_uppercase() || it.is_ascii_digit())
        && text.as_bytes()[4..6].iter().all(u8::is_ascii_uppercase)
}

/// Also for a mistyped one, which must not pass as another kind of account number.
pub(super) fn begins_like_iban(id: &str) -> bool {
    matches!(
        id.to_ascii_uppercase().as_bytes(),
        [b'A'..=b'Z', b'A'..=b'Z', b'0'..=b'9', b'0'..=b'9', _, ..]
    )
}

fn check_account(id: &str) -> Result<()> {
    ensure!(
        (1..=ACCOUNT_CHARACTERS_MAX).contains(&id.len())
            && id.bytes().all(|it| it.is_ascii_graphic()),
        "it must have 1 to {ACCOUNT_CHARACTERS_MAX} ASCII characters, without blanks"
    );
    if begins_like_iban(id) {
        let mut remainder = 0;
        for character in id.chars().skip(4).chain(id.chars().take(4)) {
            let value = character.to_digit(36).filter(|_| !character.is_ascii_lowercase());
            let value = value.context("an IBAN has only capital letters and digits")?;
            let shift = if value < 10 { 10 } else { 100 };
            remainder = (remainder * shift + value) % 97;
        }
        ensure!(remainder == 1, "the IBAN does not match its check digits");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mistyped_bic_or_account_is_named() {
        let text =
            "[alpha]\nbic = 'ALPHCHZZ'\naccounts = { CHF = 'CH9300762011623852957', USD = '1-2' }";
        let banks = SettlementBanks::parse(text).unwrap();
        assert_eq!(banks.account("alpha", "USD").unwrap().id, "1-2");
        assert!(banks.account("alpha", "EUR").is_none() && banks.account("bravo", "CHF").is_none());
        for (right, wrong, expected) in [
            ("CHZZ", "C1ZZ", "the BIC of alpha"),
            ("CHZZ", "", "the BIC of alpha"),
            ("957", "975", "CHF account of alpha: the IBAN does not match"),
            ("CH93", "ch93", "capital letters"),
            ("CH93", "CH93 ", "without blanks"),
            ("1-2", "", "1 to 34"),
            ("bic", "swift", "unknown field `swift`"),
        ] {
            let error = SettlementBanks::parse(&text.replace(right, wrong)).unwrap_err();
            assert!(format!("{error:#}").contains(expected), "{error:#}");
        }
    }
}
