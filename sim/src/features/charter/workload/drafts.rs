//! What the members propose beside the operator's orders: assets, limits, keys and changes of the charter.

use tributary_chain::charter::{
    ActionClass, CharterChange, Member, MemberKeys, Requirement, Requirements,
};
use tributary_chain::operation::{AssetEntry, InstitutionKey, RegistryChange};
use tributary_chain::resolution::AdminAction;
use tributary_chain::trust::{Assignment, Auditor, CaCertificate, TrustChange};
use tributary_types::{AccountName, AssetId, Hash, InstitutionId};

use super::adoption::planted_key;
use crate::cluster::{PLANTED_KEY, institution_key};
use crate::context::Context;
use crate::workload::Workload;

const DELAY_MS_MAX: u64 = 1_500;
/// No further members are admitted.
const MEMBERS_MAX: usize = 5;

/// No member wants the planted key back.
pub(super) fn is_planting(action: &AdminAction) -> bool {
    *action == AdminAction::Register(RegistryChange::AddKey(planted_key()))
}

impl Workload {
    pub(super) fn new_draft(&mut self, context: &Context) -> Option<()> {
        let members = &context.checks.ledger(context.cluster.hf)?.charter()?.members;
        let Member { institution, name, .. } = *self.prng.pick(members)?;
        let action = match self.prng.below(20) {
            0 | 1 => self.some_asset()?,
            2 => {
                let rules = context.cluster.chains.iter().map(|it| self.set_rules(*it, context));
                let actions = rules.filter_map(|it| AdminAction::of(&it)).collect();
                self.draft(actions, None, context);
                return Some(());
            }
            3..6 => {
                let key = institution_key(institution, PLANTED_KEY + 1).public();
                let own = InstitutionKey { institution, key };
                let changes = [RegistryChange::AddKey(own), RegistryChange::RevokeKey(own)];
                AdminAction::Register(self.prng.pick(&changes)?.clone())
            }
            6 | 7 => CharterChange::Amend(self.requirements(members.len())).into(),
            8 | 9 => CharterChange::Recover(self.new_keys(institution, name)).into(),
            10 if members.len() < MEMBERS_MAX => {
                let id = u32::try_from(30 + members.len()).ok()?;
                let name = format!("m{id}").parse().ok()?;
                CharterChange::Admit(self.new_keys(InstitutionId::new(id), name)).into()
            }
            10..13 => {
                // The member approves an asset with its old key, and again with the new one.
                let asset = self.some_asset()?;
                self.draft(vec![asset], Some(institution), context);
                let key = self.new_governing_key();
                CharterChange::ReplaceKey(InstitutionKey { institution, key }).into()
            }
            13..16 => self.some_trust_change(institution)?,
            _ => return self.propose_wrongly(members, context),
        };
        // Sometimes two members draft the same.
        if self.prng.below(5) == 0 {
            self.draft(vec![action.clone()], None, context);
        }
        self.draft(vec![action], None, context);
        Some(())
    }

    pub(super) fn some_trust_change(&mut self, institution: InstitutionId) -> Option<AdminAction> {
        let (ca, name) = (self.some_ca(), "some".parse().ok()?);
        let change = match self.prng.below(11) {
            0..3 => TrustChange::AddCa((institution, ca)),
            3..6 => TrustChange::RemoveCa((institution, ca.fingerprint())),
            6 | 7 => TrustChange::AddAuditor(Auditor { name, key: Hash::ZERO, ca }),
            8 => TrustChange::RemoveAuditor(name),
            9 => TrustChange::Assign(Assignment { process: name, institution }),
            _ => TrustChange::Unassign(name),
        };
        Some(CharterChange::Trust(change).into())
    }

    /// There are few, so that members share them.
    fn some_ca(&mut self) -> CaCertificate {
        CaCertificate { der: self.prng.below(3).to_le_bytes().into() }
    }

    fn some_asset(&mut self) -> Option<AdminAction> {
        let number = u32::try_from(self.prng.between(20, 29)).ok()?;
        let (id, code) = (AssetId::new(number), format!("X-{number}").parse().ok()?);
        Some(AdminAction::Register(RegistryChange::Asset(AssetEntry { id, code, scale: 2 })))
    }

    /// A new governing key, and the batch key with which routers sign.
    pub(super) fn new_keys(&mut self, institution: InstitutionId, name: AccountName) -> MemberKeys {
        let member = Member { institution, name, governing_key: self.new_governing_key() };
        let cas = vec![self.some_ca()];
        MemberKeys { member, batch_keys: vec![institution_key(institution, 0).public()], cas }
    }

    /// Requirements that so many members can meet.
    pub(super) fn requirements(&mut self, members: usize) -> Requirements {
        let (prng, count) = (&mut self.prng, members as u64);
        let highest = prng.between(2, count);
        Requirements::new(|class| {
            let threshold = match class {
                ActionClass::Members => highest,
                ActionClass::Recovery => highest.min(count - 1),
                ActionClass::Slots => prng.between(1, 2),
                _ => prng.between(2, highest),
            };
            let waits = class == ActionClass::Recovery || prng.below(3) == 0;
            let delay_ms = if waits { prng.between(200, DELAY_MS_MAX) } else { 0 };
            Requirement { threshold: u16::try_from(threshold).unwrap_or(u16::MAX), delay_ms }
        })
    }
}
