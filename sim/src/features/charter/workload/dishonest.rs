//! Dishonest members replay and alter ballots, reach for the keys of others, and propose charters that
//! cannot be met.

use tributary_chain::charter::{
    ActionClass, Adoption, CharterChange, DELAY_MS_MAX, Member, Requirement, Requirements,
};
use tributary_chain::operation::{InstitutionKey, RegistryChange};
use tributary_chain::resolution::{AdminAction, Ballot};
use tributary_ledger::limits::RESOLUTION_MS_MAX;
use tributary_types::Hash;

use super::Draft;
use super::adoption::planted_key;
use crate::cluster::{PLANTED_KEY, SHOPS, governing_key, institution_key};
use crate::context::Context;
use crate::workload::Workload;

impl Workload {
    /// Sends an earlier ballot or its action again, mostly a recent one.
    pub(super) fn misuse_ballot(&mut self, context: &Context) -> Option<()> {
        let all = &self.members.ballots;
        let recent = *self.prng.pick(&[6, 20, all.len()])?;
        let mut ballot = self.prng.pick(&all[all.len().saturating_sub(recent)..])?.clone();
        let key = governing_key(*self.members.keys.get(&ballot.governing_key)?);
        let (cluster, sender) = (&context.cluster.hash, self.some_sender());
        let (chain, mut resolution) = (ballot.chain, ballot.resolution.clone());
        match self.prng.below(14) {
            0 => ballot.approves = !ballot.approves,
            1 => ballot.resolution.expires = resolution.expires.plus_ms(60_000),
            2 => ballot.chain = *self.prng.pick(&context.cluster.chains)?,
            3 => ballot = Ballot::sign(&Hash::ZERO, chain, resolution, true, &key),
            4 => {
                let planted = institution_key(SHOPS, PLANTED_KEY);
                ballot = Ballot::sign(cluster, chain, resolution, true, &planted);
            }
            // A copy that was signed at that time, and held back.
            5..8 => {
                resolution.nonce = self.prng.bits();
                ballot = Ballot::sign(cluster, chain, resolution, ballot.approves, &key);
            }
            8 => {
                resolution.expires = resolution.expires.plus_ms(RESOLUTION_MS_MAX);
                ballot = Ballot::sign(cluster, chain, resolution, true, &key);
            }
            9 | 10 => {
                self.members.outbox.push((sender, resolution.actions.pop()?.into()));
                return Some(());
            }
            _ => {}
        }
        self.cast(sender, ballot);
        Some(())
    }

    pub(super) fn propose_wrongly(&mut self, members: &[Member], context: &Context) -> Option<()> {
        let liar = self.prng.pick(members).filter(|it| it.institution != SHOPS)?;
        let (institution, key) = (liar.institution, self.prng.pick(members)?.governing_key);
        let action = match self.prng.below(12) {
            0 | 1 => AdminAction::Register(RegistryChange::AddKey(planted_key())),
            2 => AdminAction::Register(RegistryChange::AddKey(InstitutionKey { institution, key })),
            3 => CharterChange::ReplaceKey(InstitutionKey { institution, key }).into(),
            4..8 => self.some_trust_change(SHOPS)?,
            _ => CharterChange::Amend(self.impossible_requirements(members.len())).into(),
        };
        self.act_alone(liar, action, context)
    }

    /// Sometimes a member tries to register a key that the draft gives to another one.
    pub(super) fn take_reserved_key(&mut self, draft: &Draft, context: &Context) -> Option<()> {
        draft.action.charter_change().filter(|_| self.prng.below(10) == 0)?;
        let key = draft.action.new_keys().pop()?.key;
        let liar =
            self.prng.pick(&context.checks.ledger(context.cluster.hf)?.charter()?.members)?;
        let own = InstitutionKey { institution: liar.institution, key };
        self.act_alone(liar, AdminAction::Register(RegistryChange::AddKey(own)), context)
    }

    /// The member approves an action of the HF chain, and submits it at once.
    fn act_alone(&mut self, liar: &Member, action: AdminAction, context: &Context) -> Option<()> {
        let (hf, now) = (context.cluster.hf, context.true_time());
        let view = context.checks.ledger(hf)?.governance(None);
        let resolution = view.draft(vec![action.clone()], now..now.plus_ms(5_000), 0);
        self.cast(liar.institution, self.ballot(hf, &resolution, liar, true, context)?);
        self.members.outbox.push((liar.institution, action.into()));
        Some(())
    }

    pub(super) fn spoil_adoption(&mut self, adoption: &mut Adoption) {
        let Adoption { members, requirements, validators, .. } = adoption;
        match (self.prng.below(4), members.as_mut_slice()) {
            (0, [first, .., last]) => last.member.governing_key = first.member.governing_key,
            (1, _) => _ = members.pop(),
            (2, _) => _ = validators.pop(),
            _ => *requirements = self.impossible_requirements(members.len()),
        }
    }

    fn impossible_requirements(&mut self, members: usize) -> Requirements {
        let (sound, all) = (self.requirements(members), u16::try_from(members).unwrap_or(0));
        let (wrong, threshold, delay_ms) = match self.prng.below(6) {
            0 => (ActionClass::Assets, 0, 0),
            1 => (ActionClass::Members, all + 1, 0),
            2 => (ActionClass::Members, 1, 0),
            3 => (ActionClass::Recovery, all, 1_000),
            4 => (ActionClass::Recovery, 2, 0),
            _ => (ActionClass::Rules, 2, DELAY_MS_MAX + 1),
        };
        Requirements::new(|it| {
            if it == wrong { Requirement { threshold, delay_ms } } else { sound.of(it) }
        })
    }
}
