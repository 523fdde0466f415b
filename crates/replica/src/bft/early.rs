//! What one peer has sent for heights that are not open yet, and so cannot be verified.
//!
//! Each peer has its own limit, so a liar displaces only its own claims. The highest heights are
//! dropped first. Whatever is dropped is repeated or fetched later.

use std::collections::BTreeMap;

use tributary_types::BlockHeight;

use super::message::Claim;

const EARLY_BYTES_MAX: usize = 16 << 20;

/// See the module head.
#[derive(Debug, Default)]
pub(super) struct EarlyClaims {
    claims: BTreeMap<(BlockHeight, u64), Claim>,
    arrivals: u64,
    bytes: usize,
}

impl EarlyClaims {
    pub fn push(&mut self, claim: Claim) {
        self.arrivals += 1;
        self.bytes += claim.bytes();
        self.claims.insert((claim.height(), self.arrivals), claim);
        while self.bytes > EARLY_BYTES_MAX
            && let Some((_, dropped)) = self.claims.pop_last()
        {
            self.bytes -= dropped.bytes();
        }
    }

    /// The oldest claim of this height. Those of lower heights are dropped.
    pub fn take(&mut self, height: BlockHeight) -> Option<Claim> {
        loop {
            let claim = self.claims.first_entry().filter(|it| it.key().0 <= height)?.remove();
            self.bytes -= claim.bytes();
            if claim.height() == height {
                return Some(claim);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use tributary_types::Hash;

    use super::*;
    use crate::bft::{BodyBytes, Decision, QuorumVotes};

    #[test]
    fn a_flood_loses_its_highest_heights() {
        let (mut early, body) = (EarlyClaims::default(), BodyBytes(Bytes::from(vec![0; 1 << 20])));
        for height in (1..100).rev().map(BlockHeight::new) {
            let precommits = QuorumVotes { height, round: 0, body: Hash::ZERO, signatures: vec![] };
            early.push(Claim::Decision(Decision { precommits, body: body.clone() }));
        }
        let kept = (3..100).filter(|height| early.take(BlockHeight::new(*height)).is_some());
        assert!(kept.eq(3..16));
        assert_eq!(early.bytes, 0);
    }
}
