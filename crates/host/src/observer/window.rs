//! Checks the blocks that a node serves, from the highest down. A block counts only under a
//! certificate: its own, or that of a block above it whose parents lead to it.

use tributary_chain::epoch::Epochs;
use tributary_chain::succession::Succession;
use tributary_chain::{Body, Header, ValidatorSet};
use tributary_types::{BlockHeight, Hash};
use tributary_wire::node::ArchivedBlock;

/// A window with more bytes of bodies drops its upper part at the next certificate.
pub const WINDOW_BYTES: usize = 16 << 20;
/// Most bytes of a window. The blocks between two certificates have far fewer.
const WINDOW_BYTES_MAX: usize = 256 << 20;

/// The end of the verified blocks of a chain.
pub struct Tip {
    pub cluster: Hash,
    pub header: Header,
    /// The set that signs `header`, and those known to follow it. Earlier sets sign nothing above it.
    sets: Vec<ValidatorSet>,
}

/// Verified blocks that descend towards a [`Tip`].
pub struct Window {
    /// The height of the next block.
    next: BlockHeight,
    /// Descending. The first has a certificate.
    blocks: Vec<ArchivedBlock>,
    bytes: usize,
}

/// How a whole window fits the tip.
#[derive(Debug)]
pub enum Fit {
    /// No block of it has a certificate.
    Uncertified,
    /// Ascending. The last has a certificate.
    Continues(Vec<ArchivedBlock>),
    /// The chain is another one. These ascend from the height after the tip, without their bodies.
    Forks { blocks: Vec<ArchivedBlock>, names_epoch: bool },
}

impl Tip {
    pub fn new(cluster: Hash, header: Header, set: ValidatorSet) -> Self {
        Self { cluster, header, sets: vec![set] }
    }

    pub fn knows_signers(&self, header: &Header) -> bool {
        self.signers(header).is_some()
    }

    /// Takes the sets that follow the tip's own.
    pub fn learn(&mut self, successions: &[Succession]) -> Result<(), String> {
        self.sets.truncate(1);
        let own = self.sets[0].version();
        for succession in successions.iter().filter(|it| it.next.version() > own) {
            let before = &self.sets[self.sets.len() - 1];
            let verified = succession.verify(&self.cluster, self.header.chain, before);
            verified.map_err(|error| format!("its later validators: {error}"))?;
            self.sets.push(succession.next.clone());
        }
        Ok(())
    }

    fn signers(&self, header: &Header) -> Option<usize> {
        self.sets.iter().position(|set| set.hash() == header.validator_set)
    }
}

impl Window {
    pub const fn down_from(top: BlockHeight) -> Self {
        Self { next: top, blocks: Vec::new(), bytes: 0 }
    }

    /// `None` once it reaches the tip.
    pub fn next(&self, tip: &Tip) -> Option<BlockHeight> {
        Some(self.next).filter(|next| *next > tip.header.height)
    }

    /// # Errors
    /// What is wrong with the block. Its node is faulty, lies, or belongs to another epoch.
    pub fn push(&mut self, tip: &Tip, epochs: &Epochs, block: ArchivedBlock) -> Result<(), String> {
        let (header, height) = (&block.header, block.header.height);
        if Some(height) != self.next(tip) || header.chain != tip.header.chain {
            return Err(format!("block {height} of chain {} was not asked for", header.chain));
        }
        self.next = BlockHeight::new(height.get() - 1);
        if self.blocks.last().is_some_and(|above| !above.header.follows(header, &tip.cluster)) {
            return Err(format!("its block {height} is not the parent of the one above"));
        }
        if let Some(certificate) = &block.certificate {
            let unknown = || format!("block {height} is signed by unknown or former validators");
            let set = &tip.sets[tip.signers(header).ok_or_else(unknown)?];
            let verified = certificate.verify(&tip.cluster, header, set);
            verified.map_err(|error| format!("its certificate of block {height}: {error}"))?;
            if self.bytes > WINDOW_BYTES {
                (self.blocks, self.bytes) = (Vec::new(), 0);
            }
        } else if self.blocks.is_empty() {
            return Ok(());
        }
        epochs.check(header).map_err(|lost| lost.to_string())?;
        if !header.has_body(&block.body) {
            return Err(format!("its block {height} has another body than the header names"));
        }
        self.bytes += block.body.len();
        if self.bytes > WINDOW_BYTES_MAX {
            return Err(format!("it has no certificate for too many blocks above {height}"));
        }
        self.blocks.push(ArchivedBlock { outcomes: Vec::new(), ..block });
        Ok(())
    }

    /// Moves the tip to the end of the window, if that continues it.
    pub fn finish(self, tip: &mut Tip) -> Fit {
        let mut blocks = self.blocks;
        blocks.reverse();
        let (Some(first), Some(last)) = (blocks.first(), blocks.last()) else {
            return Fit::Uncertified;
        };
        if !first.header.follows(&tip.header, &tip.cluster) {
            let names_epoch = first.header.body_root != Body::root_of_bytes(&first.body);
            blocks.iter_mut().for_each(|block| block.body = Vec::new());
            return Fit::Forks { blocks, names_epoch };
        }
        tip.sets.drain(..tip.signers(&last.header).unwrap_or(0));
        tip.header = last.header.clone();
        Fit::Continues(blocks)
    }
}

#[cfg(test)]
mod tests {
    use tributary_chain::Certificate;
    use tributary_chain::certificate::Vote;
    use tributary_chain::epoch::{Restore, ShortId};
    use tributary_types::{SigningKey, TimeMs};

    use super::*;
    use crate::history::archive::verify::samples::{chain, forgeries, keys, validators};

    fn tip_at(block: &ArchivedBlock) -> Tip {
        Tip::new(Hash::ZERO, block.header.clone(), validators())
    }

    fn fit(tip: &mut Tip, epochs: &Epochs, ascending: &[ArchivedBlock]) -> Result<Fit, String> {
        let mut window = Window::down_from(ascending.last().unwrap().header.height);
        ascending.iter().rev().try_for_each(|block| window.push(tip, epochs, block.clone()))?;
        Ok(window.finish(tip))
    }

    fn signed(hash: &Hash, keys: &[SigningKey]) -> Vec<Vote> {
        (0..).zip(keys).map(|(number, key)| Vote::sign(number, key, hash)).collect()
    }

    #[test]
    fn a_window_ends_with_its_highest_certificate() {
        let (blocks, epochs) = (chain(7), Epochs::default());
        let mut tip = tip_at(&blocks[1]);
        assert!(matches!(fit(&mut tip, &epochs, &blocks[2..3]), Ok(Fit::Uncertified)));
        let Ok(Fit::Continues(taken)) = fit(&mut tip, &epochs, &blocks[2..]) else { panic!() };
        assert_eq!(taken.iter().map(|it| it.header.height.get()).collect::<Vec<_>>(), [3, 4, 5, 6]);
        assert_eq!(tip.header, blocks[5].header);
        assert!(fit(&mut tip, &epochs, &blocks[5..]).unwrap_err().contains("not asked for"));
    }

    #[test]
    fn a_forged_header_body_or_certificate_is_refused_at_any_place() {
        let blocks = chain(6);
        for place in 1..6 {
            // The outcomes of a node are not used.
            let forged = forgeries(&blocks[place]).into_iter();
            for (wrong, forged) in forged.filter(|(_, it)| it.outcomes == blocks[place].outcomes) {
                let (mut served, mut tip) = (blocks.clone(), tip_at(&blocks[0]));
                served[place] = forged;
                assert!(fit(&mut tip, &Epochs::default(), &served[1..]).is_err(), "{wrong}");
                assert_eq!(tip.header, blocks[0].header);
            }
        }
    }

    #[test]
    fn certified_blocks_with_another_parent_are_a_fork_unless_they_are_lost() {
        let blocks = chain(4);
        let mut tip = tip_at(&blocks[1]);
        tip.header.time = TimeMs::new(1);
        let forks = fit(&mut tip, &Epochs::default(), &blocks[2..]);
        assert!(matches!(forks, Ok(Fit::Forks { names_epoch: false, .. })), "{forks:?}");
        let awaited = Some(Restore { backup: ShortId(1), cuts: Vec::new() });
        let lost = fit(&mut tip, &Epochs { begun: Vec::new(), awaited }, &blocks[2..]);
        assert!(lost.unwrap_err().contains("was lost"));
    }

    #[test]
    fn later_validators_count_by_their_succession_and_former_ones_no_longer() {
        let (blocks, epochs) = (chain(4), Epochs::default());
        let (chain, key) = (blocks[0].header.chain, [SigningKey::from_seed([9; 32])]);
        let next = ValidatorSet::new(1, vec![key[0].public()]).unwrap();
        let hash = Succession::signing_hash(&Hash::ZERO, chain, &next);
        let mut switched = blocks[2].clone();
        switched.header.validator_set = next.hash();
        let votes = signed(&switched.header.hash(&Hash::ZERO), &key);
        switched.certificate = Some(Certificate::new(votes));
        let (mut tip, switched) = (tip_at(&blocks[1]), [switched]);
        assert!(
            tip.learn(&[Succession { next: next.clone(), votes: signed(&hash, &key) }]).is_err()
        );
        assert!(fit(&mut tip, &epochs, &switched).unwrap_err().contains("unknown"));
        tip.learn(&[Succession { next, votes: signed(&hash, &keys()) }]).unwrap();
        assert!(matches!(fit(&mut tip, &epochs, &switched), Ok(Fit::Continues(_))));
        assert!(fit(&mut tip, &epochs, &blocks[3..]).unwrap_err().contains("former"));
    }
}
