//! The verbs of `customers` that show, change and reset an account's keys.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use clap::{Args, Subcommand};
use tributary_client::{
    AccountSigners, Client, KeyReset, OutcomeCode, PublicKey, Signers, SignersChange, SignersOrder,
};
use tributary_types::millis;

use crate::accounts::names::{Name, find_customer};
use crate::commands::definite;
use crate::exit::{WrongUsage, tell};
use crate::features::records::documents::DocumentOptions;
use crate::output::{Format, Rows, cells, print};
use crate::payments::signatures::{SignatureOptions, in_words};
use crate::times::{iso, parse_period, period_text};

#[derive(Debug, Subcommand)]
pub enum SignersCommand {
    /// Show an account's multisig keys, and any reset of them.
    Signers {
        /// Its name or id.
        name: Name,
    },
    /// Set an account's multisig keys. If it has keys already, they must sign this.
    SetSigners {
        #[command(flatten)]
        new: NewSigners,
        /// Set them even if they are the same. That takes back all that they have signed.
        #[arg(long)]
        again: bool,
        #[command(flatten)]
        signatures: SignatureOptions,
    },
    /// Replace lost keys, if the owner has allowed that. Repeat the command after the delay.
    ResetKeys {
        #[command(flatten)]
        new: NewSigners,
        #[command(flatten)]
        document: DocumentOptions,
    },
    /// End a reset. With one of the old keys, that works through any institution.
    StopReset {
        /// Its name or id.
        name: Name,
        #[command(flatten)]
        signatures: SignatureOptions,
    },
}

#[derive(Debug, Args)]
pub struct NewSigners {
    /// Its name or id.
    name: Name,
    /// Up to 32 public keys, from `institutions new-key`.
    #[arg(required = true, value_name = "KEY")]
    keys: Vec<PublicKey>,
    /// How many of them must sign. By default all.
    #[arg(long, value_name = "N")]
    threshold: Option<u16>,
    /// Let the institution replace these keys, unless one of them objects within this time, such as 14d.
    #[arg(long, value_name = "PERIOD", value_parser = parse_period)]
    allow_reset: Option<Duration>,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: SignersCommand,
    format: Format,
) -> Result<()> {
    let name = match &command {
        SignersCommand::Signers { name } | SignersCommand::StopReset { name, .. } => name,
        SignersCommand::SetSigners { new, .. } | SignersCommand::ResetKeys { new, .. } => &new.name,
    };
    let account = match name.foreign_id(client) {
        Some(id) => id,
        None => find_customer(client, root, name).await?.id,
    };
    let present = client.admin().signers(account).await?;
    let version = present.as_ref().map_or(0, |it| it.version);
    let unsigned = |change| SignersOrder { account, version, change, signatures: Vec::new() };
    let order = match (&command, &present) {
        (SignersCommand::Signers { .. }, _) => None,
        (
            SignersCommand::SetSigners { new, again: false, .. }
            | SignersCommand::ResetKeys { new, .. },
            Some(old),
        ) if old.signers == new.checked()? => None,
        (SignersCommand::SetSigners { new, signatures, .. }, _) => {
            let order = unsigned(SignersChange::Set(new.checked()?));
            Some(match &present {
                Some(old) => signatures.sign_order(client, root, order, &old.signers).await?,
                None => order,
            })
        }
        (SignersCommand::ResetKeys { new, document }, _) => {
            let old = present.as_ref().context("it has no keys: use `customers set-signers`")?;
            let missing = || WrongUsage("name the owner's application by --document".to_owned());
            let request = KeyReset {
                signers: new.checked()?,
                document: document.fingerprint()?.ok_or_else(missing)?,
            };
            Some(unsigned(next_step_of_reset(old, request)?))
        }
        (
            SignersCommand::StopReset { signatures, .. },
            Some(AccountSigners { signers, reset: Some(reset), .. }),
        ) => Some(if signatures.is_given() {
            let order = unsigned(SignersChange::ObjectToReset(reset.allowed_from));
            signatures
                .sign_order(client, root, order, &Signers { threshold: 1, ..signers.clone() })
                .await?
        } else {
            unsigned(SignersChange::WithdrawReset(reset.allowed_from))
        }),
        (SignersCommand::StopReset { .. }, _) => {
            bail!("{name} has no open reset. One that is completed cannot be stopped")
        }
    };
    let Some(order) = order else { return show(present.as_ref(), format) };
    submit(client, order).await?;
    let after =
        client.admin().signers(account).await.context("it is done, but the keys cannot be read")?;
    show(after.as_ref(), format)
}

impl NewSigners {
    fn checked(&self) -> Result<Signers> {
        let threshold = self.threshold.unwrap_or(self.keys.len().try_into()?);
        let new = Signers {
            keys: self.keys.clone(),
            threshold,
            reset_delay_ms: self.allow_reset.map(millis),
        };
        new.validate().map_err(|error| WrongUsage(error.to_string()))?;
        Ok(new)
    }
}

fn next_step_of_reset(old: &AccountSigners, request: KeyReset) -> Result<SignersChange> {
    ensure!(
        old.signers.reset_delay_ms.is_some(),
        "the owner has not allowed resets: only its own keys can replace themselves"
    );
    let Some(reset) = &old.reset else { return Ok(SignersChange::RequestReset(request)) };
    ensure!(
        reset.request == request,
        "another reset is open: end it first, with `customers stop-reset`"
    );
    Ok(SignersChange::CompleteReset(reset.allowed_from))
}

async fn submit(client: &Client, order: SignersOrder) -> Result<()> {
    let change = order.change.clone();
    let explain = |code| match (change, code) {
        (SignersChange::CompleteReset(from), OutcomeCode::Unauthorized) => Some(format!(
            "only its institution completes the reset, and not before {}. After a restore from a backup, \
             stop it and request it again",
            iso(from)
        )),
        _ => None,
    };
    definite(client.admin().change_signers(order).await.map_err(|it| it.explained(explain)))
}

fn show(found: Option<&AccountSigners>, format: Format) -> Result<()> {
    let mut rows = Rows::new(&["key", "threshold", "reset_after"]);
    let Some(AccountSigners { signers, reset, .. }) = found else {
        tell(
            "No reset is open, and no keys show. For another institution's account, that does not \
             tell whether a reset was completed.",
        );
        return print(format, &rows, &found);
    };
    for key in &signers.keys {
        rows.push(cells![
            key.to_string(),
            signers.threshold.to_string(),
            signers.reset_delay_ms.map(period_text)
        ]);
    }
    print(format, &rows, &found)?;
    if let Some(reset) = reset {
        tell(&format!(
            "warning: a reset is open, for the application {}. From {}, the same `customers reset-keys` \
             completes it, unless `customers stop-reset` ends it before. Then {}",
            reset.request.document,
            iso(reset.allowed_from),
            in_words(&reset.request.signers)
        ));
    }
    Ok(())
}
