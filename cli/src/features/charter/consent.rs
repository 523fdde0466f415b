//! Gets the consent for a command that a chain has refused because there is a charter.
//!
//! A command is always tried first as it is. So a cluster without a charter is asked nothing further,
//! and a resolution that has passed needs no key.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use clap::Args;
use thiserror::Error;
use tributary_client::{AdminAction, Client, OperationError, OutcomeCode, operation};
use tributary_reports::charter::ballots::{
    ALONE, OWN_RESOLUTION_LASTS, WEAKER, check_voter, draft, needed_for, needed_if_weaker, vote,
    voters,
};
use tributary_reports::charter::words;
use tributary_service::keys::Signer;

use crate::cluster::layout::Layout;
use crate::commands::{definite, if_known};

/// `propose` makes a proposal of this.
#[derive(Debug, Error)]
#[error("nothing was changed: under the charter this needs {needs}")]
pub struct NeedsResolution {
    pub actions: Vec<AdminAction>,
    needs: String,
}

#[derive(Debug, Default, Args)]
pub struct GoverningKey {
    /// The file with your governing key, or its PKCS#11 URI. By default governing.key in the
    /// cluster's directory.
    #[arg(long = "key-file", alias = "key", value_name = "FILE")]
    key: Option<PathBuf>,
}

impl GoverningKey {
    pub fn path(&self, root: &Path) -> PathBuf {
        self.key.clone().unwrap_or_else(|| Layout::new(root).governing_key())
    }

    pub fn read(&self, root: &Path) -> Result<Signer> {
        Signer::open(&self.path(root)).context("this needs your governing key: see --key-file")
    }
}

/// Executes an action, and waits until all chains have heard of it.
pub async fn apply(client: &Client, root: &Path, action: AdminAction) -> Result<()> {
    let attempt = || client.admin().apply(operation(action.clone().into()));
    definite(with_consent(client, root, action.clone(), attempt).await?)
}

/// `attempt` submits `action`. The inner result is that of its last call.
pub async fn with_consent<F: Future<Output = Result<(), OperationError>>>(
    client: &Client,
    root: &Path,
    action: AdminAction,
    attempt: impl Fn() -> F,
) -> Result<Result<(), OperationError>> {
    match attempt().await {
        Err(error) if is_unauthorized(&error) && pass_alone(client, root, vec![action]).await? => {
            Ok(attempt().await)
        }
        result => Ok(result),
    }
}

pub const fn is_unauthorized(error: &OperationError) -> bool {
    matches!(error.code(), Some(OutcomeCode::Unauthorized))
}

/// Passes a resolution of actions of one class with this directory's governing key. False if there
/// is no charter.
///
/// # Errors
/// [`NeedsResolution`] if that key is not enough.
pub async fn pass_alone(client: &Client, root: &Path, actions: Vec<AdminAction>) -> Result<bool> {
    let Some(first) = actions.first() else { return Ok(false) };
    let chain = first.chain(client.genesis().hf_chain());
    let view = if_known(client.admin().governance(chain).await)?;
    let Some(view) = view.filter(|view| view.value.charter.is_some()) else { return Ok(false) };
    let (needed, cause) = match needed_if_weaker(client, first).await? {
        Some(needed) => (needed, format!(", because {WEAKER}")),
        None => (needed_for(&view.value, first)?, String::new()),
    };
    let key = GoverningKey::default();
    if needed.requirement != ALONE {
        let needs = words::requirement(needed.requirement);
        let needs = format!("{needs}{cause}. Propose it: write `propose --` before the command");
        bail!(NeedsResolution { actions, needs });
    }
    let key = key.path(root).exists().then(|| key.read(root)).transpose()?;
    let Some(key) = key.filter(|key| check_voter(&needed, key).is_ok()) else {
        let voters = voters(&needed);
        let needs =
            format!("{voters}. With it, write `propose --key-file FILE --` before the command");
        bail!(NeedsResolution { actions, needs });
    };
    let resolution = draft(&view, actions, OWN_RESOLUTION_LASTS);
    for action in &resolution.actions {
        vote(client, &resolution, action, true, &key).await?;
    }
    Ok(true)
}
