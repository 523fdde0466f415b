//! Signers change their keys and object to resets. Sponsors reset keys, also too early or without
//! permission, and hold signed orders back.

use tributary_chain::operation::SetStatus;
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::signers::{
    KeyReset, KeySignature, RESET_DELAY_MS_MAX, Signers, SignersChange, SignersOrder,
};
use tributary_chain::{AccountStatus, Action};
use tributary_ledger::signers::AccountSigners;
use tributary_types::{Hash, PublicKey, SigningKey};

use super::ledger_of;
use crate::archive::UPGRADED;
use crate::cluster::strangers_key;
use crate::context::Context;
use crate::orders::Order;
use crate::runtime::prng::Chance;
use crate::workload::Workload;

const DELAY_MS_MAX: u64 = 1_500;
const ALLOWS_RESETS: Chance = Chance::percent(80);
/// The sponsor keeps the new order, and submits an earlier one.
const HELD_BACK: Chance = Chance::percent(15);
/// An order names an earlier reset than the open one.
const OTHER_RESET: Chance = Chance::percent(10);
const CLOSES: Chance = Chance::percent(5);

impl Workload {
    pub(super) fn signers_order(&mut self, context: &Context) -> Option<Order> {
        let account = *self.prng.pick(&self.customers.signed)?;
        let ledger = ledger_of(account, context).filter(|it| it.rules().version > UPGRADED)?;
        let present = ledger.signers(account);
        if present.is_some() && self.prng.happens(CLOSES) {
            let close = SetStatus { account, status: AccountStatus::Closed };
            return Some(self.operation_on(account, Action::SetAccountStatus(close), context));
        }
        let version = present.as_ref().map_or(0, |it| it.version);
        let change = self.signers_change(present.as_ref());
        let mut order = SignersOrder { account, version, change, signatures: Vec::new() };
        let message = order.signing_hash(&context.cluster.hash);
        order.signatures = match (&order.change, present.map(|it| it.signers)) {
            (SignersChange::Set(_), Some(old)) => self.sign(&old, old.threshold, &message)?,
            (SignersChange::ObjectToReset(_), Some(old)) => self.sign(&old, 1, &message)?,
            _ => Vec::new(),
        };
        self.customers.orders.push(order.clone());
        if self.prng.happens(HELD_BACK) {
            let own = self.customers.orders.iter().filter(|it| it.account == account);
            order = own.rev().nth(1 + self.prng.index(6))?.clone();
            order.version = *self.prng.pick(&[order.version, order.version, version])?;
        }
        let is_objection = matches!(order.change, SignersChange::ObjectToReset(_));
        let order = self.operation_on(account, Action::ChangeSigners(Box::new(order)), context);
        Some(if is_objection { Order { institution: self.some_sender(), ..order } } else { order })
    }

    /// It does not look whether a reset is allowed, or whether its delay is over.
    fn signers_change(&mut self, present: Option<&AccountSigners>) -> SignersChange {
        let open = present.and_then(|it| it.reset.as_ref()).map(|it| it.allowed_from);
        let open = open.map(|from| from.minus_ms(self.prng.happens(OTHER_RESET).into()));
        match (self.prng.below(12), open) {
            (0..5, Some(from)) => SignersChange::CompleteReset(from),
            (5..9, Some(from)) => SignersChange::ObjectToReset(from),
            (9, Some(from)) => SignersChange::WithdrawReset(from),
            (drawn, _) if drawn == 10 || drawn < 6 && present.is_some() => {
                let document = DocumentFingerprint::from_bytes(self.prng.bytes());
                SignersChange::RequestReset(KeyReset { signers: self.some_signers(), document })
            }
            _ => SignersChange::Set(self.some_signers()),
        }
    }

    /// Some of them cannot be the signers of an account.
    fn some_signers(&mut self) -> Signers {
        let (prng, all) = (&mut self.prng, &self.customers.keys);
        let (first, count) = (prng.index(all.len()), 1 + prng.index(all.len() - 1));
        let mut new = Signers {
            keys: all.iter().cycle().skip(first).take(count).map(SigningKey::public).collect(),
            threshold: u16::try_from(count.min(1 + prng.index(3))).unwrap_or(1),
            reset_delay_ms: prng.happens(ALLOWS_RESETS).then(|| prng.between(1, DELAY_MS_MAX)),
        };
        match prng.below(40) {
            0 => new.threshold = 0,
            1 => new.keys.truncate(usize::from(new.threshold) - 1),
            2 => new.keys.extend_from_within(..1),
            3 => new.keys.push(PublicKey::from_bytes([0; 32])),
            4 => new.reset_delay_ms = Some(0),
            5 => new.reset_delay_ms = Some(RESET_DELAY_MS_MAX + 1),
            6 => new.keys.push(PublicKey::from_bytes(prng.bytes())),
            _ => {}
        }
        new
    }

    /// Mostly the signatures of `needed` signers or more. Otherwise one is missing, repeated, of a
    /// stranger, or for another message.
    pub(crate) fn sign(
        &mut self,
        signers: &Signers,
        needed: u16,
        message: &Hash,
    ) -> Option<Vec<KeySignature>> {
        let own = self.customers.keys.iter().filter(|it| signers.keys.contains(&it.public()));
        let mut keys: Vec<_> = own.collect();
        let first = self.prng.index(keys.len());
        keys.rotate_left(first);
        keys.truncate(usize::from(needed) + usize::from(self.prng.below(8) == 0));
        let last = keys.pop()?;
        let mut all: Vec<_> = keys.iter().map(|key| KeySignature::new(key, message)).collect();
        all.extend(match self.prng.below(14) {
            0 => None,
            1 => all.first().copied(),
            2 => Some(KeySignature::new(&strangers_key(0), message)),
            3 => Some(KeySignature::new(last, &Hash::ZERO)),
            _ => Some(KeySignature::new(last, message)),
        });
        Some(all)
    }
}
