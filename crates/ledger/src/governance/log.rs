//! The log of all actions that a chain has executed by resolution. It only grows.

use serde::{Deserialize, Serialize};
use tributary_chain::resolution::AdminAction;
use tributary_types::codec::{Encode as _, decode_exact, encode_list};
use tributary_types::{Domain, Hash, InstitutionId, PaymentId, TimeMs, canonical};

use crate::state::parts::{InvalidPage, Pages, Part};
use crate::state::roots::Root;

/// So many of the largest acts fit a page.
const ACTS_PER_PAGE: usize = 64;

/// An administrative act.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Act {
    pub time: TimeMs,
    /// The operation that executed it.
    pub operation: PaymentId,
    pub resolution: Hash,
    pub action: AdminAction,
    pub signers: Vec<InstitutionId>,
}
canonical!(Act {
    time: TimeMs,
    operation: PaymentId,
    resolution: Hash,
    action: AdminAction,
    signers: Vec<InstitutionId>,
});

#[derive(Debug, Clone, Default)]
pub(crate) struct ActLog {
    acts: Vec<Act>,
    /// A running hash. `None` without acts.
    digest: Option<Hash>,
    /// This many acts are in a checkpoint.
    saved: usize,
}

impl ActLog {
    pub(super) fn all(&self) -> &[Act] {
        &self.acts
    }

    pub(super) fn push(&mut self, act: Act) {
        self.digest = Some(digest_with(self.digest, &act));
        self.acts.push(act);
    }
}

impl Part for ActLog {
    fn commit(&mut self, root: &mut Root) {
        self.digest.inspect(|digest| digest.encode(&mut root.terms));
    }

    fn pages(&self) -> Vec<u32> {
        (0..).take(self.acts.len().div_ceil(ACTS_PER_PAGE)).collect()
    }

    fn take_dirty_pages(&mut self) -> Vec<u32> {
        match std::mem::replace(&mut self.saved, self.acts.len()) {
            saved if saved == self.acts.len() => Vec::new(),
            saved => self.pages().split_off(saved / ACTS_PER_PAGE),
        }
    }

    fn encode_page(&self, number: u32, out: &mut Vec<u8>) {
        if let Some(acts) = self.acts.chunks(ACTS_PER_PAGE).nth(number as usize) {
            encode_list(acts, out);
        }
    }

    fn restore(&mut self, pages: Pages<'_>) -> Result<(), InvalidPage> {
        for (number, bytes) in pages {
            let acts: Vec<Act> = decode_exact(&bytes).map_err(|it| (number, it.to_string()))?;
            if self.acts.len() != number as usize * ACTS_PER_PAGE
                || !(1..=ACTS_PER_PAGE).contains(&acts.len())
            {
                return Err((number, format!("{} acts follow {}", acts.len(), self.acts.len())));
            }
            acts.into_iter().for_each(|act| self.push(act));
        }
        self.saved = self.acts.len();
        Ok(())
    }

    fn is_consistent(&self) -> bool {
        self.digest == self.acts.iter().fold(None, |before, act| Some(digest_with(before, act)))
    }
}

fn digest_with(before: Option<Hash>, act: &Act) -> Hash {
    Domain::StatePart.hash(&[before.to_bytes(), act.to_bytes()].concat())
}
