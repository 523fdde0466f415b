//! Builds transactions, reversals and changes of credit.

use tributary_chain::credit::{ChangeCredit, CreditChange, CreditTerms, WriteOff};
use tributary_chain::terms::{
    Funding, PaymentTerms, ProvedPayment, Purpose, Reversal, ReversedLeg, Terms, TransactionLeg,
    TransactionTerms,
};
use tributary_chain::{Action, Batch};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, ChainId, OutcomeCode, Reference};

use super::{BANK, GBP, World, amount, institution_key, outcome_proof};

pub fn leg(payer: AccountId, payee: AccountId, minor: u128) -> TransactionLeg {
    let label = "fare".parse().unwrap();
    TransactionLeg { label, payer, payee, amount: amount(minor), funding: Funding::Balance }
}

pub fn on_credit(payer: AccountId, payee: AccountId, minor: u128) -> TransactionLeg {
    TransactionLeg { funding: Funding::Credit, ..leg(payer, payee, minor) }
}

pub fn from_hold(hold: &Payment, payee: AccountId, minor: u128) -> TransactionLeg {
    TransactionLeg { funding: Funding::Hold(hold.id), ..leg(hold.debit, payee, minor) }
}

pub fn transaction(account: AccountId, legs: &[TransactionLeg]) -> TransactionTerms {
    TransactionTerms { account, legs: legs.to_vec(), reversal: None }
}

/// Gives back so much of each payment.
pub fn reversal(
    account: AccountId,
    anchor: &ProvedPayment,
    parts: &[(&ProvedPayment, u128)],
) -> TransactionTerms {
    let (mut legs, mut originals) = (Vec::new(), Vec::new());
    for &(proved, minor) in parts {
        let ProvedPayment { record, receipt, path, .. } = proved.clone();
        let paid = record.parse().unwrap();
        legs.push(leg(paid.credit, paid.debit, minor));
        originals.push(ReversedLeg { record, receipt, path, refunded_before: None });
    }
    let reversal = Some(Box::new(Reversal { anchor: anchor.clone(), originals }));
    TransactionTerms { account, legs, reversal }
}

pub fn set_credit(account: AccountId, lender: AccountId, limit: u128) -> Action {
    let change = CreditChange::Set(CreditTerms { lender, limit: amount(limit) });
    Action::ChangeCredit(ChangeCredit { account, change })
}

pub fn write_off(account: AccountId, minor: u128, before: u128) -> Action {
    let order = WriteOff { amount: amount(minor), written_off_before: amount(before) };
    Action::ChangeCredit(ChangeCredit { account, change: CreditChange::WriteOff(order) })
}

impl World {
    /// The submitted leg under a new id, and terms without a key.
    pub fn request(&mut self, terms: TransactionTerms) -> (Payment, Terms) {
        let payment = terms.payments(self.id(), GBP, Reference::default())[terms.submitted()];
        (payment, Terms::new(None, Purpose::Transaction(Box::new(terms))))
    }

    pub fn batch_of_transactions(&mut self, chain: ChainId, all: &[TransactionTerms]) -> Batch {
        let mut batch = Batch::empty(chain, BANK);
        for (index, terms) in (0..).zip(all) {
            let (payment, terms) = self.request(terms.clone());
            batch.payments.push((&payment).into());
            batch.terms.push(PaymentTerms { payment: index, terms });
        }
        batch.signed(&self.genesis.hash(), &institution_key(BANK))
    }

    /// Executes them in one block.
    pub fn transact_all(&mut self, chain: ChainId, all: &[TransactionTerms]) -> Vec<OutcomeCode> {
        let batch = self.batch_of_transactions(chain, all);
        let receipts = self.block(chain, vec![batch], Vec::new()).outcomes.receipts;
        receipts.iter().map(|it| it.code).collect()
    }

    /// A payment of the chain's last block.
    pub fn proved_payment(&self, chain: ChainId, index: u32) -> ProvedPayment {
        outcome_proof(self, chain, index).unwrap().into_payment().unwrap()
    }
}
