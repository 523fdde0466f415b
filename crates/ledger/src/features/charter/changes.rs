//! The HF chain adopts and changes the charter, and the user chains follow it.

use tributary_chain::Header;
use tributary_chain::charter::{Adoption, Charter, CharterChange, Member, MemberKeys};
use tributary_chain::membership::Departure;
use tributary_chain::operation::{InstitutionEntry, RegistryChange};
use tributary_chain::set_rules::{SETTABLE_VERSIONS, SetRules};
use tributary_chain::shape::NewChain;
use tributary_chain::topology::LedgerTopology;
use tributary_types::{ChainId, InstitutionId, OutcomeCode, canonical};

use crate::execute::block::Block;
use crate::refusal::{Refusal, RuleBroken};
use crate::resharding::ShapeMessage;
use crate::rules_version::RULES_OF_THIRD_RELEASE;
use crate::shape::ChainStatus;
use crate::state::Core;

/// The charter after a change. One message has all of it, so that no chain sees a part.
#[derive(Debug, Clone)]
pub(crate) struct CharterNotice {
    charter: Charter,
    /// The entries of the registry that change with it.
    institutions: Vec<InstitutionEntry>,
    cancelled: Vec<ChainId>,
    /// The HF chain's version of the rules, at most 8. A chain with an older one could take no ballot.
    rules: u64,
}
canonical!(CharterNotice { charter: Charter, institutions: Vec<InstitutionEntry>, cancelled: Vec<ChainId>, rules: u64 });

/// The HF chain's side.
impl Core {
    /// # Errors
    /// [`Refusal`]. Then nothing is changed.
    pub(crate) fn change_charter(
        &mut self,
        change: &CharterChange,
        topology: &LedgerTopology,
    ) -> Result<(), Refusal> {
        let notice = self.after_change(change)?;
        if let CharterChange::WaiveLimits(leaver) = change {
            self.waive_limits(*leaver);
            return Ok(());
        }
        self.check_quorums(topology, change)?;
        self.publish(notice)?;
        if matches!(change, CharterChange::Remove(_)) && self.rules.version.guards_quorums {
            self.consortium.change().nodes.iter_mut().for_each(|(_, stated)| stated.clear());
        }
        if let CharterChange::Adopt(adoption) = change {
            let others = adoption.validators.iter().filter(|(chain, _)| *chain != self.rules.chain);
            self.governance.change().unconfirmed = others.copied().collect();
        }
        Ok(())
    }

    /// A chain has been added. It becomes active only once it has confirmed the charter.
    pub(crate) fn await_confirmation(&mut self, new: &NewChain) {
        if self.governance.get().charter.is_some() {
            self.governance.change().unconfirmed.push((new.id, new.validators.hash()));
        }
    }

    /// A cancelled chain confirms nothing.
    pub(crate) fn forget_confirmation(&mut self, chain: ChainId) {
        if self.governance.get().charter.is_some() {
            self.governance.change().unconfirmed.retain(|(other, _)| *other != chain);
        }
    }

    /// A joining chain gets the charter before the registry.
    pub(crate) fn send_charter(&mut self, chain: ChainId) {
        if let Some(charter) = self.governance.get().charter.clone() {
            let notice = self.notice(charter, Vec::new());
            self.channels.send(chain, ShapeMessage::Charter(notice).into());
        }
    }

    /// `header` is that of the delivery with the confirmation.
    pub(crate) fn confirm_chain(&mut self, header: &Header) -> Result<(), RuleBroken> {
        if self.governance.get().charter.is_none() {
            return Err(RuleBroken("malformed message about the shape"));
        }
        self.governance
            .change()
            .unconfirmed
            .retain(|it| *it != (header.chain, header.validator_set));
        Ok(())
    }

    /// A chain is about to be cancelled. Under a charter, no chain hears it afterwards.
    pub(crate) fn exclude_chain(&mut self, chain: ChainId) -> Result<(), Refusal> {
        let governance = self.governance.get();
        let Some(charter) = governance.charter.clone().filter(|_| governance.hears(chain)) else {
            return Ok(());
        };
        let mut notice = self.notice(charter, Vec::new());
        notice.cancelled.push(chain);
        self.publish(notice)?;
        self.forget_confirmation(chain);
        Ok(())
    }

    fn publish(&mut self, notice: CharterNotice) -> Result<(), Refusal> {
        self.announce(&ShapeMessage::Charter(notice.clone()).into())?;
        self.apply_notice(notice);
        Ok(())
    }

    fn notice(&self, charter: Charter, institutions: Vec<InstitutionEntry>) -> CharterNotice {
        CharterNotice {
            charter,
            institutions,
            cancelled: self.cancelled_chains(),
            rules: self.rules.version_in_notices(),
        }
    }

    fn cancelled_chains(&self) -> Vec<ChainId> {
        let added = self.shape.added.get().iter();
        added.filter(|it| it.status == ChainStatus::Cancelled).map(|it| it.id).collect()
    }

    pub(super) fn after_change(&self, change: &CharterChange) -> Result<CharterNotice, Refusal> {
        let registry = self.registry.get();
        let (mut charter, changed) = match (change, self.governance.get().charter.clone()) {
            (CharterChange::Adopt(adoption), None) => {
                ensure(self.can_adopt(adoption))?;
                (adoption.charter(), &adoption.members[..])
            }
            (CharterChange::Adopt(_), Some(_)) | (_, None) => {
                return Err(OutcomeCode::RegistryConflict.into());
            }
            (CharterChange::Amend(requirements), Some(charter)) => {
                (Charter { requirements: requirements.clone(), ..charter }, &[][..])
            }
            (CharterChange::Admit(keys), Some(mut charter)) => {
                self.check_newcomer(&keys.member)?;
                charter.members.push(keys.member);
                (charter, std::slice::from_ref(keys))
            }
            (CharterChange::ReplaceKey(own), Some(mut charter)) => {
                let member =
                    charter.members.iter_mut().find(|it| it.institution == own.institution);
                member.ok_or(OutcomeCode::RegistryConflict)?.governing_key = own.key;
                (charter, &[][..])
            }
            (CharterChange::Suspend(member), Some(charter)) => {
                (with_suspension(charter, *member, true)?, &[][..])
            }
            (CharterChange::Reinstate(member), Some(charter)) => {
                (with_suspension(charter, *member, false)?, &[][..])
            }
            (CharterChange::WaiveLimits(leaver), Some(charter)) => {
                return ensure(self.has_left(*leaver)).map(|()| self.notice(charter, Vec::new()));
            }
            (CharterChange::Remove(departure), Some(charter)) => {
                return self.after_departure(charter, *departure);
            }
            (CharterChange::Recover(keys), Some(mut charter)) => {
                let new = keys.member;
                ensure(
                    registry.institution(new.institution).is_some_and(|it| it.name == new.name)
                        && charter.departure(new.institution).is_none(),
                )?;
                charter.members.retain(|it| it.institution != new.institution);
                charter.members.push(new);
                (charter, std::slice::from_ref(keys))
            }
            (CharterChange::Trust(change), Some(charter)) => {
                let trust = charter.trust.after(change).or(Err(OutcomeCode::RegistryConflict))?;
                (Charter { trust, ..charter }, &[][..])
            }
        };
        // One member alone must not be able to end the resolutions of the others.
        let is_own = matches!(change, CharterChange::ReplaceKey(_) | CharterChange::Trust(_));
        charter.version = self.governance.get().version() + u64::from(!is_own);
        charter.members.sort_by_key(|member| member.institution);
        if let Some(before) = &self.governance.get().charter {
            ensure(!changed.iter().any(|keys| before.trust.would_take_names(keys)))?;
            changed.iter().for_each(|keys| charter.trust.set_member(keys));
            charter.trust.serial += u64::from(charter.trust != before.trust);
        }
        charter.validate().map_err(|_| OutcomeCode::Malformed)?;
        let institutions: Vec<_> = changed.iter().map(MemberKeys::entry).collect();
        let after = registry.with_entries(&institutions)?;
        ensure(institutions.iter().all(|entry| !entry.keys.is_empty()))?;
        ensure(charter.members.iter().all(|it| after.owner_of(&it.governing_key).is_none()))?;
        Ok(self.notice(charter, institutions))
    }

    /// An institution without keys may still have accounts.
    fn check_newcomer(&self, new: &Member) -> Result<(), Refusal> {
        let mut known = self.registry.get().institutions();
        ensure(known.all(|it| it.id != new.institution && it.name != new.name))?;
        self.check_room_for_institution()
    }

    fn after_departure(
        &self,
        mut charter: Charter,
        departure: Departure,
    ) -> Result<CharterNotice, Refusal> {
        let Departure { institution: id, name, successor } = departure;
        ensure(self.registry.get().institution(id).is_some_and(|it| it.name == name))?;
        ensure(charter.departure(id) != Some(&departure))?;
        charter.remove(departure);
        charter.trust.remove_member(id);
        charter.version += 1;
        ensure(charter.member(successor).is_some() && !charter.is_suspended(successor))?;
        charter.validate().map_err(|_| OutcomeCode::Malformed)?;
        Ok(self.notice(
            charter,
            vec![InstitutionEntry { id, name, keys: Vec::new(), operator: false }],
        ))
    }

    /// Whether it has every institution that can act, and the chains as they are. No order of the
    /// operator may be under way.
    fn can_adopt(&self, adoption: &Adoption) -> bool {
        let (registry, charter) = (self.registry.get(), adoption.charter());
        let own = self.shape.validators.get();
        let set_of = |chain| Some((chain, self.channels.inbox(chain)?.validators().hash()));
        let cancelled = self.cancelled_chains();
        let heard = self.channels.peers().filter(|peer| !cancelled.contains(peer));
        let mut validators: Vec<_> = heard.filter_map(set_of).collect();
        validators.push((self.rules.chain, own.set.hash()));
        validators.sort_unstable();
        let is_registered = |MemberKeys { member, batch_keys, .. }: &MemberKeys| {
            registry.institution(member.institution).is_some_and(|entry| {
                entry.name == member.name && batch_keys.iter().all(|key| entry.keys.contains(key))
            })
        };
        adoption.members.iter().all(is_registered)
            && registry
                .institutions()
                .all(|it| it.keys.is_empty() || charter.member(it.id).is_some())
            && adoption.validators == validators
            && own.change.is_none()
            && !self.has_open_orders()
    }
}

/// A user chain's side.
impl Core {
    pub(crate) fn learn_charter(
        &mut self,
        notice: CharterNotice,
        block: &mut Block,
    ) -> Result<(), RuleBroken> {
        if notice.charter.validate().is_err() {
            return Err(RuleBroken("charter that cannot be met"));
        }
        if self.governance.get().charter.is_none() {
            if !(*SETTABLE_VERSIONS.start()..=RULES_OF_THIRD_RELEASE).contains(&notice.rules) {
                return Err(RuleBroken("charter under unknown rules"));
            }
            let hf_chain = self.rules.hf_chain;
            if self.cut_validator_change_short() && self.channels.can_send_reply(hf_chain) {
                self.channels
                    .send(hf_chain, ShapeMessage::CharterTaken(notice.charter.version).into());
            }
            let (chain, version) = (self.rules.chain, notice.rules);
            block.rules_changes.push(SetRules { chain, version, limits: None });
        }
        self.apply_notice(notice);
        Ok(())
    }

    fn apply_notice(&mut self, notice: CharterNotice) {
        for entry in notice.institutions {
            self.change_registry(&RegistryChange::Institution(entry));
        }
        let governance = self.governance.change();
        governance.trust_hash = Some(notice.charter.trust.hash());
        (governance.charter, governance.cancelled) = (Some(notice.charter), notice.cancelled);
    }
}

fn with_suspension(
    mut charter: Charter,
    member: InstitutionId,
    is_suspended: bool,
) -> Result<Charter, Refusal> {
    ensure(charter.member(member).is_some() && charter.is_suspended(member) != is_suspended)?;
    charter.inactive.suspended.retain(|it| *it != member);
    charter.inactive.suspended.extend(is_suspended.then_some(member));
    Ok(charter)
}

fn ensure(holds: bool) -> Result<(), Refusal> {
    if holds { Ok(()) } else { Err(OutcomeCode::RegistryConflict.into()) }
}
