//! Pays a booking of a bank once, whichever statement has it and in whichever form.
//!
//! No reference can do that: a bank may give one to several entries, and its forms have different
//! ones. So each payment carries the [`identity`] of its booking, and the rows of a statement are
//! compared with the merchant's payments.

mod compare;
pub(crate) mod history;
pub(crate) mod identity;
mod likeness;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use anyhow::Result;
use tributary_client::{Hash, OutcomeCode, PaymentId, Reference, reference_of, wall_clock};

use self::compare::Known;
use self::history::Made;
use self::identity::{Form, Identity, Mark, Named, date_of};
use self::likeness::{Booked, DAYS_APART_MAX, Likeness};
use crate::former::Trace;
use crate::import::{Import, State};
use crate::items::ROW;
use crate::rows::{Former, Origin, Row};

/// In the journal, before the identity of a booking that was paid without one.
pub const IDENTIFIED: &str = "booking/";
/// No payment is made so long before the day of its booking.
pub const EARLY_MS_MAX: u64 = (DAYS_APART_MAX as u64 + 2) * 86_400_000;
const WAY_OUT: &str = "if it is another booking, give it a new id in the file of --skip-bad, and \
                       import that";

const NOTE_ON_IDENTIFIED: &str = "An earlier version paid some of these rows, and kept less of what \
    identifies them. If entries of two statements share day, bank reference, party and amount, it \
    paid only one: import both statements again, and the second has a bad row.";

/// What a row is compared with.
#[derive(Clone, Copy)]
enum Source {
    Payment(PaymentId),
    /// An unpaid row of an earlier statement in the file.
    Row(usize),
}

/// The payments of the file's merchants that may be for its rows.
#[derive(Default)]
pub struct Payments {
    made: Vec<Made>,
    /// Indexes of `made`.
    by_reference: HashMap<Reference, Vec<usize>>,
    /// The rows that may be an earlier booking.
    doubts: Vec<(usize, Source)>,
}

impl Import {
    /// Marks the rows whose booking is paid, or is in the file twice.
    pub(crate) async fn find_paid_bookings(&mut self) -> Result<Payments> {
        let days = self.unpaid().filter_map(|(_, row)| Some(self.rows.identity(row)?.time()));
        let Some(first) = days.min() else { return Ok(Payments::default()) };
        let parties = self.rows.parties.iter().zip(&self.accounts);
        let merchants = parties.filter(|(party, account)| party.is_merchant && account.exists());
        let merchants: Vec<_> = merchants.map(|(_, account)| account.id).collect();
        let start = first.min(wall_clock()).minus_ms(EARLY_MS_MAX);
        let made = history::since(&self.client, &merchants, start).await?;

        let (mut payments, mut known) = (Payments::default(), Known::new());
        for (at, made) in made.iter().enumerate() {
            payments.by_reference.entry(made.reference).or_default().push(at);
            if let Some(identity) = self.identity_of(made) {
                let Made { kind, customer, merchant, amount, .. } = *made;
                let booked = Booked { identity, kind, customer, merchant, amount };
                known.add(booked, Source::Payment(made.id));
            }
        }
        payments.made = made;
        let mut statements = BTreeMap::<_, Vec<_>>::new();
        for (index, row) in self.rows.rows.iter().enumerate() {
            statements.entry(self.rows.statement(row)).or_default().push(index);
        }
        for mut indexes in statements.into_values() {
            indexes.sort_by_key(|index| self.states[*index] != State::PaidBefore);
            self.compare_statement(&indexes, &mut known, &mut payments.doubts);
        }
        Ok(payments)
    }

    fn compare_statement(
        &mut self,
        indexes: &[usize],
        known: &mut Known<Source>,
        doubts: &mut Vec<(usize, Source)>,
    ) {
        let rows: Vec<_> =
            indexes.iter().filter_map(|at| self.booked(&self.rows.rows[*at])).collect();
        for ((&index, booked), found) in indexes.iter().zip(&rows).zip(known.find(&rows)) {
            match found {
                _ if self.states[index] != State::Unpaid => {}
                Some((Likeness::Same, Source::Payment(_))) => {
                    self.states[index] = State::PaidBefore
                }
                Some((Likeness::Same, Source::Row(_))) => {
                    self.states[index] = State::Repeated;
                    self.rows.ignore(index, "an earlier statement of the file has this booking");
                }
                Some((_, source)) => doubts.push((index, source)),
                None => known.add(*booked, Source::Row(index)),
            }
        }
    }

    fn booked(&self, row: &Row) -> Option<Booked> {
        let [customer, merchant] =
            [row.customer, row.merchant].map(|at| self.accounts[at as usize].id);
        let identity = self.rows.identity(row)?;
        Some(Booked { identity, kind: row.kind, customer, merchant, amount: row.amount })
    }

    fn identity_of(&self, made: &Made) -> Option<Identity> {
        let known = self.earlier.identified.get(&made.id).copied();
        known.or_else(|| Identity::from_reference(made.reference))
    }

    /// Adds what the blocks know of former readings, under any customer. A payment that carries an
    /// identity is no former one, whatever key it has.
    pub(crate) fn trace_in_blocks(&mut self, payments: &Payments, traces: &mut [Trace]) {
        let with_identity =
            payments.made.iter().filter(|it| Identity::from_reference(it.reference).is_some());
        let with_identity: HashSet<_> = with_identity
            .map(|made| made.id)
            .chain(self.earlier.open_ids.values().copied())
            .collect();
        self.earlier.taken.retain(|(_, id)| !with_identity.contains(id));
        for (former, trace) in self.rows.formers.all().iter().zip(traces) {
            if matches!(trace, Trace::Other(id) if with_identity.contains(id)) {
                *trace = Trace::Nothing;
            }
            for made in payments.under(self.rows.formers.reference(former)) {
                let found = match self.is_made_for(&former.row, made) {
                    true => Trace::Paid(made.id),
                    false => Trace::Other(made.id),
                };
                trace.add(found);
            }
        }
    }

    fn is_made_for(&self, row: &Row, made: &Made) -> bool {
        let [customer, merchant] =
            [row.customer, row.merchant].map(|at| self.accounts[at as usize].id);
        (made.kind, made.customer, made.merchant, made.amount)
            == (row.kind, customer, merchant, row.amount)
    }

    /// Notes in the journal which booking a payment without an identity is taken for. Returns false
    /// if it was taken for another one before.
    pub(crate) fn identify(&mut self, row: &Row, id: PaymentId) -> Result<bool> {
        let Some(identity) = self.rows.identity(row) else { return Ok(true) };
        if let Some(known) = self.earlier.identified.get(&id) {
            return Ok(*known == identity);
        }
        self.earlier.identified.insert(id, identity);
        if !self.rows.notes.iter().any(|note| note == NOTE_ON_IDENTIFIED) {
            self.rows.notes.push(NOTE_ON_IDENTIFIED.to_owned());
        }
        let journal = self.journal.get_mut();
        journal.assign(&format!("{IDENTIFIED}{}", identity.to_reference()), id, Hash::ZERO)?;
        journal.finish(id, OutcomeCode::Committed)?;
        Ok(true)
    }

    /// Makes bad the unpaid rows that may be an earlier booking.
    pub(crate) fn refuse_doubtful_bookings(
        &mut self,
        payments: &Payments,
        traces: &[Trace],
    ) -> Result<()> {
        let mut explained: HashSet<_> = traces.iter().filter_map(Trace::paid).collect();
        // A row that was paid from a file of bad rows has no identity either.
        let mut corrected = Vec::new();
        for (index, row) in self.unpaid().filter(|_| !payments.made.is_empty()) {
            let mut own = payments.under(self.rows.reference(row));
            corrected.extend(own.find(|it| self.is_made_for(row, it)).map(|it| (index, it.id)));
        }
        for (index, id) in corrected {
            if explained.insert(id) {
                self.states[index] = State::PaidBefore;
            }
        }
        let mut doubts = payments.doubts.clone();
        doubts.extend(self.parts_of_doubtful_entries(traces));
        doubts.extend(self.like_payments_without_identity(payments, &explained)?);
        for (index, source) in doubts {
            let other = match source {
                _ if self.states[index] != State::Unpaid => continue,
                Source::Payment(id) => format!("that payment {id} was made for"),
                Source::Row(at) => format!("of line {}", self.rows.rows[at].line),
            };
            let reason =
                format!("it cannot be told whether this is the booking {other}; {WAY_OUT}");
            self.mark_bad(index, self.rows.columns.reference.clone(), reason)?;
        }
        Ok(())
    }

    /// A payment under the reference of an entry's first transaction may be for the whole entry.
    fn parts_of_doubtful_entries(&self, traces: &[Trace]) -> Vec<(usize, Source)> {
        let mut entries = HashMap::new();
        for (former, trace) in self.rows.formers.all().iter().zip(traces) {
            if let (Trace::Other(id), Origin::Released) = (trace, former.origin) {
                entries.extend(self.rows.entry(&former.row).map(|entry| (entry, *id)));
            }
        }
        let doubt =
            |(index, row)| Some((index, Source::Payment(*entries.get(&self.rows.entry(row)?)?)));
        self.unpaid().filter_map(doubt).collect()
    }

    /// Rows that may be a payment without an identity, which was made under another reference.
    fn like_payments_without_identity(
        &mut self,
        payments: &Payments,
        explained: &HashSet<PaymentId>,
    ) -> Result<Vec<(usize, Source)>> {
        let mut by_amount = HashMap::<_, Vec<_>>::new();
        for made in payments.made.iter().filter(|it| !explained.contains(&it.id)) {
            if self.identity_of(made).is_none() {
                by_amount
                    .entry((made.kind, made.merchant, made.amount.get()))
                    .or_default()
                    .push(made);
            }
        }
        if by_amount.is_empty() {
            return Ok(Vec::new());
        }
        let ids: BTreeSet<_> = by_amount.values().flatten().map(|made| made.id).collect();
        let mut references = HashMap::new();
        self.journal.get_mut().read_again(&mut |reference, entry| {
            if let Some(own) = reference.strip_prefix(ROW).filter(|_| ids.contains(&entry.id)) {
                references.insert(entry.id, own.to_owned());
            }
        })?;
        // The payment may be after charges, or for the whole entry.
        let (mut former_amounts, mut totals) = (HashMap::new(), HashMap::<_, u128>::new());
        for Former { row, .. } in self.rows.formers.all() {
            former_amounts.insert(row.record, row.amount.get());
            *totals.entry(self.rows.entry(row)).or_default() += row.amount.get();
        }
        let doubt = |(index, row): (usize, &Row)| {
            let booked = self.booked(row)?;
            let others = [former_amounts.get(&row.record), totals.get(&self.rows.entry(row))];
            let amounts = others.into_iter().flatten().copied().chain([row.amount.get()]);
            let alike = amounts.filter_map(|it| by_amount.get(&(row.kind, booked.merchant, it)));
            let made =
                alike.flatten().find(|it| may_be_for(it, references.get(&it.id), &booked))?;
            Some((index, Source::Payment(made.id)))
        };
        Ok(self.unpaid().filter_map(doubt).collect())
    }
}

/// Whether a payment without an identity may be for a booking of its amount. It was made from a
/// camt.053, and its `reference` in the journal has the day.
fn may_be_for(made: &Made, reference: Option<&String>, booked: &Booked) -> bool {
    let identity = &booked.identity;
    let is_statement = identity.traits.form == Form::Statement;
    let has_day = |day: u16| {
        let date = || date_of(day).to_string();
        reference.is_some_and(|it| it.contains(&date()))
    };
    // Another form may name the party in another way.
    let is_of_party = made.customer == booked.customer
        || identity.traits.named == Named::Not
        || !is_statement && (!identity.has(Mark::Entry) || has_day(identity.day));
    let is_of_day = || match reference {
        // With the bank's reference, it would have been found as the row's former reading.
        None => !(is_statement && identity.has(Mark::Entry)),
        Some(_) if is_statement => has_day(identity.day),
        Some(_) => booked.near().any(has_day),
    };
    is_of_party && made.time >= identity.time().minus_ms(EARLY_MS_MAX) && is_of_day()
}

impl Payments {
    /// Those without an identity that were made under a row's reference.
    fn under(&self, reference: &str) -> impl Iterator<Item = &Made> + use<'_> {
        let found = self.by_reference.get(&reference_of(reference));
        found.into_iter().flatten().map(|at| &self.made[*at])
    }
}

/// The identity in a reference of the journal.
pub fn identified(reference: &str) -> Option<Identity> {
    let mut bytes = [0; 16];
    hex::decode_to_slice(reference.strip_prefix(IDENTIFIED)?, &mut bytes).ok()?;
    Identity::from_reference(Reference(bytes))
}
