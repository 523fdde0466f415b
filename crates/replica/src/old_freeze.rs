//! Replays the blocks in which release 0.2 froze a channel: see [`tributary_ledger::thaw`].
//!
//! Only the last certificate is stored, and a wrong block must reach neither the archive nor a vote.
//! So the replica tries the possible results on copies of the ledger before it replays its log.

use tributary_chain::{Batch, Body, Header};
use tributary_ledger::Ledger;
use tributary_ledger::limits::CHAINS_MAX;
use tributary_ledger::rules_version::{RULES_MAX, RULES_OF_SECOND_RELEASE};
use tributary_ledger::thaw::has_later_tags;
use tributary_types::DecodeError;
use tributary_types::codec::decode_exact;

use crate::config::ReplicaConfig;
use crate::replica::Replica;
use crate::store::LoadedLog;

#[derive(Debug)]
pub(crate) struct OldFreeze {
    /// Up to this height, blocks are executed as release 0.2 does.
    pub(crate) through: u64,
    may_be_in_log: bool,
}

impl OldFreeze {
    /// The ledger has executed the log up to the index `executed`.
    pub(crate) fn find(
        config: &ReplicaConfig,
        ledger: &Ledger,
        log: &LoadedLog,
        executed: u64,
        certified: Option<&Header>,
    ) -> Self {
        let later = log.entries.iter().filter(|it| it.index > executed && !it.data.is_empty());
        let bodies: Vec<&[u8]> = later.map(|it| &it.data[..]).collect();
        let certified = certified.filter(|_| ledger.rules_version() <= RULES_OF_SECOND_RELEASE);
        let through = certified.and_then(|it| search(config, ledger, &bodies, it)).unwrap_or(0);
        Self { through, may_be_in_log: through > 0 || ledger.has_old_freeze() }
    }
}

/// `None` if no block has two results, or if no choice gives the header. Replay then reports that.
fn search(
    config: &ReplicaConfig,
    ledger: &Ledger,
    bodies: &[&[u8]],
    certified: &Header,
) -> Option<u64> {
    let heights = ledger.header().height.next().get()..=certified.height.get();
    let blocks = heights.zip(bodies.iter().copied());
    let old = blocks.clone().map_while(|(height, bytes)| {
        let body = decode_exact(bytes).and_then(|it| check_known(it, RULES_OF_SECOND_RELEASE));
        Some(has_later_tags(&body.ok()?).then_some(height))
    });
    // Each freezes another peer.
    let candidates: Vec<u64> = old.flatten().take(CHAINS_MAX).collect();
    if candidates.is_empty() {
        return None;
    }
    std::iter::once(0).chain(candidates).find(|through| {
        let mut copy = ledger.clone();
        for (_, bytes) in blocks.clone() {
            let Ok(body) = decode_exact::<Body>(bytes) else { return false };
            choose_decoder(&mut copy, config, *through);
            copy.execute_with(&body, Body::root_of_bytes(bytes), config.verifier.as_ref());
        }
        copy.header() == certified
    })
}

/// For the ledger's next block.
pub(crate) fn choose_decoder(ledger: &mut Ledger, config: &ReplicaConfig, through: u64) {
    let is_old = ledger.header().height.get() < through;
    ledger.decode_like(if is_old { RULES_OF_SECOND_RELEASE } else { config.known_rules });
}

/// Fails where the decoder of a program fails whose newest version is `known`.
pub(crate) fn check_known(body: Body, known: u64) -> Result<Body, DecodeError> {
    if known < RULES_MAX
        && let Some(value) = body.batches.iter().map(Batch::rules_to_decode).find(|it| *it > known)
    {
        return Err(DecodeError::Invalid { what: "version of the rules for this program", value });
    }
    Ok(body)
}

impl Replica {
    /// True once, if the log may have a block that release 0.2 froze. The host must then call
    /// [`Replica::handle_space_wanted`]. A peer that got the block from the log would have no
    /// certificate to choose its result by, so it needs a snapshot.
    pub fn take_log_cut_wanted(&mut self) -> bool {
        let is_due = self.old_freeze.may_be_in_log
            && self.ledger.header().height.get() >= self.old_freeze.through
            && !self.engine.keeps_log_for_snapshot();
        self.old_freeze.may_be_in_log &= !is_due;
        is_due
    }
}
