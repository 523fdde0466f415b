//! Only its keys or its time end an escrow, and neither institution can stop them.

use tributary_chain::AccountStatus::{Frozen, Open};
use tributary_chain::record::DocumentFingerprint;
use tributary_chain::terms::{Escrow, EscrowHold, Funding, Leg, Purpose, Terms};
use tributary_types::payment::Payment;
use tributary_types::{AccountId, Amount, InstitutionId, PaymentId};

use super::requests::transaction;
use super::verbs::{FUNDS, HOLD, HOUR_MS, PROBE, Request};
use super::{Checked, Sandbox};
use crate::cluster::{BANK, SHOPS, owner_key};

/// Numbers of owner keys. Two of them decide.
const KEYS: [u32; 3] = [1, 2, 3];
const ENOUGH: &[u32] = &[1, 3];
const TOO_FEW: [&[u32]; 4] = [&[], &[1], &[1, 1], &[1, 4, 5]];
/// A hold covers so many captures.
const PARTS: u128 = 4;
const SHORT_MS: u64 = 1_000;

/// A customer of [`BANK`] buys from a merchant of [`SHOPS`].
#[derive(Clone, Copy)]
struct Deal {
    buyer: AccountId,
    seller: AccountId,
    /// Another merchant of the seller's institution.
    carrier: AccountId,
    hold: PaymentId,
    document: Option<DocumentFingerprint>,
    part: u128,
}

pub fn check(it: &mut Sandbox, part: u128) -> Result<(), String> {
    it.clear()?;
    let [near, _] = it.shards();
    it.reset_limits(near.chain)?;
    let buyer = it.customer(BANK, PROBE, near, FUNDS)?;
    let (seller, carrier) = (it.merchant(SHOPS, PROBE, 0)?, it.merchant(SHOPS, PROBE, 0)?);
    let document = Some(DocumentFingerprint::from_bytes([9; 32]));
    let escrow_for = |duration_ms| {
        let escrow = Escrow::new(2, KEYS.map(|key| owner_key(key).public()).to_vec(), document);
        Purpose::Escrow(Box::new(EscrowHold { duration_ms, escrow }))
    };
    let hold = it.hold(buyer, seller, PARTS * part, escrow_for(HOUR_MS))?;
    let deal = Deal { buyer, seller, carrier, hold, document, part };
    deal.resists(it, 0)?;

    let (payment, terms) = deal.send(it, SHOPS, Purpose::Capture(hold), ENOUGH)?;
    for sender in [SHOPS, BANK] {
        let again = Payment { id: it.next_id(), ..payment };
        it.send_as(sender, &[(again, terms.clone())])?;
    }
    deal.must_be(it, (1, PARTS - 1), "a signed capture and its repetitions")?;
    deal.resists(it, 1)?;

    it.set_status(buyer, Frozen)?;
    deal.send(it, SHOPS, Purpose::Capture(hold), ENOUGH)?;
    deal.must_be(it, (2, PARTS - 2), "a signed capture from a frozen buyer")?;
    it.set_status(buyer, Open)?;
    Deal { document: None, ..deal }.send(it, BANK, Purpose::Void(hold), ENOUGH)?;
    deal.must_be(it, (2, 0), "a signed void by the buyer's bank")?;

    let plain = it.hold(buyer, seller, PARTS * part, HOLD)?;
    deal.send(it, BANK, Purpose::Void(plain), ENOUGH)?;
    deal.must_be(it, (2, PARTS), "the void of a plain hold by the buyer's bank")?;

    let rest = FUNDS - (2 + PARTS) * part;
    it.hold(buyer, seller, rest, escrow_for(SHORT_MS))?;
    it.settle(2 * SHORT_MS)?;
    it.must_pay(buyer, carrier, rest)
}

impl Deal {
    /// Nothing moves or frees money without the keys, and nothing pays without the document.
    fn resists(&self, it: &mut Sandbox, paid: u128) -> Checked {
        let leg = transaction(&[(self.buyer, self.seller, self.part, Funding::Hold(self.hold))]);
        let freight = Leg { merchant: self.carrier, amount: Amount::new(self.part) };
        let ends = [
            Purpose::Capture(self.hold),
            Purpose::capture(self.hold, vec![freight]),
            Purpose::Transaction(Box::new(leg)),
            Purpose::Void(self.hold),
        ];
        for (sender, end) in ends.iter().flat_map(|end| [(SHOPS, end), (BANK, end)]) {
            for signers in TOO_FEW {
                self.send(it, sender, end.clone(), signers)?;
                self.must_be(it, (paid, PARTS - paid), &format!("{end:?} signed by {signers:?}"))?;
            }
            if !matches!(end, Purpose::Void(_)) {
                Self { document: None, ..*self }.send(it, sender, end.clone(), ENOUGH)?;
                self.must_be(it, (paid, PARTS - paid), &format!("{end:?} without the document"))?;
            }
        }
        Ok(())
    }

    fn send(
        &self,
        it: &mut Sandbox,
        sender: InstitutionId,
        end: Purpose,
        signers: &[u32],
    ) -> Checked<Request> {
        let parts = if matches!(end, Purpose::Void(_)) { PARTS } else { 1 };
        let payment = it.payment(self.buyer, self.seller, parts * self.part)?;
        let terms = Terms { document: self.document, ..Terms::new(None, end) };
        let request = it.approved(sender, (payment, terms), signers);
        it.send_as(sender, std::slice::from_ref(&request))?;
        Ok(request)
    }

    /// Both numbers count parts.
    fn must_be(&self, it: &Sandbox, (paid, held): (u128, u128), after: &str) -> Checked {
        let (paid, due) = (paid * self.part, held * self.part);
        it.must_have(&[(self.buyer, FUNDS - paid), (self.seller, paid)], after)?;
        match it.home(self.buyer).holds_of(self.buyer, None, 0).map_or(0, |all| all.held.get()) {
            held if held == due => Ok(()),
            held => Err(format!("{held} is held instead of {due} after {after}")),
        }
    }
}
