//! Changes an account's status with regard to the freezes of live screening.

use std::path::Path;

use anyhow::Result;
use tributary_client::{AccountId, AccountStatus, Client, OperationError, status_change};
use tributary_gateway::compliance::screening::freezes::Freezer;

use crate::commands::{apply, definite};
use crate::exit::tell;

/// No fault of the database holds up the change.
pub async fn set_status(
    client: &Client,
    root: &Path,
    account: AccountId,
    status: AccountStatus,
) -> Result<()> {
    let database = match crate::database::open(root) {
        Ok(database) => database,
        Err(error) => {
            tell(&format!("warning: live screening does not learn of this change: {error:#}"));
            return apply(client, status_change(account, status)).await;
        }
    };
    let freezer = Freezer { client, database: &database, reopens: None, screens: false };
    let Err(error) = freezer.set_status(account, status).await else { return Ok(()) };
    definite(Err(error.downcast::<OperationError>()?))
}
