//! Orders with a mistake, accidental or malicious.

use tributary_types::codec::decode_exact;
use tributary_types::payment::Payment;
use tributary_types::{
    AccountClass, AccountId, Amount, AssetId, Encode, PaymentId, PaymentKind, PaymentRecord, Slot,
};

use super::{Workload, asset_of};
use crate::cluster::{BANK, EURO, POUND, other_institution, strangers_key};
use crate::context::Context;
use crate::orders::{Item, Order};

/// Index of the first reserved byte of a payment record.
const RESERVED_BYTE: usize = 69;

impl Workload {
    pub(super) fn mistake(&mut self, context: &mut Context) -> Option<Order> {
        let mut order = self.pay_merchant(context)?;
        let Item::Pay(record, _) = &order.item else { return None };
        let mut payment = record.parse().ok()?;
        match self.prng.below(13) {
            0 => payment.id = self.old_id(context),
            1 => payment.id = self.early_id(context),
            2 => payment.amount = Amount::ZERO,
            3 => payment.amount = Amount::new(u128::MAX),
            4 => payment.asset = if payment.asset == EURO { POUND } else { EURO },
            5 => payment.asset = AssetId::new(99),
            6 => payment.kind = PaymentKind::Refund,
            7 => payment.credit = payment.debit,
            8 => payment.credit = self.unknown_account(AccountClass::Hf)?,
            9 => payment.debit = self.unknown_account(AccountClass::User)?,
            10 => {
                let other = other_institution(payment.debit.institution());
                return Some(self.order_as(context, &payment, other));
            }
            11 => {
                order.item = Item::Pay(malformed(record)?, None);
                return Some(order);
            }
            _ => return self.foreign_issuer(context),
        }
        Some(self.order(context, &payment))
    }

    /// Reuses an id for something else: another amount, another payee, or an operation.
    pub(super) fn reuse_id(&mut self, context: &mut Context) -> Option<Order> {
        let number = *self.prng.pick(&self.recent)?;
        let mut payment = match &context.orders.get(number)?.item {
            Item::Pay(record, _) => record.parse().ok()?,
            Item::Do(operation) => {
                let id = operation.id;
                let mut order = self.set_user_status(context)?;
                if let Item::Do(other) = &mut order.item {
                    other.id = id;
                }
                return Some(order);
            }
        };
        let chain = self.chain_of(context, &payment);
        match self.prng.below(3) {
            0 => payment.amount = Amount::new(payment.amount.get() ^ 1),
            1 if payment.credit.class() == AccountClass::Hf => {
                (payment.credit, _) = self.directory.some_merchant(&mut self.prng)?;
            }
            1 => payment.credit = self.directory.some_user(chain, &mut self.prng)?,
            _ => payment.amount = Amount::new(payment.amount.get().saturating_add(1)),
        }
        Some(self.order(context, &payment))
    }

    /// An id that is about as old as the id window allows, or much older.
    fn old_id(&mut self, context: &Context) -> PaymentId {
        let back_ms = context.scenario.parameters.id_window_back_ms;
        let age_ms = self.prng.between(back_ms.saturating_sub(500), back_ms * 2);
        PaymentId::new(context.true_time().minus_ms(age_ms), self.entropy())
    }

    /// An id that is about as new as the id window allows, or much newer.
    fn early_id(&mut self, context: &Context) -> PaymentId {
        let ahead_ms = context.scenario.parameters.id_window_ahead_ms;
        let lead_ms = self.prng.between(ahead_ms.saturating_sub(500), ahead_ms * 2);
        PaymentId::new(context.true_time().plus_ms(lead_ms), self.entropy())
    }

    /// A payment from an account with an owner key, whose owner signature is missing, for another
    /// payment, or made with another key.
    pub(super) fn reuse_signature(&mut self, context: &mut Context) -> Option<Order> {
        let order = self.pay_merchant(context)?;
        let Item::Pay(record, _) = &order.item else { return None };
        let payment: Payment = record.parse().ok()?;
        let asset = asset_of(payment.debit);
        let is_fit =
            |(_, number, user): &(_, u64, AccountId)| number % 4 == 3 && asset_of(*user) == asset;
        let owned: Vec<_> = self.directory.users().filter(is_fit).collect();
        let (_, _, debit) = *self.prng.pick(&owned)?;
        let mut order = self.order(context, &Payment { debit, ..payment });
        let id = self.id(context);
        let other = self.order(context, &Payment { debit, id, ..payment });
        if let (Item::Pay(record, signature), Item::Pay(_, reused)) = (&mut order.item, &other.item)
        {
            *signature = match self.prng.below(4) {
                0 => None,
                1 | 2 => *reused,
                _ => Some(strangers_key(1).sign(&record.signing_hash(&context.cluster.hash))),
            };
        }
        Some(order)
    }

    fn foreign_issuer(&mut self, context: &Context) -> Option<Order> {
        let chain = self.directory.some_chain(&mut self.prng)?;
        let credit = self.directory.some_user(chain, &mut self.prng)?;
        let debit = AccountId::issuer(BANK, POUND, context.cluster.hf);
        let payment = self.payment(context, PaymentKind::Issue, debit, credit, 5);
        Some(self.order(context, &payment))
    }

    fn unknown_account(&mut self, class: AccountClass) -> Option<AccountId> {
        let name = "nobody".parse().ok()?;
        Some(AccountId::named(class, BANK, &name, Slot::new(3)?))
    }
}

fn malformed(record: &PaymentRecord) -> Option<PaymentRecord> {
    let mut bytes = record.to_bytes();
    *bytes.get_mut(RESERVED_BYTE)? ^= 1;
    decode_exact(&bytes).ok()
}
