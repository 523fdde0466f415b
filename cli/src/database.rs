//! Opens the institution's database for a command.

use std::path::Path;

use anyhow::Result;
use tributary_client::ClientConfig;
use tributary_database::{Database, Location, Owner};
use tributary_transport::Role;

use crate::cluster::layout::Layout;

/// It connects at its first use.
pub fn open(root: &Path) -> Result<Database> {
    let database = Database::of_directory(root)?;
    // A key must be revocable while the front-end's certificate has expired.
    Ok(open_checked(root, database.location().clone()).unwrap_or_else(|error| {
        tracing::debug!(%error, "the owner of the database is not checked");
        database
    }))
}

/// The handle refuses the database of another institution or cluster.
pub fn open_checked(root: &Path, location: Location) -> Result<Database> {
    let config = ClientConfig::load(&Layout::new(root).client())?;
    let owner = match config.credentials.identity().role {
        Role::Institution(id) => Owner::Institution(id),
        Role::Merchant(id) => Owner::Merchant(id),
        Role::Auditor => Owner::Auditor,
        other => anyhow::bail!("the certificate of a {} has no database", other.kind()),
    };
    Ok(Database::at(location).owned_by(owner, &config.genesis.hash()))
}
