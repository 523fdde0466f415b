//! Executes the blocks of a chain again, outside of consensus. Backups and the observer do that.

mod sealed;

use std::path::PathBuf;

use thiserror::Error;
use tributary_chain::{Body, Header};
use tributary_ledger::{BlockResult, Ledger, SignatureVerifier};
use tributary_replica::store::StorageFault;
use tributary_types::codec::decode_exact;

pub use self::sealed::ReplayedPages;

#[derive(Debug, Error)]
pub enum ReplayError {
    /// The body or a sealed page does not fit the header or the state.
    #[error("{0}")]
    Invalid(String),
    /// The ledger's own result. The ledger is of no further use.
    #[error("block {} executes to another header", .0.height)]
    OtherHeader(Box<Header>),
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: std::io::Error },
    #[error(transparent)]
    Storage(#[from] StorageFault),
}

/// Executes the ledger's next block, which may be that of a restore. The result has this header.
///
/// # Errors
/// [`ReplayError`].
pub fn execute(
    ledger: &mut Ledger,
    sealed: &ReplayedPages,
    signatures: &dyn SignatureVerifier,
    header: &Header,
    body: &[u8],
) -> Result<BlockResult, ReplayError> {
    let root = Body::root_of_bytes(body);
    if !header.has_body_root(&root) {
        return Err(invalid(format!("block {} has another body than its header", header.height)));
    }
    let decoded: Body = decode_exact(body).map_err(invalid)?;
    sealed.supply(ledger, &decoded)?;
    let result = match Ledger::restore_in(header, &decoded) {
        Some(earlier) => ledger.execute_restore(earlier).map_err(invalid)?.1,
        None => ledger.execute_recorded(header, &decoded, root, signatures),
    };
    if result.header != *header {
        return Err(ReplayError::OtherHeader(Box::new(result.header)));
    }
    Ok(result)
}

fn invalid(reason: impl ToString) -> ReplayError {
    ReplayError::Invalid(reason.to_string())
}
