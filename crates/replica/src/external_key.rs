//! Signs with a key that only the host can use, such as one in a device
//! ([`ReplicaConfig::external_key`](crate::ReplicaConfig::external_key)).
//!
//! The replica asks for one signature at a time, and goes on meanwhile. It chooses the next message
//! only once the answer is there, so a slow device skips headers and builds up no backlog. Without
//! signatures the replica still commits, and gets its certificates from the votes of the others. Under
//! BFT it then only follows, because votes and proposals need the key too.

use tributary_types::{BlockHeight, Hash, Signature};

use crate::bft;
use crate::effect::Effect;
use crate::replica::Replica;

/// Milliseconds without a request after one has failed.
const RETRY_PAUSE_MS: u64 = 100;
/// Signatures for the BFT engine come first. After those of one block, a header gets its turn.
const CONSENSUS_IN_A_ROW_MAX: u32 = 3;

#[derive(Debug, Default)]
pub(crate) struct ExternalKey {
    is_usable: bool,
    /// The open request.
    asked: Option<(Subject, Hash)>,
    paused_until_ms: u64,
    consensus_in_a_row: u32,
    /// The message about the next validator set, and its signature once that has come.
    succession: Option<(Hash, Option<Signature>)>,
}

#[derive(Debug, Clone, Copy)]
enum Subject {
    Header(BlockHeight),
    Succession,
    Consensus,
}

impl Replica {
    /// Whether the external key signs at present. Unless it does, this replica does not count as
    /// ready for a change of the validators.
    pub fn handle_key_state(&mut self, is_usable: bool) {
        self.external_key.is_usable = is_usable;
    }

    /// Answers [`Effect::Sign`]. The host has verified the signature. `None` if it has got none.
    pub fn handle_signed(&mut self, message: Hash, signature: Option<Signature>) {
        let (now_ms, runs) = (self.now_ms(), !self.is_stopped());
        let key = &mut self.external_key;
        let Some((subject, _)) = key.asked.take_if(|it| runs && it.1 == message) else { return };
        match (subject, signature) {
            (_, None) => key.paused_until_ms = now_ms.saturating_add(RETRY_PAUSE_MS),
            (Subject::Succession, Some(_)) => {
                key.succession = Some((message, signature));
                self.send_clock_notice_soon();
            }
            (Subject::Consensus, Some(signature)) => {
                if let Some(engine) = self.engine.bft_mut() {
                    engine.signed(message, signature);
                }
                self.ask_for_signature();
            }
            (Subject::Header(height), Some(signature)) => {
                let counted = self.votes.signed(height, message, signature);
                self.act_on(counted);
            }
        }
    }

    pub(crate) fn can_sign(&self) -> bool {
        self.config.external_key.is_none() || self.external_key.is_usable
    }

    /// With an external key, a later call has the signature.
    pub(crate) fn sign_succession(&mut self, message: Hash) -> Option<Signature> {
        if self.config.external_key.is_none() {
            return Some(self.config.key.sign(&message));
        }
        let succession = &mut self.external_key.succession;
        succession.take_if(|(known, _)| *known != message);
        succession.get_or_insert((message, None)).1
    }

    /// Asks for the most useful signature, unless a request is open.
    pub(crate) fn ask_for_signature(&mut self) {
        let key = &self.external_key;
        if self.config.external_key.is_none()
            || key.asked.is_some()
            || self.now_ms() < key.paused_until_ms
            || self.is_stopped()
        {
            return;
        }
        let header = self.votes.next_to_sign().map(|(at, hash)| (Subject::Header(at), hash));
        let consensus = self.engine.bft().and_then(bft::Engine::next_to_sign);
        let consensus = consensus.map(|message| (Subject::Consensus, message));
        self.external_key.asked = match key.succession {
            Some((message, None)) => Some((Subject::Succession, message)),
            _ if key.consensus_in_a_row < CONSENSUS_IN_A_ROW_MAX => consensus.or(header),
            _ => header.or(consensus),
        };
        if let Some((subject, message)) = self.external_key.asked {
            let count = &mut self.external_key.consensus_in_a_row;
            *count =
                if matches!(subject, Subject::Consensus) { count.saturating_add(1) } else { 0 };
            self.emit(Effect::Sign(message));
            // So the others sign the header at the same time, and also if this key fails.
            self.engine.broadcast_commit();
        }
    }
}
