//! The evidence that validators have signed what the observer cannot confirm.
//!
//! It is the file `alarms/chain-N.json`. The chain stays stopped while that exists.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tributary_chain::epoch::CertifiedBlock;
use tributary_chain::{Certificate, Header};
use tributary_files::PUBLIC_MODE;
use tributary_ledger::rules_version::{RULES_MAX, RULES_OF_THIRD_RELEASE};
use tributary_service::wall_clock;
use tributary_types::ChainId;
use tributary_wire::node::ArchivedBlock;

use super::{ObserverError, at, read_if_present};

const FOLDER: &str = "alarms";
/// How a reason ends, after the number, if its program has met newer rules. Release 0.3 writes this text.
const UNKNOWN_RULES: &str = " is not a valid version of the rules for this program";

#[derive(Debug, Serialize, Deserialize)]
pub struct Alarm {
    pub reason: String,
    /// The observer's result for the certified block, or its last header before that.
    pub own: Header,
    pub certified: CertifiedBlock,
}

impl Alarm {
    /// `blocks` ascend from the disputed one, and one of them has a certificate.
    pub fn new(reason: String, own: Header, blocks: &[ArchivedBlock]) -> Self {
        let signed = blocks.iter().position(|block| block.certificate.is_some()).unwrap_or(0);
        let certificate = blocks[signed].certificate.clone();
        let certified = CertifiedBlock {
            header: blocks[0].header.clone(),
            descendants: blocks[1..=signed].iter().map(|block| block.header.clone()).collect(),
            certificate: certificate.unwrap_or_else(|| Certificate::new(Vec::new())),
        };
        Self { reason, own, certified }
    }

    pub fn of_fork(own: Header, blocks: &[ArchivedBlock]) -> Self {
        let (height, next) = (own.height, own.height.next());
        let reason = format!(
            "the certified block {next} does not follow the observer's block {height}, and no \
             restore explains that"
        );
        Self::new(reason, own, blocks)
    }

    /// For the operator.
    pub fn sentence(&self, data_dir: &Path) -> String {
        let path = path(data_dir, self.own.chain);
        format!("{}. Both headers are in {}", self.reason, path.display())
    }

    pub fn save(&self, data_dir: &Path) -> Result<(), ObserverError> {
        let (folder, path) = (data_dir.join(FOLDER), path(data_dir, self.own.chain));
        tributary_files::create_directory(&folder).map_err(at(&folder))?;
        let text = serde_json::to_string_pretty(self).map_err(at(&path))?;
        tributary_files::replace(&path, text + "\n", PUBLIC_MODE).map_err(at(&path))
    }

    /// Sets aside the alarm of an older program that only lacked the rules. Its block is then executed.
    /// A damaged file still is an alarm.
    pub fn saved_sentence(
        data_dir: &Path,
        chain: ChainId,
    ) -> Result<Option<String>, ObserverError> {
        let path = path(data_dir, chain);
        let Some(text) = read_if_present(&path)? else { return Ok(None) };
        let alarm: Self = match serde_json::from_slice(text.as_bytes()) {
            Ok(alarm) => alarm,
            Err(error) => {
                return Ok(Some(format!("the evidence in {} is damaged: {error}", path.display())));
            }
        };
        let Some(version) = lacked_rules(&alarm.reason) else {
            return Ok(Some(alarm.sentence(data_dir)));
        };
        let aside = data_dir.join(format!("alarm-chain-{chain}-before-rules-{version}.json"));
        tracing::warn!("an older program's alarm about newer rules moves to {}", aside.display());
        tributary_files::rename(&path, &aside).map_err(at(&aside))?;
        Ok(None)
    }

    /// After a restore all chains run again, and the evidence stays under another name.
    pub fn set_all_aside(data_dir: &Path) -> Result<(), ObserverError> {
        let folder = data_dir.join(FOLDER);
        if !folder.try_exists().map_err(at(&folder))? {
            return Ok(());
        }
        let aside = data_dir.join(format!("{FOLDER}-until-{}", wall_clock().get()));
        tracing::warn!("the alarms from before the restore move to {}", aside.display());
        tributary_files::rename(&folder, &aside).map_err(at(&aside))
    }
}

/// The version of the rules that the alarm's program did not know, if this one knows it.
fn lacked_rules(reason: &str) -> Option<u64> {
    let (_, number) = reason.strip_suffix(UNKNOWN_RULES)?.rsplit_once(' ')?;
    number.parse().ok().filter(|it| (RULES_OF_THIRD_RELEASE + 1..=RULES_MAX).contains(it))
}

fn path(data_dir: &Path, chain: ChainId) -> PathBuf {
    data_dir.join(FOLDER).join(format!("chain-{chain}.json"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_alarm_about_rules_that_are_now_known_is_set_aside() {
        let lacked = |it: u64| lacked_rules(&format!("block 7 is invalid: {it}{UNKNOWN_RULES}"));
        assert_eq!([0, 9, RULES_MAX + 1].map(lacked), [None, Some(9), None]);
        assert_eq!(lacked_rules("block 9 executes to another header than the certified one"), None);
    }
}
