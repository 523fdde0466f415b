//! What chains know of each other's versions, and what waits for that.

use tributary_chain::set_rules::SetRules;
use tributary_chain::{Action, Message};
use tributary_types::{ChainId, InstitutionId, OutcomeCode};

use super::Note;
use crate::model::chain::Chain;
use crate::model::difference::Difference;

impl Chain {
    /// The version with which a chain has greeted, or 0.
    pub(crate) fn peer_rules(&self, chain: ChainId) -> u32 {
        self.shape.peer_rules.get(&chain).copied().unwrap_or(0)
    }

    pub(crate) fn version_in_notices(&self) -> u64 {
        self.current.version.min(8)
    }

    pub(super) fn awaits_greeting(&self, chain: ChainId) -> bool {
        self.version().has_greetings && self.peer_rules(chain) < 9
    }

    /// A greeting has the version that its sender has after the block.
    pub(super) fn greeting(&self, version: u64) -> Result<Note, Difference> {
        let own = self.version_after_block();
        let right = u32::try_from(version).ok().filter(|it| version == own && *it >= 9);
        right.map(Note::Greeting).ok_or_else(|| self.differs("a greeting", own, version))
    }

    pub(super) fn take_greeting(&mut self, source: ChainId, version: u32) {
        if self.version().has_greetings && version > self.peer_rules(source) {
            self.shape.peer_rules.insert(source, version);
        }
    }

    /// A message of version 9 would freeze the channel of an older chain.
    pub(crate) fn check_tag(&self, to: ChainId, message: &Message) -> Result<(), Difference> {
        let is_new = matches!(message, Message::Shape(it) if matches!(it.0[..], [31..=63, ..]));
        if is_new && self.peer_rules(to) < 9 {
            return Err(self.differs("a new message before the greeting", "none", (to, message)));
        }
        Ok(())
    }

    /// The cluster's first notice waits for the greetings of all added chains.
    pub(crate) fn is_early_notice(&self, note: &Note) -> bool {
        matches!(note, Note::Charter(_) | Note::Scheme(_) | Note::Compliance(..))
            && self.governance.charter.is_none()
            && self.clearing.schemes.is_empty()
            && !self.compliance.in_force.has_begun
            && self.plan.added().any(|(id, _)| self.plan.is_active(id) && self.awaits_greeting(id))
    }

    /// Any member may raise a chain that never had slots, unless it expects some. The ledger's
    /// receipt tells that.
    pub(crate) fn may_raise_new_chain(&self, by: InstitutionId, action: &Action) -> bool {
        let mut members = self.governance.charter.iter().flat_map(|it| &it.members);
        matches!(action, Action::SetRules(SetRules { version: 9, limits: None, .. }))
            && members.any(|it| it.institution == by)
            && !self.governance.is_suspended(by)
            && !self.shape.keeps_floats
            && !self.shape.has_given_slots
            && !self.block.is_chosen(OutcomeCode::Unauthorized)
    }
}
