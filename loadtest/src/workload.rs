//! Draws the payments of the load: a random sequence that depends only on the seed.

use std::ops::Range;
use std::sync::Arc;

use anyhow::Result;
use prefetch_index::prefetch_index;
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tributary_client::{
    AccountId, Amount, AssetId, Hash, Payment, PaymentDraft, PaymentId, PaymentKind, Reference,
    SigningKey, new_payment_id, new_payment_ids,
};

use crate::arguments::Load;
use crate::mixed::{Item, Step};
use crate::names::Names;

/// Minor units of one payment.
pub const AMOUNT: Amount = Amount::new(1);

/// One user account that pays.
#[derive(Debug, Clone)]
pub struct Payer {
    pub account: AccountId,
    chain: u32,
    /// The number in its name.
    pub number: u32,
    /// The key that signs the account's payments, if they need a signature. Boxed, so that a
    /// million payers without a key use less memory.
    pub owner: Option<Box<SigningKey>>,
}

/// The accounts of the workload.
#[derive(Debug)]
pub struct Parties {
    /// Hash of the genesis. Signatures cover it.
    pub cluster: Hash,
    /// The asset of all accounts.
    pub asset: AssetId,
    pub names: Names,
    /// Ascending by chain.
    pub payers: Vec<Payer>,
    /// The hot merchants come first.
    pub merchants: Vec<AccountId>,
}

impl Payer {
    pub fn new(
        account: AccountId,
        chain: usize,
        number: usize,
        owner: Option<Box<SigningKey>>,
    ) -> Result<Self> {
        Ok(Self { account, chain: chain.try_into()?, number: number.try_into()?, owner })
    }

    /// Index of its chain among the user chains.
    pub const fn chain(&self) -> usize {
        self.chain as usize
    }
}

impl Parties {
    /// A payment from the first payer of a user chain to the first merchant. `chain` is the index
    /// of the chain. `None` if the chain has no payer.
    pub fn draft_on(&self, chain: usize) -> Option<PaymentDraft> {
        let payer = self.payers.partition_point(|payer| payer.chain() < chain);
        self.payers.get(payer).filter(|payer| payer.chain() == chain)?;
        let payment = DrawnPayment { kind: PaymentKind::Payment, payer, other: self.merchants[0] };
        Some(self.draft(new_payment_id(), &payment))
    }

    pub fn all_payers(&self) -> Range<usize> {
        0..self.payers.len()
    }

    /// The payers of each chain. Chains without payers are left out.
    pub fn payers_by_chain(&self) -> Vec<Range<usize>> {
        let mut first = 0;
        let chains = self.payers.chunk_by(|one, next| one.chain() == next.chain());
        let range = |payers: &[Payer]| {
            let begin = first;
            first += payers.len();
            begin..first
        };
        chains.map(range).collect()
    }

    #[inline]
    fn payment(&self, id: PaymentId, drawn: &DrawnPayment) -> Payment {
        let payer = &self.payers[drawn.payer];
        let (debit, credit) = match drawn.kind {
            PaymentKind::Refund => (drawn.other, payer.account),
            _ => (payer.account, drawn.other),
        };
        let (kind, amount, asset) = (drawn.kind, AMOUNT, self.asset);
        let reference = Reference::default();
        Payment { id, kind, debit, credit, amount, asset, reference }
    }

    fn draft(&self, id: PaymentId, drawn: &DrawnPayment) -> PaymentDraft {
        let (payer, payment) = (&self.payers[drawn.payer], self.payment(id, drawn));
        let draft = PaymentDraft::from(payment);
        match payer.owner.as_ref().filter(|_| payment.debit == payer.account) {
            Some(owner) => draft.signed(&self.cluster, owner),
            None => draft,
        }
    }
}

/// The random part of a payment.
#[derive(Debug)]
struct DrawnPayment {
    kind: PaymentKind,
    /// Index of the user. In a refund this user is the payee.
    payer: usize,
    /// The merchant, or the payee of a transfer.
    other: AccountId,
}

/// The shares of the kinds of payments: see the arguments of the same names.
#[derive(Debug, Clone, Copy)]
pub struct Mix {
    pub hot_percent: u32,
    pub hot_count: usize,
    pub refund_percent: u32,
    pub cross_chain_percent: u32,
    pub hot_user_percent: u32,
}

impl Mix {
    pub fn of(load: &Load) -> Self {
        let Load { hot_percent, hot_count, refund_percent, cross_chain_percent, .. } = *load;
        let hot_user_percent = load.terms.hot_user_percent.unwrap_or(0);
        Self { hot_percent, hot_count, refund_percent, cross_chain_percent, hot_user_percent }
    }
}

/// A seeded sequence of payments.
#[derive(Debug)]
pub struct Workload {
    parties: Arc<Parties>,
    mix: Mix,
    random: SmallRng,
}

impl Workload {
    pub fn new(parties: Arc<Parties>, mix: Mix, seed: u64) -> Self {
        Self { parties, mix, random: SmallRng::seed_from_u64(seed) }
    }

    /// The next `count` payments of these payers, each with a new id. All are drawn before the
    /// first payer is read, so that the payers can be prefetched meanwhile.
    pub fn next(&mut self, payers: &Range<usize>, count: usize) -> Vec<PaymentDraft> {
        let drawn = self.draw_many(payers, count);
        let ids = new_payment_ids(count).into_iter();
        ids.zip(&drawn).map(|(id, drawn)| self.parties.draft(id, drawn)).collect()
    }

    /// The same for a mixed load, which signs its payments once they have their terms.
    pub fn items(&mut self, payers: &Range<usize>, count: usize) -> Vec<Item> {
        let drawn = self.draw_many(payers, count);
        let item = |(id, drawn): (PaymentId, &DrawnPayment)| Item {
            step: Step::Pay,
            payment: self.parties.payment(id, drawn),
            payer: drawn.payer,
        };
        new_payment_ids(count).into_iter().zip(&drawn).map(item).collect()
    }

    fn draw_many(&mut self, payers: &Range<usize>, count: usize) -> Vec<DrawnPayment> {
        (0..count).map(|_| self.draw(payers)).collect()
    }

    fn draw(&mut self, payers: &Range<usize>) -> DrawnPayment {
        let share: u32 = self.random.random_range(0..100);
        let payer = self.random.random_range(payers.clone());
        prefetch_index(&self.parties.payers, payer);
        let (kind, other) = if share < self.mix.refund_percent {
            (PaymentKind::Refund, self.merchant())
        } else if share < self.mix.refund_percent + self.mix.cross_chain_percent {
            (PaymentKind::Transfer, self.payee_on_other_chain(self.parties.payers[payer].chain()))
        } else if share + self.mix.hot_user_percent >= 100 {
            // The first payer is the hot user. It cannot pay itself, so it pays the second.
            (PaymentKind::Transfer, self.parties.payers[usize::from(payer == 0)].account)
        } else {
            (PaymentKind::Payment, self.merchant())
        };
        DrawnPayment { kind, payer, other }
    }

    fn merchant(&mut self) -> AccountId {
        let hot = self.random.random_range(0..100) < self.mix.hot_percent;
        let among = if hot { self.mix.hot_count } else { self.parties.merchants.len() };
        self.parties.merchants[self.random.random_range(0..among)]
    }

    /// A user on another chain. Setup has checked that there is one.
    fn payee_on_other_chain(&mut self, chain: usize) -> AccountId {
        loop {
            let payee = self.random.random_range(0..self.parties.payers.len());
            let payee = &self.parties.payers[payee];
            if payee.chain() != chain {
                return payee.account;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::parties;

    fn mix() -> Mix {
        Mix {
            hot_percent: 50,
            hot_count: 1,
            refund_percent: 20,
            cross_chain_percent: 30,
            hot_user_percent: 0,
        }
    }

    #[test]
    fn the_same_seed_gives_the_same_payments_except_for_ids() {
        let parties = Arc::new(parties());
        let drawn = |seed| {
            let drafts = Workload::new(Arc::clone(&parties), mix(), seed).next(&(0..10), 100);
            drafts.iter().map(|d| (d.payment().debit, d.payment().credit)).collect::<Vec<_>>()
        };
        assert_eq!(drawn(1), drawn(1));
        assert_ne!(drawn(1), drawn(2));
    }

    #[test]
    fn shares_are_close_to_the_arguments_and_payers_sign() {
        let parties = Arc::new(parties());
        let drafts = Workload::new(Arc::clone(&parties), mix(), 1).next(&(0..10), 10_000);
        let count = |kind| drafts.iter().filter(|d| d.payment().kind == kind).count();
        assert!((1_800..2_200).contains(&count(PaymentKind::Refund)));
        assert!((2_800..3_200).contains(&count(PaymentKind::Transfer)));
        let paid = drafts.iter().filter(|d| d.payment().kind == PaymentKind::Payment);
        let hot = paid.filter(|d| d.payment().credit == parties.merchants[0]).count();
        assert!((2_800..3_200).contains(&hot), "{hot}");
        let is_refund = |d: &PaymentDraft| d.payment().kind == PaymentKind::Refund;
        assert!(drafts.iter().all(|d| is_refund(d) == d.owner_signature().is_none()));
        let chain = |id| parties.payers.iter().find(|p| p.account == id).unwrap().chain();
        for draft in drafts.iter().filter(|d| d.payment().kind == PaymentKind::Transfer) {
            assert_ne!(chain(draft.payment().debit), chain(draft.payment().credit));
        }
    }

    #[test]
    fn the_hot_user_gets_its_share_and_never_pays_itself() {
        let parties = Arc::new(parties());
        let mix = Mix { refund_percent: 0, cross_chain_percent: 0, hot_user_percent: 50, ..mix() };
        let items = Workload::new(Arc::clone(&parties), mix, 1).items(&(0..10), 10_000);
        let hot = items.iter().filter(|it| it.payment.credit == parties.payers[0].account);
        assert!((4_300..4_700).contains(&hot.count()));
        assert!(items.iter().all(|it| it.payment.debit != it.payment.credit));
    }

    #[test]
    fn payments_of_a_group_are_from_its_payers() {
        let parties = Arc::new(parties());
        assert_eq!((parties.all_payers(), parties.payers_by_chain()), (0..10, vec![0..5, 5..10]));
        let drafts = Workload::new(Arc::clone(&parties), mix(), 1).next(&(5..10), 1_000);
        let users = drafts.iter().map(|draft| match draft.payment().kind {
            PaymentKind::Refund => draft.payment().credit,
            _ => draft.payment().debit,
        });
        let users: std::collections::BTreeSet<_> = users.collect();
        assert_eq!(users, parties.payers[5..].iter().map(|payer| payer.account).collect());
    }
}
