//! Reads one chain of a backup, and believes nothing in its files. A block is either executed and must
//! give the header that it came with, or it must lead by hashes to a header that is known to be right.

use tributary_chain::{Certificate, Header};
use tributary_ledger::{Genesis, IndexKey, Ledger};
use tributary_types::{BlockHeight, ChainId, Encode as _, Hash, SigningKey};
use tributary_wire::node::ArchivedBlock;

use super::blocks::BlockStream;
use super::nodes::rules;
use super::{Backup, BackupError, Manifest, invalid, of};
use crate::history::archive::verify::ChainRules;
use crate::history::replay::{ReplayedPages, execute};
use crate::node::stop::{Stop, StopState};
use crate::signatures::SignaturePool;

/// Gets consecutive blocks that have passed their checks.
pub(super) type Sink<'a> = &'a dyn Fn(&[ArchivedBlock]) -> Result<(), BackupError>;

/// One chain as of one manifest.
#[derive(Clone, Copy)]
pub(super) struct ChainSource<'a> {
    pub backup: &'a Backup,
    pub manifest: &'a Manifest,
    /// With the added chains.
    pub genesis: &'a Genesis,
    pub chain: ChainId,
    pub signatures: &'a SignaturePool,
    pub stop: &'a Stop,
}

impl ChainSource<'_> {
    pub fn tip_height(&self) -> BlockHeight {
        self.manifest.tips.get(&self.chain).map(|tip| tip.header.height).unwrap_or_default()
    }

    /// The last block that lacks its outcomes, or 0.
    pub fn format_1_through(&self) -> BlockHeight {
        BlockHeight::new(self.manifest.files.get(&self.chain).map_or(0, |it| it.format_1_through))
    }

    pub fn genesis_state(&self) -> Result<Ledger, BackupError> {
        Ledger::genesis_keyed(self.genesis, self.chain, index_key()).map_err(invalid(self.chain))
    }

    /// The validators that this state names, if they follow from those of the genesis.
    pub fn rules_of(&self, ledger: &Ledger) -> Result<ChainRules, BackupError> {
        let successions = &ledger.validators().successions;
        rules(self.genesis, self.chain, successions).map_err(invalid(self.chain))
    }

    pub fn check_running(&self) -> Result<(), BackupError> {
        if self.stop.state() == StopState::Running { Ok(()) } else { Err(BackupError::Stopped) }
    }

    /// Gives `each` the blocks of one file after the other, unchecked.
    pub fn read(
        &self,
        range: (BlockHeight, BlockHeight),
        mut each: impl FnMut(Vec<ArchivedBlock>) -> Result<(), BackupError>,
    ) -> Result<(), BackupError> {
        let mut stream = BlockStream::new(self.backup, self.manifest, self.chain, range);
        while let Some(blocks) = stream.next_blocks()? {
            self.check_running()?;
            each(blocks)?;
        }
        Ok(())
    }

    /// The hash that the backup's later blocks name for this height. It is not above the tip.
    pub fn hash_at(&self, height: BlockHeight) -> Result<Hash, BackupError> {
        let tip = self.manifest.tips.get(&self.chain).map(|tip| &tip.header);
        if let Some(tip) = tip.filter(|tip| tip.height == height) {
            return Ok(tip.hash(&self.manifest.cluster));
        }
        let mut parent = None;
        self.read((height.next(), height.next()), |blocks| {
            parent = blocks.first().map(|block| block.header.parent);
            Ok(())
        })?;
        parent.ok_or_else(|| invalid(self.chain)(format!("no block follows block {height}")))
    }

    /// Executes the blocks after the ledger's last one, and returns how many they were.
    pub fn execute(
        &self,
        ledger: &mut Ledger,
        sealed: &mut ReplayedPages,
        last: BlockHeight,
        sink: Sink<'_>,
    ) -> Result<u64, BackupError> {
        let (chain, mut executed) = (self.chain, 0);
        self.read((ledger.header().height.next(), last), |mut blocks| {
            for ArchivedBlock { header, body, outcomes, certificate } in &mut blocks {
                let result = execute(ledger, sealed, self.signatures, header, body);
                let found = result.map_err(of(chain))?.outcomes.to_bytes();
                if header.height > self.format_1_through() && *outcomes != found {
                    let reason = format!("block {} executes to other outcomes", header.height);
                    return Err(invalid(chain)(reason));
                }
                *outcomes = found;
                certificate.iter().try_for_each(|it| check_certificate(ledger, it))?;
                executed += 1;
            }
            sink(&blocks)?;
            sealed.release(ledger).map_err(of(chain))
        })?;
        Ok(executed)
    }

    /// Blocks of format 1 lack their outcomes. If the range has any, this executes the chain from the
    /// genesis up to the last of those, and the sink gets lower blocks too. Returns how many were executed,
    /// and where the rest of the range begins.
    pub fn execute_format_1(
        &self,
        (first, last): (BlockHeight, BlockHeight),
        sink: Sink<'_>,
    ) -> Result<(u64, BlockHeight), BackupError> {
        let through = self.format_1_through().min(last);
        if first > through {
            return Ok((0, first));
        }
        let (mut ledger, mut sealed) = (self.genesis_state()?, ReplayedPages::new(Vec::new()));
        let executed = self.execute(&mut ledger, &mut sealed, through, sink)?;
        if ledger.header().hash(ledger.cluster()) != self.hash_at(through)? {
            return Err(invalid(self.chain)(
                "its blocks of format 1 do not lead to the later ones",
            ));
        }
        Ok((executed, through.next()))
    }

    /// Checks the blocks from `first` up to the state's last one, and executes none. Those of format 1
    /// come to the sink without outcomes.
    pub fn copy(
        &self,
        first: BlockHeight,
        top: &Ledger,
        sink: Sink<'_>,
    ) -> Result<(), BackupError> {
        let (chain, rules) = (self.chain, self.rules_of(top)?);
        let mut below: Option<Header> = None;
        self.read((first, top.header().height), |blocks| {
            for block in &blocks {
                let header = &block.header;
                if below.as_ref().is_some_and(|it| !header.follows(it, &rules.cluster)) {
                    let reason = format!("block {} does not follow its parent", header.height);
                    return Err(invalid(chain)(reason));
                }
                match header.height > self.format_1_through() {
                    true => (rules.check(std::slice::from_ref(block), rules.hash(header), 1))
                        .map_err(invalid(chain))?,
                    false => check_without_outcomes(&rules, block)?,
                }
                below = Some(header.clone());
            }
            sink(&blocks)
        })?;
        match below {
            Some(last) if last != *top.header() => {
                Err(invalid(chain)("its blocks do not lead to its checkpoint"))
            }
            _ => Ok(()),
        }
    }
}

/// Checks that a quorum has signed the ledger's last header.
pub(super) fn check_certificate(
    ledger: &Ledger,
    certificate: &Certificate,
) -> Result<(), BackupError> {
    let header = ledger.header();
    let checked = certificate.verify(ledger.cluster(), header, ledger.validator_set());
    checked.map_err(|error| invalid(header.chain)(format!("block {}: {error}", header.height)))
}

/// The clients that chose the ids in a backup cannot know it.
pub(super) fn index_key() -> IndexKey {
    IndexKey::of_validator(&SigningKey::from_seed(rand::random()))
}

fn check_without_outcomes(rules: &ChainRules, block: &ArchivedBlock) -> Result<(), BackupError> {
    let ArchivedBlock { header, body, certificate, .. } = block;
    let refused = |reason| invalid(rules.chain)(format!("block {}: {reason}", header.height));
    if !header.has_body(body) {
        return Err(refused("it has another body than its header".to_owned()));
    }
    let signed = certificate.iter().try_for_each(|it| rules.check_certificate(header, it));
    signed.map_err(|error| refused(error.to_string()))
}
