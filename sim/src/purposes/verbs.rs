//! What users do in a sandbox, and what they read. A refused operation is an error.

use tributary_chain::batch::OwnerSignature;
use tributary_chain::charter::{CharterChange, Member};
use tributary_chain::clearing::{AgentOrder, AgentStep, Backing, ClearingChange};
use tributary_chain::compliance::ComplianceChange;
use tributary_chain::operation::{
    FloatPolicy, OpenAccount, OpenMerchant, RegistryChange, SetStatus,
};
use tributary_chain::policy::release::{Release, Scope};
use tributary_chain::policy::rule::{Conditions, Consequence, FeeRate, Rule, Tested};
use tributary_chain::policy::{PolicyId, PolicyVersion};
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::regulator::{Measure, Order, OrderName, Regulator, SignedOrder};
use tributary_chain::resolution::{AdminAction, Ballot};
use tributary_chain::set_rules::{SetRules, TermLimits};
use tributary_chain::signers::{KeySignature, Signers};
use tributary_chain::terms::{PaymentTerms, Purpose, Terms, owner_message};
use tributary_chain::{AccountStatus, Action, Batch, Operation};
use tributary_ledger::{AccountView, Ledger};
use tributary_routing::{route_account, routing_account};
use tributary_types::OutcomeCode::{Committed, Held, NoHeadroom, Unauthorized};
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, AccountName, Amount, AssetId, ChainId, InstitutionId, OutcomeCode,
    PaymentId, PaymentKind, PaymentRecord, Reference, SigningKey, Slot, SlotRange,
};

use super::{Checked, Sandbox};
use crate::cluster::{BANK, SHOPS, THIRD, governing_key, owner_key};
use crate::features::clearing::check::schemes;
use crate::features::compliance::workload::{in_force, name};

/// No run has this asset, so no headroom limits it.
pub(super) const PROBE: AssetId = AssetId::new(77);
pub(super) const COURT: &str = "court";
pub(super) const FEE: u128 = 2;
pub(super) const HOUR_MS: u64 = 3_600_000;
/// More than all payments of one account need.
pub(super) const FUNDS: u128 = 10_000;
pub(super) const HOLD: Purpose = Purpose::Hold { duration_ms: HOUR_MS };
const GOVERNING_KEYS_MAX: u64 = 1 << 16;

pub(super) type Request = (Payment, Terms);
/// A rule without its name.
pub(super) type Clause = (Tested, Conditions, Consequence);

pub(super) fn in_asset(asset: AssetId) -> Conditions {
    Conditions { asset: Some(asset), ..Conditions::default() }
}

pub(super) fn fee_for(merchant: AccountId) -> Clause {
    let rate = FeeRate { merchant, fixed: Amount::new(FEE), rate: 0, most: None };
    (Tested::Payer, in_asset(PROBE), Consequence::Fee(rate))
}

pub(super) fn refusing(sides: &[Tested], when: &Conditions) -> Vec<Clause> {
    sides.iter().map(|side| (*side, when.clone(), Consequence::Refuse)).collect()
}

/// The steps that publish and release the first version of a policy.
pub(super) fn enacting(policy: PolicyId, clauses: Vec<Clause>) -> [ComplianceChange; 2] {
    let rule = |(number, (tests, when, then)): (usize, Clause)| Rule {
        name: number.to_string().parse().expect("a number is a name"),
        tests,
        when,
        then,
    };
    let rules = clauses.into_iter().enumerate().map(rule).collect();
    let release = Release { policy, scope: Scope::default(), version: Some(1), canary: None };
    [
        ComplianceChange::Publish(PolicyVersion { policy, version: 1, rules }),
        ComplianceChange::Release(release),
    ]
}

/// Administration.
impl Sandbox {
    /// Ends all suspensions, makes the bank the agent of all schemes, and leaves one regulator.
    pub fn prepare(&mut self) -> Result<(), String> {
        for member in
            self.hf().charter().map(|it| it.inactive.suspended.clone()).unwrap_or_default()
        {
            self.govern(CharterChange::Reinstate(member).into())?;
        }
        for scheme in schemes(self.hf()).into_iter().filter(|it| it.backing.agent().is_some()) {
            let asset = scheme.asset.id;
            self.govern(ClearingChange::SetBacking((scheme.asset, Backing::Agent(BANK))).into())?;
            if let Some(epoch) = self.hf().epochs().present() {
                let step = match self.hf().rules().version {
                    0..=8 => AgentStep::Resume(epoch),
                    _ => AgentStep::Reconciled((epoch, 0)),
                };
                self.act_as_agent(asset, step)?;
            }
        }
        for regulator in in_force(self.hf()).regulators {
            self.change(ComplianceChange::Appoint(Regulator {
                institutions: Vec::new(),
                ..regulator
            }))?;
        }
        let mut institutions = vec![BANK, SHOPS, THIRD];
        institutions.retain(|it| self.hf().registry().institution(*it).is_some());
        let signers = Signers::single(owner_key(0).public());
        self.change(ComplianceChange::Appoint(Regulator {
            name: name(COURT),
            signers,
            institutions,
        }))
    }

    /// Withdraws all policies, which treat accounts differently on purpose, and registers [`PROBE`].
    pub(super) fn clear(&mut self) -> Checked {
        in_force(self.hf()).releases.iter().try_for_each(|it| self.withdraw(it.policy))?;
        self.govern(AdminAction::Register(RegistryChange::Asset(tributary_testing::asset(
            PROBE, "X-77",
        ))))
    }

    /// The run's limits may allow no hold, key or refund.
    pub(super) fn reset_limits(&mut self, chain: ChainId) -> Checked {
        let (version, limits) = (self.hf().rules_version(), Some(TermLimits::default()));
        self.govern(AdminAction::SetRules(SetRules { chain, version, limits }))
    }

    /// The operator orders the action, or all members vote for it.
    pub fn govern(&mut self, action: AdminAction) -> Result<(), String> {
        let (chain, nonce) = (action.chain(self.hf().chain()), self.next_serial());
        let view = self.ledgers[&chain].governance(None);
        let resolution =
            view.draft(vec![action.clone()], self.now..self.now.plus_ms(HOUR_MS), nonce);
        let mut refused = Vec::new();
        for voter in view.needed_for(&action).into_iter().flat_map(|it| it.voters) {
            let key = self.key_of(&voter)?;
            let ballot = Ballot::sign(self.hf().cluster(), chain, resolution.clone(), true, &key);
            let vote = Action::Vote(Box::new(ballot));
            if self.try_act(voter.institution, chain, &vote)? != Committed {
                refused.push((voter.institution, vote));
            }
        }
        // A member without room for a proposal can still approve that of another.
        refused.iter().try_for_each(|(member, vote)| self.act(*member, chain, vote))?;
        let action = Action::from(action);
        let code = self.wait_for(|it| {
            it.try_act(BANK, chain, &action).map(|code| (code != Unauthorized).then_some(code))
        })?;
        committed(code.unwrap_or(Unauthorized), &action)
    }

    fn key_of(&mut self, member: &Member) -> Checked<SigningKey> {
        for next in self.governing_keys.len() as u64..GOVERNING_KEYS_MAX {
            if let Some(number) = self.governing_keys.get(&member.governing_key) {
                return Ok(governing_key(*number));
            }
            self.governing_keys.insert(governing_key(next).public(), next);
        }
        Err(format!("no one has the key of {member:?}"))
    }

    pub(super) fn enact(
        &mut self,
        owner: Option<InstitutionId>,
        clauses: Vec<Clause>,
    ) -> Checked<PolicyId> {
        let policy = PolicyId { owner, name: self.next_name() };
        enacting(policy, clauses).into_iter().try_for_each(|it| self.change(it))?;
        Ok(policy)
    }

    pub(super) fn withdraw(&mut self, policy: PolicyId) -> Checked {
        self.change(ComplianceChange::Release(Release::withdrawal(policy)))
    }

    fn change(&mut self, change: ComplianceChange) -> Checked {
        let Some(owner) = change.owner() else { return self.govern(change.into()) };
        self.act(owner, self.hf().chain(), &Action::ChangeCompliance(Box::new(change)))
    }

    pub(super) fn enforce(&mut self, account: AccountId, measure: Measure) -> Checked {
        let name = OrderName { regulator: name(COURT), id: self.next_name() };
        let document = DocumentFingerprint::from_bytes([7; 32]);
        let order = Order { name, account, measure, document, expires: self.now.plus_ms(HOUR_MS) };
        let signatures =
            vec![KeySignature::new(&owner_key(0), &order.signing_hash(self.hf().cluster()))];
        self.act_on(account, &Action::Enforce(Box::new(SignedOrder { order, signatures })))
    }

    pub(super) fn act_as_agent(&mut self, asset: AssetId, step: AgentStep) -> Checked {
        self.act(BANK, self.hf().chain(), &Action::Clear(Box::new(AgentOrder { asset, step })))
    }

    pub(super) fn act_on(&mut self, account: AccountId, action: &Action) -> Checked {
        self.act(self.sender_for(account), self.home(account).chain(), action)
    }

    pub(super) fn act(&mut self, by: InstitutionId, chain: ChainId, action: &Action) -> Checked {
        committed(self.try_act(by, chain, action)?, action)
    }

    fn try_act(
        &mut self,
        by: InstitutionId,
        chain: ChainId,
        action: &Action,
    ) -> Checked<OutcomeCode> {
        let id = self.next_id();
        let operations = vec![Operation { id, action: action.clone() }];
        self.submit(Batch { operations, ..Batch::empty(chain, by) }, id)
    }

    fn next_name(&mut self) -> AccountName {
        name(&format!("probe-{}", self.next_serial()))
    }
}

/// Accounts and payments.
impl Sandbox {
    /// Slots of two chains, or the same twice if one chain has all slots.
    pub(super) fn shards(&self) -> [SlotRange; 2] {
        let all = self.hf().routes().user_ranges();
        [all[0], *all.iter().find(|it| it.chain != all[0].chain).unwrap_or(&all[0])]
    }

    pub(super) fn unopened(&mut self, sponsor: InstitutionId, slot: Slot) -> AccountId {
        AccountId::named(AccountClass::User, sponsor, &self.next_name(), slot)
    }

    pub(super) fn customer(
        &mut self,
        sponsor: InstitutionId,
        asset: AssetId,
        shard: SlotRange,
        money: u128,
    ) -> Checked<AccountId> {
        let account = self.unopened(sponsor, shard.first);
        self.act_on(account, &Action::OpenAccount(OpenAccount { account, asset, owner: None }))?;
        if money > 0 {
            self.must_pay(self.issuer(sponsor, account)?, account, money)?;
        }
        Ok(account)
    }

    pub(super) fn merchant(
        &mut self,
        sponsor: InstitutionId,
        asset: AssetId,
        float: u128,
    ) -> Checked<AccountId> {
        let name = self.next_name();
        let account = AccountId::named(AccountClass::Hf, sponsor, &name, self.shards()[0].first);
        let float = FloatPolicy { target: Amount::new(float), low_mark: Amount::ZERO };
        self.act_on(account, &Action::OpenMerchant(OpenMerchant { account, name, asset, float }))?;
        Ok(account)
    }

    pub(super) fn set_status(&mut self, account: AccountId, status: AccountStatus) -> Checked {
        let action =
            if account.is_user() { Action::SetAccountStatus } else { Action::SetMerchantStatus };
        self.act_on(account, &action(SetStatus { account, status }))
    }

    pub(super) fn payment(
        &mut self,
        debit: AccountId,
        credit: AccountId,
        amount: u128,
    ) -> Checked<Payment> {
        let (kind, amount) = (PaymentKind::between(debit, credit), Amount::new(amount));
        let (id, asset) = (self.next_id(), self.asset_of(routing_account(debit, credit))?);
        Ok(Payment { id, kind, debit, credit, amount, asset, reference: Reference([0; 16]) })
    }

    /// Returns the final outcome.
    pub(super) fn send(&mut self, payment: &Payment, purpose: Purpose) -> Checked<OutcomeCode> {
        let ordering = if purpose.named_hold().is_some() { payment.credit } else { payment.debit };
        self.send_as(self.sender_for(ordering), &[(*payment, Terms::new(None, purpose))])
    }

    /// Sends one batch to the chain of the first request, and returns that one's final outcome. Only
    /// owners with the first owner key can sign.
    pub(super) fn send_as(
        &mut self,
        sender: InstitutionId,
        requests: &[Request],
    ) -> Checked<OutcomeCode> {
        let (first, terms) = &requests[0];
        let named = terms.purpose.transaction().map(|it| it.account);
        let ledger = self.home(named.unwrap_or_else(|| routing_account(first.debit, first.credit)));
        let mut batch = Batch::empty(ledger.chain(), sender);
        for (index, (payment, terms)) in (0..).zip(requests) {
            let record = PaymentRecord::from(payment);
            let given = (*terms != Terms::default()).then_some(terms);
            if terms.purpose.named_hold().is_none() && ledger.signers(payment.debit).is_some() {
                let signature = owner_key(0).sign(&owner_message(ledger.cluster(), &record, given));
                batch.owner_signatures.push(OwnerSignature { payment: index, signature });
            }
            batch.payments.push(record);
            batch.terms.extend(given.map(|it| PaymentTerms { payment: index, terms: it.clone() }));
        }
        self.submit(batch, first.id)
    }

    pub(super) fn hold(
        &mut self,
        payer: AccountId,
        merchant: AccountId,
        amount: u128,
        purpose: Purpose,
    ) -> Checked<PaymentId> {
        let hold = self.payment(payer, merchant, amount)?;
        match self.send(&hold, purpose)? {
            Held => Ok(hold.id),
            code => Err(format!("{code:?} for the hold {hold:?}")),
        }
    }

    /// Retries while headroom may be on its way.
    pub(super) fn pay(
        &mut self,
        debit: AccountId,
        credit: AccountId,
        amount: u128,
    ) -> Checked<OutcomeCode> {
        let code = self.wait_for(|it| {
            let payment = it.payment(debit, credit, amount)?;
            it.send(&payment, Purpose::Plain).map(|code| (code != NoHeadroom).then_some(code))
        })?;
        Ok(code.unwrap_or(NoHeadroom))
    }

    pub(super) fn must_pay(
        &mut self,
        debit: AccountId,
        credit: AccountId,
        amount: u128,
    ) -> Checked {
        committed(self.pay(debit, credit, amount)?, &(debit, credit, amount))
    }

    /// The account of an institution that issues money to this customer or merchant.
    pub(super) fn issuer(
        &self,
        institution: InstitutionId,
        account: AccountId,
    ) -> Checked<AccountId> {
        let chain = route_account(account, &self.genesis.routes);
        Ok(AccountId::issuer(institution, self.asset_of(account)?, chain))
    }

    /// The sponsor, or its successor.
    pub(super) fn sender_for(&self, account: AccountId) -> InstitutionId {
        let departure = self.hf().charter().and_then(|it| it.departure(account.institution()));
        departure.map_or(account.institution(), |it| it.successor)
    }

    pub(super) fn home(&self, account: AccountId) -> &Ledger {
        &self.ledgers[&route_account(account, self.hf().routes())]
    }

    pub(super) fn asset_of(&self, account: AccountId) -> Checked<AssetId> {
        let of_merchant = self.hf().merchant(&account).map(|it| it.asset);
        let asset = of_merchant.or_else(|| Some(self.home(account).account(&account)?.asset));
        asset.ok_or_else(|| format!("{account} is not open"))
    }

    /// An account's money on all chains. For an issuer, it is all that was redeemed there.
    pub(super) fn wealth(&self, account: AccountId) -> u128 {
        let part = |ledger: &Ledger| match account.class() {
            AccountClass::Hf if ledger.chain() == self.hf().chain() => {
                ledger.merchant(&account).map(|it| it.available)
            }
            AccountClass::Hf => ledger.proxy(&account).map(|it| it.balance),
            AccountClass::User => {
                ledger.account(&account).and_then(|it| it.credits.checked_sub(it.debits))
            }
            _ => ledger.account(&account).map(|it| it.credits),
        };
        self.active_ledgers().filter_map(part).map(Amount::get).fold(0, u128::saturating_add)
    }

    /// All customers that have money.
    pub(super) fn customers(&self) -> Vec<AccountView> {
        let mut all = Vec::new();
        for institution in self.hf().registry().institutions() {
            let pages = self.active_ledgers().map(|it| it.inventory(institution.id, 0, usize::MAX));
            all.extend(pages.flat_map(|it| it.accounts).filter(|it| !it.balance.is_zero()));
        }
        all
    }
}

fn committed(code: OutcomeCode, what: &impl std::fmt::Debug) -> Checked {
    if code == Committed { Ok(()) } else { Err(format!("{code:?} for {what:?}")) }
}
