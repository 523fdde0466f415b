//! Calls the checkers that follow user accounts and their ids from chain to chain.

use tributary_chain::{Body, Header};
use tributary_ledger::outcome::Subject;
use tributary_ledger::{BlockOutcomes, Ledger};
use tributary_types::{Position, SlotRange};
use tributary_wire::query::PaymentFound;

use super::Violation;
use super::credit::Credit;
use super::names::Names;
use super::once_per_payer::OncePerPayer;
use super::outcomes::{payments_of, with_terms};
use super::places::Places;
use super::signed_once::SignedOnce;
use super::status::Status;
use crate::cluster::Cluster;
use crate::model::ids::is_kept;
use crate::runtime::tally::Tally;

#[derive(Debug)]
pub struct AccountChecks {
    credit: Credit,
    once: OncePerPayer,
    names: Names,
    places: Places,
    signed: SignedOnce,
    status: Status,
}

impl AccountChecks {
    pub fn new(cluster: &Cluster) -> Self {
        let (credit, once, names, signed, status) = Default::default();
        Self { credit, once, names, places: Places::new(cluster), signed, status }
    }

    /// A block was executed for the first time.
    pub fn executed(
        &mut self,
        header: &Header,
        body: &Body,
        outcomes: &BlockOutcomes,
        tally: &mut Tally,
    ) -> Result<(), Violation> {
        let (chain, twice) = (header.chain, Violation::at("once per payer", header));
        self.credit.executed(body, outcomes, tally).map_err(Violation::at("credit", header))?;
        for (index, (subject, receipt, origin)) in (0..).zip(with_terms(body, outcomes)) {
            if let Subject::Operation(operation) = subject {
                self.names
                    .executed(&operation.action, receipt, tally)
                    .map_err(Violation::at("names", header))?;
            }
            if receipt.replay || !is_kept(receipt.code) {
                continue;
            }
            match subject {
                Subject::Operation(operation) => {
                    let Some(account) = operation.action.user() else { continue };
                    let key = (account, operation.id);
                    self.once.operation(chain, key, receipt.code).map_err(&twice)?;
                    if receipt.code.is_committed() {
                        self.places.operation(&operation.action);
                    }
                }
                Subject::Payment(record) => {
                    let Ok(payment) = record.parse() else { continue };
                    let is_late = origin.institution.is_none();
                    if !is_late {
                        let known =
                            self.places.known(&payments_of(&payment, origin.terms), receipt.code);
                        known.map_err(Violation::at("places", header))?;
                    }
                    let booking = self.once.payment(chain, &payment, receipt, origin);
                    self.places.book(&payment, booking.map_err(&twice)?);
                    let position = Position::new(header.height, index).unwrap_or_default();
                    let (receipt, time) = (*receipt, header.time);
                    let found = PaymentFound { payment: Some(payment), receipt, position, time };
                    self.status.decided(chain, payment.id, found, is_late);
                }
            }
        }
        let signed = self.signed.executed(body, outcomes, &self.places, tally);
        signed.map_err(Violation::at("signed once", header))
    }

    /// Checks the newest state of a chain. Returns the slots that it has handed over, each with the
    /// receiver.
    pub fn state(
        &mut self,
        ledger: &Ledger,
        tally: &mut Tally,
    ) -> Result<Vec<SlotRange>, Violation> {
        self.credit.state(ledger).map_err(Violation::at("credit", ledger.header()))?;
        let checked = self.places.accounts(ledger, tally).and_then(|()| self.places.slots(ledger));
        checked.map_err(Violation::at("places", ledger.header()))
    }

    /// The run is over, and everything is decided.
    pub fn finish(&self) -> Result<(), Violation> {
        self.places.finish().map_err(|text| Violation { checker: "places", text })?;
        let mut payments = self.once.payments().filter(|(_, code)| !code.is_hold_or_void());
        let checked =
            payments.try_for_each(|it| self.status.check(it.0, it.1, self.places.routes()));
        checked.map_err(|text| Violation { checker: "status", text })
    }
}
