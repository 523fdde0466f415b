//! Transactions, approvals and write-offs in a sandbox. Transactions are in the asset [`PROBE`].

use tributary_chain::Action;
use tributary_chain::credit::{ChangeCredit, CreditChange, WriteOff};
use tributary_chain::signers::{JointSignature, KeySignature};
use tributary_chain::terms::{
    CallerKey, Funding, ProvedPayment, Purpose, RefundTerms, Reversal, ReversedLeg, Terms,
    TransactionLeg, TransactionTerms, approval_message,
};
use tributary_types::OutcomeCode::FloatTooLow;
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, InstitutionId, OutcomeCode, PaymentRecord, Reference};

use super::verbs::{FUNDS, HOUR_MS, PROBE, Request};
use super::{Checked, Sandbox};
use crate::cluster::{BANK, owner_key};
use crate::features::compliance::workload::name;

pub(super) const FLOAT: u128 = 500;

/// Payer, payee, amount and funding.
pub(super) type Part = (AccountId, AccountId, u128, Funding);

/// Its account is the first customer, or else the first payer.
pub(super) fn transaction(parts: &[Part]) -> TransactionTerms {
    let customer = parts.iter().flat_map(|it| [it.0, it.1]).find(|it| it.is_user());
    let legs = parts.iter().map(|&(payer, payee, amount, funding)| TransactionLeg {
        label: name("leg"),
        payer,
        payee,
        amount: Amount::new(amount),
        funding,
    });
    TransactionTerms {
        account: customer.unwrap_or(parts[0].0),
        legs: legs.collect(),
        reversal: None,
    }
}

/// A payment of the last submitted block.
pub(super) struct Original {
    payment: Payment,
    proof: ProvedPayment,
    /// All payments of its block, in order.
    pub(super) anchors: Vec<ProvedPayment>,
}

impl Original {
    pub(super) fn between(it: &Sandbox, payer: AccountId, payee: AccountId) -> Checked<Self> {
        let anchors = it.proofs();
        let found = anchors.iter().find_map(|proof| {
            let payment =
                proof.record.parse().ok().filter(|_| proof.receipt.code.is_committed())?;
            ((payment.debit, payment.credit) == (payer, payee)).then(|| (payment, proof.clone()))
        });
        let (payment, proof) = found.ok_or_else(|| format!("{payer} has not paid {payee}"))?;
        Ok(Self { payment, proof, anchors })
    }

    pub(super) fn reversal(
        &self,
        account: AccountId,
        anchor: &ProvedPayment,
        amount: u128,
    ) -> TransactionTerms {
        let ProvedPayment { record, receipt, path, .. } = self.proof.clone();
        let originals = vec![ReversedLeg { record, receipt, path, refunded_before: None }];
        let reversal = Some(Box::new(Reversal { anchor: anchor.clone(), originals }));
        let back = (self.payment.credit, self.payment.debit, amount, Funding::Balance);
        TransactionTerms { account, reversal, ..transaction(&[back]) }
    }

    /// Tries a refund, and a reversal under each of these accounts with each anchor.
    pub(super) fn give_back(
        &self,
        it: &mut Sandbox,
        accounts: &[AccountId],
        amount: u128,
    ) -> Checked {
        let refund = it.payment(self.payment.credit, self.payment.debit, amount)?;
        let terms = RefundTerms { refunded_before: None, original: self.proof.clone() };
        it.send(&refund, Purpose::Refund(Box::new(terms)))?;
        for account in accounts {
            for anchor in &self.anchors {
                it.race(&self.reversal(*account, anchor, amount), 1)?;
            }
        }
        Ok(())
    }
}

impl Sandbox {
    /// A merchant of the bank with [`FUNDS`], which keeps a [`FLOAT`] once it has one.
    pub(super) fn rich_merchant(&mut self) -> Checked<AccountId> {
        let merchant = self.merchant(BANK, PROBE, FLOAT)?;
        self.must_pay(self.issuer(BANK, merchant)?, merchant, FUNDS)?;
        Ok(merchant)
    }

    pub(super) fn request(&mut self, terms: TransactionTerms) -> Request {
        let payment = terms.payments(self.next_id(), PROBE, Reference([0; 16]))[terms.submitted()];
        (payment, Terms::new(None, Purpose::Transaction(Box::new(terms))))
    }

    pub(super) fn transact(&mut self, parts: &[Part]) -> Checked<OutcomeCode> {
        self.race(&transaction(parts), 1)
    }

    /// Sends copies with their own ids in one block, and returns the outcome of the first. Retries
    /// while a float may be on its way.
    pub(super) fn race(&mut self, terms: &TransactionTerms, copies: usize) -> Checked<OutcomeCode> {
        let code = self.wait_for(|it| {
            let requests: Vec<_> = (0..copies).map(|_| it.request(terms.clone())).collect();
            let code = it.send_as(it.sender_for(terms.sender()), &requests)?;
            Ok((code != FloatTooLow || !it.first_detail().is_zero()).then_some(code))
        })?;
        code.ok_or_else(|| format!("{:?} waits for a float for ever", terms.legs))
    }

    /// Adds a new idempotency key, and the signatures of the owner keys with these numbers.
    pub(super) fn approved(
        &mut self,
        sender: InstitutionId,
        (payment, mut terms): Request,
        signers: &[u32],
    ) -> Request {
        terms.key = Some(CallerKey::new(&format!("probe {}", self.next_serial()), HOUR_MS));
        let (record, expires) = (PaymentRecord::from(&payment), self.now.plus_ms(HOUR_MS / 2));
        let message = approval_message(self.hf().cluster(), sender, &record, &terms, expires);
        let signatures = signers.iter().map(|it| KeySignature::new(&owner_key(*it), &message));
        let approval = JointSignature { expires, signatures: signatures.collect() };
        terms.approval = (!signers.is_empty()).then(|| Box::new(approval));
        (payment, terms)
    }

    pub(super) fn change_credit(&mut self, account: AccountId, change: CreditChange) -> Checked {
        self.act_on(account, &Action::ChangeCredit(ChangeCredit { account, change }))
    }

    /// Writes off the whole debt, if there is one.
    pub(super) fn write_off(&mut self, account: AccountId) -> Checked {
        let line = self.home(account).credit_line(account).filter(|it| !it.debt.is_zero());
        let Some(line) = line else { return Ok(()) };
        let all = WriteOff { amount: line.debt, written_off_before: line.written_off };
        self.change_credit(account, CreditChange::WriteOff(all))
    }

    pub(super) fn must_have(&self, balances: &[(AccountId, u128)], after: &str) -> Checked {
        balances.iter().try_for_each(|&(account, due)| match self.wealth(account) {
            money if money == due => Ok(()),
            money => Err(format!("{account} has {money} instead of {due} after {after}")),
        })
    }
}
