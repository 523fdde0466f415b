//! Three institutions under a charter, of which two must agree.

mod adoption;
mod keys;
mod leaving;
mod resolutions;
mod returned;
mod topology;
mod trust;

use tributary_chain::charter::{
    ActionClass, Adoption, CharterChange, Member, MemberKeys, Requirement, Requirements,
};
use tributary_chain::operation::{InstitutionKey, RegistryChange};
use tributary_chain::resolution::{AdminAction, Ballot, Resolution};
use tributary_chain::succession::ChangeValidators;
use tributary_chain::trust::CaCertificate;
use tributary_types::{AssetId, PublicKey, SigningKey};

use super::validators::change;
use super::*;

const THIRD: InstitutionId = InstitutionId::new(9);
const ALL: [InstitutionId; 3] = [BANK, OTHER, THIRD];
const RECOVERY_MS: u64 = 60_000;

fn key(number: u8) -> SigningKey {
    SigningKey::from_seed(std::array::from_fn(|place| if place == 0 { number } else { 0xc4 }))
}

fn governing(institution: InstitutionId) -> SigningKey {
    key(institution.get().try_into().unwrap())
}

fn keys_of(institution: InstitutionId) -> MemberKeys {
    let name =
        ["bank", "other", "third", "fourth"][institution.get() as usize - 7].parse().unwrap();
    let member = Member { institution, name, governing_key: governing(institution).public() };
    MemberKeys { member, batch_keys: vec![institution_key(institution).public()], cas: vec![ca(0)] }
}

fn ca(number: u8) -> CaCertificate {
    CaCertificate { der: vec![number; 400] }
}

fn requirements(changed: ActionClass, threshold: u16, delay_ms: u64) -> Requirements {
    Requirements::new(|class| match class {
        _ if class == changed => Requirement { threshold, delay_ms },
        ActionClass::Recovery => Requirement { threshold: 2, delay_ms: RECOVERY_MS },
        _ => Requirements::usual(2, 3).of(class),
    })
}

fn asset() -> AdminAction {
    AdminAction::Register(RegistryChange::Asset(tributary_testing::asset(AssetId::new(3), "CHF")))
}

fn add_key(institution: InstitutionId, key: PublicKey) -> AdminAction {
    AdminAction::Register(RegistryChange::AddKey(InstitutionKey { institution, key }))
}

fn revoke_key(institution: InstitutionId, key: PublicKey) -> AdminAction {
    AdminAction::Register(RegistryChange::RevokeKey(InstitutionKey { institution, key }))
}

fn replacement(chain: ChainId) -> AdminAction {
    AdminAction::ChangeValidators(ChangeValidators {
        chain,
        order: change(chain, Some(3), Some(0)),
    })
}

fn slot_to(chain: ChainId) -> AdminAction {
    AdminAction::ChangeShape(moving(slots(0, 0, chain), u32::MAX))
}

impl World {
    fn consortium() -> Self {
        let mut world = Self::new(2);
        world.chains().into_iter().for_each(|chain| world.upgrade(chain, 8));
        let third = RegistryChange::Institution(keys_of(THIRD).entry());
        assert_eq!(world.act(HF, Action::Register(third)), Committed);
        world.relay();
        world
    }

    fn chartered() -> Self {
        let mut world = Self::consortium();
        world.adopt();
        world
    }

    fn adoption(&self) -> Adoption {
        let validators =
            [ONE, TWO, HF].map(|it| (it, self.ledger(it).validator_set().hash())).into();
        let requirements = requirements(ActionClass::Slots, 1, 0);
        let (assignments, auditors) = Default::default();
        Adoption {
            members: ALL.map(keys_of).into(),
            requirements,
            validators,
            assignments,
            auditors,
        }
    }

    fn adopt(&mut self) {
        assert_eq!(self.resolve(&CharterChange::Adopt(self.adoption()).into(), &ALL), Committed);
        self.relay();
    }

    fn draft(&mut self, action: &AdminAction) -> Resolution {
        self.advance(1);
        let valid = self.now..self.now.plus_ms(10 * RECOVERY_MS);
        self.ledger(action.chain(HF)).governance(None).draft(vec![action.clone()], valid, 0)
    }

    fn ballot(&self, resolution: &Resolution, approves: bool, key: &SigningKey) -> Ballot {
        let chain = resolution.actions[0].chain(HF);
        Ballot::sign(&self.genesis.hash(), chain, resolution.clone(), approves, key)
    }

    fn cast(&mut self, sender: InstitutionId, ballot: Ballot) -> OutcomeCode {
        self.act_as(ballot.chain, sender, Action::Vote(Box::new(ballot)))
    }

    fn vote(
        &mut self,
        member: InstitutionId,
        resolution: &Resolution,
        approves: bool,
    ) -> OutcomeCode {
        self.cast(member, self.ballot(resolution, approves, &governing(member)))
    }

    /// The outcome of the first ballot.
    fn try_proposing(&mut self, member: InstitutionId, action: &AdminAction) -> OutcomeCode {
        let resolution = self.draft(action);
        self.vote(member, &resolution, true)
    }

    #[track_caller]
    fn propose(&mut self, action: &AdminAction, members: &[InstitutionId]) -> Resolution {
        let resolution = self.draft(action);
        for member in members {
            assert_eq!(self.vote(*member, &resolution, true), Committed);
        }
        resolution
    }

    /// The former operator submits the action. The chain restarts before.
    fn enact(&mut self, action: &AdminAction) -> OutcomeCode {
        self.restart(action.chain(HF));
        self.act(action.chain(HF), action.clone().into())
    }

    #[track_caller]
    fn resolve(&mut self, action: &AdminAction, members: &[InstitutionId]) -> OutcomeCode {
        self.propose(action, members);
        self.enact(action)
    }
}
