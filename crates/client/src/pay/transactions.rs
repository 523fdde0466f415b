//! Reads transactions: their legs, the role of each, and how much of each is reversed.

use std::collections::BTreeMap;

use futures_util::future::try_join_all;
use tributary_ledger::reversal_account;
use tributary_wire::query::{AnswerValue, Query, TRANSACTIONS_PER_READ_MAX};

use crate::read::chain_outcome::withheld;
use crate::{
    AccountId, AccountName, Amount, AskError, BookedLeg, BookedTransaction, ChainId, Client,
    Funding, HistoryEntry, LegRole, Link, LookupError, Payment, PaymentFound, PaymentId, Position,
    Request,
};

/// Most sums or proofs that one call reads at the same time.
pub(super) const READS_AT_ONCE: usize = 16;
const NO_LEGS: AskError = AskError::OtherAnswer { asked: "the legs of a transaction" };

/// # Transactions
impl Client {
    /// Any committed payment, with all that was booked with it. Outside a transaction, each leg has the
    /// label `payment`. If its `payer` is a customer, only that one's chains are asked.
    ///
    /// # Errors
    /// [`LookupError`].
    pub async fn find_transaction(
        &self,
        id: PaymentId,
        payer: Option<AccountId>,
    ) -> Result<(ChainId, BookedTransaction), LookupError> {
        let (chain, payment, found) = self.find_committed(id, payer).await?;
        let link = found.receipt.link();
        if matches!(link, Some(Link::PartOf(_) | Link::ReversalIn(_)))
            || matches!(link, Some(Link::Loan(of)) if of != id)
        {
            let booked = self.transactions_at(chain, &[found.position]).await?.pop();
            return Ok((chain, booked.ok_or(NO_LEGS)?));
        }
        let first = if let Some(Link::LegOf(first)) = link { first } else { id };
        let (payments, hold, is_complete) = match link {
            Some(Link::ExchangeOf(_)) => return Err(LookupError::IsExchange(id)),
            Some(Link::LegOf(_) | Link::CaptureOf(_)) => {
                let split = self.split_on(chain, first).await?;
                (split.legs, split.capture_of, split.is_complete)
            }
            _ => (vec![payment], None, true),
        };
        let label: AccountName = "payment".parse().expect("a valid name");
        let reverses =
            if let Some(Link::RefundOf(original)) = link { Some(original) } else { None };
        let role = LegRole::Requested {
            label,
            funding: hold.map_or(Funding::Balance, Funding::Hold),
            reverses,
        };
        let legs = payments.into_iter().map(|payment| {
            let position = if payment.id == id { found.position } else { Position::NONE };
            BookedLeg { position, payment, role }
        });
        let account = Some(if payment.debit.is_user() { payment.debit } else { payment.credit });
        let (time, legs) = (found.time, legs.collect());
        Ok((chain, BookedTransaction { id: first, account, time, is_complete, legs }))
    }

    async fn find_committed(
        &self,
        id: PaymentId,
        payer: Option<AccountId>,
    ) -> Result<(ChainId, Payment, PaymentFound), LookupError> {
        self.following(|client| async move {
            let customer = payer.filter(|it| it.is_user());
            let chains = customer.map_or_else(|| client.chain_ids(), |it| client.chains_of(it));
            let reads = chains.into_iter().map(|it| client.read_outcome(it, Query::Outcome(id)));
            let mut first: Option<(ChainId, Payment, PaymentFound)> = None;
            let mut otherwise = LookupError::NoTransaction(id);
            for outcome in try_join_all(reads).await? {
                if outcome.is_withheld {
                    otherwise = withheld(id).into();
                }
                let Some(found) = outcome.answer.found else { continue };
                let Some(payment) = found.payment else { continue };
                let code = found.receipt.code;
                match first.as_ref().map(|it| it.1) {
                    _ if payer.is_some_and(|it| it != payment.debit) => {}
                    _ if !code.is_committed() => otherwise = LookupError::NotPaid(id, code),
                    None => first = Some((outcome.answer.chain, payment, found)),
                    // A transfer has an outcome on both chains.
                    Some(one) if one == payment => {}
                    Some(one) => return Err(LookupError::Ambiguous(id, one.debit, payment.debit)),
                }
            }
            first.ok_or(otherwise)
        })
        .await
    }

    /// What a committed transaction has booked, with its loans and fees. `id` is that of its [`Done`](crate::Done).
    ///
    /// # Errors
    /// [`AskError`] if a chain of its account does not answer, or none has it.
    pub async fn booked_transaction(
        &self,
        request: &Request,
        id: PaymentId,
    ) -> Result<BookedTransaction, AskError> {
        let record = Payment { id, ..*request.payment() };
        self.transaction_of(request.routing_account(), id, Some(record)).await?.ok_or(NO_LEGS)
    }

    /// The transaction of `account` with this id, and with this record if one is given.
    pub(super) async fn transaction_of(
        &self,
        account: AccountId,
        id: PaymentId,
        record: Option<Payment>,
    ) -> Result<Option<BookedTransaction>, AskError> {
        self.following(|client| async move {
            for chain in client.chains_of(account) {
                if let Some(found) = client.outcome_on(chain, id).await?
                    && matches!(found.receipt.link(), Some(Link::PartOf(of) | Link::ReversalIn(of)) if of == id)
                    && record.is_none_or(|it| found.payment == Some(it))
                    && let Some(booked) = client.transactions_at(chain, &[found.position]).await?.pop()
                    && booked.account.is_none_or(|it| it == account)
                {
                    return Ok(Some(booked));
                }
            }
            Ok(None)
        })
        .await
    }

    async fn transactions_at(
        &self,
        chain: ChainId,
        positions: &[Position],
    ) -> Result<Vec<BookedTransaction>, AskError> {
        let query = Query::Transactions(positions.to_vec());
        let answer = self.read_as(chain, query, "transactions", |value| match value {
            AnswerValue::Transactions(booked) => Some(booked),
            _ => None,
        });
        Ok(answer.await?.value)
    }

    /// Whether the transaction `id` has exactly the legs of the request, as far as the certificate may read them.
    pub(super) async fn has_booked(
        &self,
        request: &Request,
        id: PaymentId,
    ) -> Result<bool, AskError> {
        let request = request.clone().with_id(id);
        let found = self.transaction_of(request.routing_account(), id, Some(*request.payment()));
        let Some(booked) = found.await? else { return Ok(false) };
        let requested =
            booked.legs.iter().filter(|it| matches!(it.role, LegRole::Requested { .. }));
        let mut shown = requested.peekable();
        for (number, (payment, leg)) in request.transaction_legs().into_iter().enumerate() {
            let original =
                request.terms().purpose.reversal().and_then(|it| it.originals.get(number));
            let reverses = original.and_then(|it| it.record.parse().ok()).map(|it| it.id);
            let role = LegRole::Requested { label: leg.label, funding: leg.funding, reverses };
            if shown.next_if(|it| (it.payment, it.role) == (payment, role)).is_none()
                && (booked.is_complete
                    || self.access().covers(leg.payer)
                    || self.access().covers(leg.payee))
            {
                return Ok(false);
            }
        }
        Ok(shown.next().is_none())
    }

    /// The role of each entry that is a requested leg of a transaction or reversal. Other entries cause no read.
    /// They have `None`, as all have if the router or node is too old to tell.
    ///
    /// # Errors
    /// [`AskError`] if a chain does not answer.
    pub async fn leg_roles(
        &self,
        entries: &[(ChainId, Position, Option<Link>)],
    ) -> Result<Vec<Option<LegRole>>, AskError> {
        let (mut by_chain, mut roles) = (BTreeMap::<_, BTreeMap<_, _>>::new(), BTreeMap::new());
        for &(chain, position, link) in entries {
            if let Some(Link::PartOf(id) | Link::ReversalIn(id)) = link {
                by_chain.entry(chain).or_default().insert((position.height(), id), position);
            }
        }
        for (chain, one_of_each) in by_chain {
            let positions: Vec<Position> = one_of_each.into_values().collect();
            for page in positions.chunks(TRANSACTIONS_PER_READ_MAX) {
                let booked = match self.transactions_at(chain, page).await {
                    Err(AskError::Refused(_)) => continue,
                    answer => answer?,
                };
                let legs = booked.iter().flat_map(|it| &it.legs);
                let requested = legs.filter(|it| matches!(it.role, LegRole::Requested { .. }));
                roles.extend(requested.map(|it| ((chain, it.position), it.role)));
            }
        }
        Ok(entries.iter().map(|it| roles.get(&(it.0, it.1)).copied()).collect())
    }

    /// The sum of the legs among `entries` that draw on the hold `of`, or reverse the payment `of`.
    pub(super) async fn taken_by_legs(
        &self,
        chain: ChainId,
        entries: &[HistoryEntry],
        of: &Payment,
    ) -> Result<u128, AskError> {
        let (mut amounts, mut places) = (Vec::new(), Vec::new());
        for HistoryEntry { payment, position, receipt, .. } in entries {
            if payment.debit == of.debit || payment.credit == of.debit {
                amounts.push(payment.amount.get());
                places.push((chain, *position, receipt.link()));
            }
        }
        let roles = self.leg_roles(&places).await?;
        let taking = roles.into_iter().zip(amounts).filter(|it| {
            matches!(it.0, Some(LegRole::Requested { funding, reverses, .. })
                if funding == Funding::Hold(of.id) || reverses == Some(of.id))
        });
        Ok(taking.map(|it| it.1).fold(0, u128::saturating_add))
    }

    /// How much of each of `of.legs` is refunded or reversed. `None` for loans, fees and reversing legs, after
    /// the refund period, and where the certificate may not read it.
    ///
    /// # Errors
    /// [`AskError`] if the chain does not answer.
    pub async fn reversed_sums(
        &self,
        of: &BookedTransaction,
    ) -> Result<Vec<Option<Amount>>, AskError> {
        let mut sums = Vec::with_capacity(of.legs.len());
        for legs in of.legs.chunks(READS_AT_ONCE) {
            let reads = try_join_all(legs.iter().map(|leg| self.reversed_sum(of, leg)));
            sums.extend(reads.await?);
        }
        Ok(sums)
    }

    async fn reversed_sum(
        &self,
        of: &BookedTransaction,
        leg: &BookedLeg,
    ) -> Result<Option<Amount>, AskError> {
        let (Some(account), LegRole::Requested { reverses: None, .. }) = (of.account, leg.role)
        else {
            return Ok(None);
        };
        // The submitted leg can be hidden, but only its customer matters here.
        let anchor =
            anchor_of(of).unwrap_or(Payment { debit: account, credit: account, ..leg.payment });
        match self.sum_if_kept(reversal_account(&leg.payment, &anchor), &leg.payment, of.time).await
        {
            Err(AskError::Denied(_)) => Ok(None),
            sum => sum,
        }
    }
}

/// The submitted leg, unless it is hidden.
pub(super) fn anchor_of(of: &BookedTransaction) -> Option<Payment> {
    of.legs.iter().map(|leg| leg.payment).find(|it| it.id == of.id)
}
