//! Tells the doubts about the decimals of a new asset.

use tributary_client::AssetCode;
pub use tributary_reports::currencies::DECIMALS_MAX;
use tributary_reports::currencies::{PERMANENT, choose};

use crate::exit::{WrongUsage, tell};

/// `given` always wins, and gets a warning if it or the code looks like a mistake. `how` is what
/// gives decimals to the command.
pub fn decimals(code: AssetCode, given: Option<u8>, how: &str) -> Result<u8, WrongUsage> {
    let (decimals, doubt) = choose(code, given).map_err(|reason| {
        WrongUsage(format!("{reason} To add {code}, give its decimals: {how}"))
    })?;
    if let Some(doubt) = doubt {
        tell(&format!("warning: {doubt} {PERMANENT}"));
    }
    Ok(decimals)
}
