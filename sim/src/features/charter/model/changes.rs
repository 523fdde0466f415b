//! The HF chain adopts and changes the charter, and announces it to the user chains.

use std::collections::BTreeMap;

use tributary_chain::charter::{
    ActionClass, Adoption, Charter, CharterChange, Member, MemberKeys, Requirements,
};
use tributary_chain::membership::Departure;
use tributary_chain::operation::{InstitutionEntry, RegistryChange};
use tributary_chain::set_rules::SetRules;
use tributary_chain::trust::TrustList;
use tributary_chain::{Header, ValidatorSet};
use tributary_types::{ChainId, OutcomeCode};

use super::{membership, trust};
use crate::model::chain::{Chain, Refused};
use crate::model::growth::Note;

const MEMBERS_MAX: usize = 32;
const DELAY_MS_MAX: u64 = 90 * 86_400_000;

/// The message with a new charter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub charter: Charter,
    /// These replace their entries in the registry.
    pub institutions: Vec<InstitutionEntry>,
    pub cancelled: Vec<ChainId>,
    /// The HF chain's version.
    pub rules: u64,
}

impl Chain {
    pub(crate) fn change_charter(&mut self, change: &CharterChange) -> Result<(), Refused> {
        let notice = self.notice_of(change)?;
        match change {
            CharterChange::WaiveLimits(it) if self.governance.consortium.waived.contains(it) => {}
            CharterChange::WaiveLimits(it) => self.governance.consortium.waived.push(*it),
            CharterChange::Remove(departure) => {
                self.check_quorums(departure)?;
                self.publish(&notice)?;
                self.governance.consortium.stated.clear();
            }
            _ => self.publish(&notice)?,
        }
        if let CharterChange::Adopt(adoption) = change {
            self.governance.unconfirmed = adoption.validators.iter().copied().collect();
            self.governance.unconfirmed.remove(&self.id);
        }
        Ok(())
    }

    /// Under a charter, all chains learn that a joining chain is cancelled.
    pub(crate) fn announce_cancelled(&mut self, chain: ChainId) -> Result<(), Refused> {
        let Some(charter) = self.governance.charter.clone() else { return Ok(()) };
        let (mut cancelled, rules) = (self.plan.cancelled(), self.version_in_notices());
        cancelled.push(chain);
        self.publish(&Notice { charter, institutions: Vec::new(), cancelled, rules })?;
        self.governance.unconfirmed.remove(&chain);
        Ok(())
    }

    fn publish(&mut self, notice: &Notice) -> Result<(), Refused> {
        self.announce(&Note::Charter(notice.clone()).into())?;
        self.store_charter(notice);
        Ok(())
    }

    /// The first charter ends the operator's change of validators, and brings the HF chain's rules.
    pub(crate) fn take_charter(&mut self, notice: &Notice) {
        if self.governance.charter.is_none() {
            if self.validators.is_changing() {
                self.block.seen.push("charter: arrives during a change of validators");
            }
            self.validators.drop_undecided();
            let to_hf = self.channels.get_mut(&self.rules.hf_chain);
            if let Some(channel) = to_hf.filter(|_| !self.validators.is_changing()) {
                channel.send(Note::CharterTaken(notice.charter.version));
            }
            self.block.new_rules.push(SetRules {
                chain: self.id,
                version: notice.rules,
                limits: None,
            });
            self.block.authority.has_charter = true;
            self.block.authority.arrived_with = Some(notice.rules);
        }
        self.store_charter(notice);
    }

    /// A confirmation counts only under a header of the validators that the members have approved.
    pub(crate) fn take_confirmation(&mut self, header: &Header) {
        if self.governance.unconfirmed.get(&header.chain) == Some(&header.validator_set) {
            self.governance.unconfirmed.remove(&header.chain);
            self.block.seen.push("charter: confirmed");
        } else {
            self.block.seen.push("charter: confirmed by other validators");
        }
    }

    fn store_charter(&mut self, notice: &Notice) {
        for entry in &notice.institutions {
            self.change_registry(&RegistryChange::Institution(entry.clone()));
        }
        if self.governance.version() != notice.charter.version {
            self.governance.proposals.clear();
        }
        self.governance.charter = Some(notice.charter.clone());
        self.governance.cancelled.clone_from(&notice.cancelled);
    }

    /// What the change would announce now.
    pub(super) fn notice_of(&self, change: &CharterChange) -> Result<Notice, Refused> {
        let (charter, listed) = self.charter_after(change).ok_or(OutcomeCode::RegistryConflict)?;
        if !can_be_met(&charter)
            || !trust::is_sound(&charter.trust)
            || !membership::has_enough_voters(&charter)
        {
            return Err(OutcomeCode::Malformed.into());
        }
        let (mut registry, mut institutions) = (self.registry.clone(), Vec::new());
        for MemberKeys { member: Member { institution: id, name, .. }, batch_keys: keys, .. } in
            listed
        {
            let entry = InstitutionEntry { id, name, keys, operator: false };
            registry.institutions.remove(&id);
            registry.check(&RegistryChange::Institution(entry.clone()))?;
            registry.institutions.insert(id, entry.clone());
            institutions.push(entry);
        }
        if institutions.iter().any(|it| it.keys.is_empty())
            || charter.members.iter().any(|it| registry.is_taken(&it.governing_key))
        {
            return Err(OutcomeCode::RegistryConflict.into());
        }
        if let CharterChange::Remove(Departure { institution: id, name, .. }) = *change {
            institutions.push(InstitutionEntry { id, name, keys: Vec::new(), operator: false });
        }
        let (cancelled, rules) = (self.plan.cancelled(), self.version_in_notices());
        Ok(Notice { charter, institutions, cancelled, rules })
    }

    /// With the members whose batch keys it sets. `None` if the change does not fit the state.
    fn charter_after(&self, change: &CharterChange) -> Option<(Charter, Vec<MemberKeys>)> {
        let (present, registered) = (self.governance.charter.clone(), &self.registry.institutions);
        let version = self.governance.version() + 1;
        let next = present.clone().map(|it| Charter { version, ..it });
        let (mut charter, listed) = match change {
            CharterChange::Adopt(adoption) => {
                (present.is_none() && self.is_described_by(adoption)).then_some(())?;
                let Adoption { members, requirements, assignments, auditors, .. } =
                    adoption.clone();
                let trust = TrustList { assignments, auditors, ..TrustList::default() };
                let inactive = Default::default();
                (Charter { version, members: Vec::new(), requirements, inactive, trust }, members)
            }
            CharterChange::WaiveLimits(it) => {
                (self.governance.successor_of(*it).and(present)?, Vec::new())
            }
            CharterChange::Suspend(it) => (membership::suspend(next?, *it)?, Vec::new()),
            CharterChange::Reinstate(it) => (membership::reinstate(next?, *it)?, Vec::new()),
            CharterChange::Remove(departure) => {
                registered.get(&departure.institution).filter(|it| it.name == departure.name)?;
                (membership::remove(next?, *departure)?, Vec::new())
            }
            CharterChange::Amend(new) => {
                (Charter { requirements: new.clone(), ..next? }, Vec::new())
            }
            CharterChange::Admit(new) => {
                let is_known = registered.contains_key(&new.member.institution)
                    || registered.values().any(|it| it.name == new.member.name);
                (next.filter(|_| !is_known)?, vec![new.clone()])
            }
            CharterChange::ReplaceKey(own) => {
                let mut same = present?;
                let member =
                    same.members.iter_mut().find(|it| it.institution == own.institution)?;
                member.governing_key = own.key;
                (same, Vec::new())
            }
            CharterChange::Trust(change) => {
                let mut same = present?;
                trust::change(&mut same.trust, change)?;
                (same, Vec::new())
            }
            CharterChange::Recover(new) => {
                registered.get(&new.member.institution).filter(|it| it.name == new.member.name)?;
                let has_left = self.governance.successor_of(new.member.institution).is_some();
                let mut others = next.filter(|_| !has_left)?;
                others.members.retain(|it| it.institution != new.member.institution);
                (others, vec![new.clone()])
            }
        };
        charter.members.extend(listed.iter().map(|it| it.member));
        charter.members.sort_by_key(|it| it.institution);
        if self.governance.charter.as_ref().is_some_and(|it| trust::takes_names(&it.trust, &listed))
        {
            return None;
        }
        trust::bind(&mut charter.trust, &listed);
        if self.governance.charter.as_ref().is_none_or(|it| it.trust != charter.trust) {
            charter.trust.serial += 1;
        }
        Some((charter, listed))
    }

    /// Whether the adoption lists the institutions and validators as they are, with no order open.
    fn is_described_by(&self, Adoption { members, validators, .. }: &Adoption) -> bool {
        let mut sets: BTreeMap<_, _> =
            self.channels.iter().map(|(id, it)| (*id, &it.sets)).collect();
        sets.insert(self.id, &self.validators.sets);
        sets.retain(|id, _| !self.plan.cancelled().contains(id));
        let hashes = sets.iter().map(|(id, all)| (*id, all.last().map(ValidatorSet::hash)));
        let registered = &self.registry.institutions;
        let invents = |listed: &MemberKeys| {
            registered.get(&listed.member.institution).is_none_or(|it| {
                it.name != listed.member.name
                    || listed.batch_keys.iter().any(|key| !it.keys.contains(key))
            })
        };
        let is_left_out = |entry: &InstitutionEntry| {
            !entry.keys.is_empty() && members.iter().all(|it| it.member.institution != entry.id)
        };
        hashes.eq(validators.iter().map(|(id, hash)| (*id, Some(*hash))))
            && !members.iter().any(invents)
            && !registered.values().any(is_left_out)
            && !self.validators.is_changing()
            && !self.has_open_orders()
    }
}

fn can_be_met(Charter { members, requirements, .. }: &Charter) -> bool {
    let is_unique = |one: &Member| {
        let alike = members.iter().filter(|it| {
            it.institution == one.institution
                || it.name == one.name
                || it.governing_key == one.governing_key
        });
        alike.count() == 1
    };
    let (count, highest) = (members.len(), requirements.of(ActionClass::Members).threshold);
    let recovery = requirements.of(ActionClass::Recovery);
    let all = ActionClass::ALL.map(|class| requirements.of(class));
    (2..=MEMBERS_MAX).contains(&count)
        && members.iter().all(|it| is_unique(it) && !it.governing_key.is_weak())
        && *requirements == Requirements::new(|class| requirements.of(class))
        && all.iter().all(|it| (1..=highest).contains(&it.threshold) && it.delay_ms <= DELAY_MS_MAX)
        && usize::from(highest) <= count
        && (usize::from(recovery.threshold) < count || count == 2)
        && recovery.delay_ms > 0
}
