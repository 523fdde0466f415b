//! Records the blocks of a test under the newest protocol version, as a fixture for `stored.rs`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::{env, fs, thread};

use tributary_chain::Header;
use tributary_ledger::rules_version::RULES_MAX;
use tributary_ledger::{Genesis, Ledger, Page};
use tributary_types::{ChainId, Encode as _};
use twox_hash::XxHash3_64;

/// Names the folder for the files. Without it, nothing is recorded.
const VARIABLE: &str = "TRIBUTARY_RECORD";

/// A chain's header and pages.
pub type State = (Header, Vec<Page>);
/// An encoded body, and the [`digest`] of the state after it.
pub type Step = (Vec<u8>, u64);
pub type Run = (State, Vec<Step>);
/// The content of a file: the genesis as JSON, and the runs.
pub type Recorded = (Vec<u8>, Vec<Run>);

pub fn state_of(ledger: &Ledger) -> State {
    (ledger.header().clone(), ledger.clone().all_pages())
}

pub fn digest(state: &State) -> u64 {
    XxHash3_64::oneshot(&state.to_bytes())
}

/// It writes its file when it is dropped. Of several in one test, the last one counts.
pub struct Recorder {
    file: PathBuf,
    genesis: Genesis,
    runs: BTreeMap<ChainId, Vec<Run>>,
}

impl Recorder {
    pub fn if_wanted(genesis: &Genesis) -> Option<Self> {
        let folder = PathBuf::from(env::var_os(VARIABLE)?);
        let file = folder.join(thread::current().name()?.rsplit("::").next()?);
        Some(Self { file, genesis: genesis.clone(), runs: BTreeMap::new() })
    }

    pub fn add(&mut self, before: State, body: &[u8], after: &Ledger) {
        // An added chain does not open with the genesis alone.
        if after.rules_version() < RULES_MAX || self.genesis.chain(before.0.chain).is_none() {
            return;
        }
        let runs = self.runs.entry(before.0.chain).or_default();
        // A test may have replaced the ledger.
        if runs.last().and_then(|run| run.1.last()).is_none_or(|step| step.1 != digest(&before)) {
            runs.push((before, Vec::new()));
        }
        runs.last_mut().unwrap().1.push((body.to_vec(), digest(&state_of(after))));
    }
}

impl Drop for Recorder {
    fn drop(&mut self) {
        let runs = Vec::from_iter(self.runs.values().flatten().cloned());
        if !runs.is_empty() {
            let recorded: Recorded = (serde_json::to_vec(&self.genesis).unwrap(), runs);
            fs::write(&self.file, recorded.to_bytes()).unwrap();
        }
    }
}
