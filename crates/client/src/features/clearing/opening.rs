//! Opening positions: adds up what institutions paid each other before their chains began to count.
//!
//! A chain counts a payment where its one committed event is. So the events up to the switch are exactly
//! what the count lacks. Payer and payee both read an event, so two members can check each sum.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;
use serde::{Deserialize, Serialize};
use tributary_wire::query::{EventsFrom, PAGE_ENTRIES_MAX};

use super::Clearing;
use crate::{
    Access, Amount, AskError, AssetEntry, AssetId, BlockHeight, ChainId, Hash, InstitutionId,
    Opening, OpeningPosition, Position,
};

/// By asset, payer and payee.
type Sums = BTreeMap<(AssetId, InstitutionId, InstitutionId), Amount>;

/// The uncounted payments between institutions, as far as one reader sees them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Uncounted {
    /// The hash of the genesis.
    pub cluster: Hash,
    /// The institution whose payments these are. `None` for an auditor, who sees all.
    pub reader: Option<InstitutionId>,
    /// Ascending, each with the last block that it has not counted.
    pub chains: Vec<(ChainId, BlockHeight)>,
    /// Ascending by asset, payer and payee.
    pub sums: Vec<UncountedSum>,
}

/// All that one institution has paid another in one asset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct UncountedSum {
    /// The asset.
    pub asset: AssetId,
    /// The institution of the debited accounts.
    pub payer: InstitutionId,
    /// The institution of the credited accounts.
    pub payee: InstitutionId,
    /// In minor units.
    pub amount: Amount,
}

/// Why there are no opening positions.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OpeningError {
    /// A read has failed.
    #[error(transparent)]
    Read(#[from] AskError),
    /// A merchant sees only a part of its institution's payments.
    #[error("opening positions need the certificate of an institution or an auditor")]
    NoRight,
    /// This chain has older rules.
    #[error("chain {0} does not count yet: run `tributary rules upgrade` first")]
    NotCounting(ChainId),
    /// No chain is [incomplete](super::Positions::incomplete).
    #[error(
        "no chain has uncounted payments: the opening positions are entered, or none are needed"
    )]
    NothingUncounted,
    /// Two results cannot be compared.
    #[error("the sums are of another cluster or of other blocks")]
    OtherBlocks,
    /// Two readers disagree about this payer and payee.
    #[error("the sums differ in what institution {1} paid institution {2} in asset {0}")]
    Differs(AssetId, InstitutionId, InstitutionId),
    /// No reader sees what these institutions have paid each other.
    #[error("the sums of an auditor are needed, or those of all institutions but one")]
    Unseen(Vec<InstitutionId>),
    /// The sums cannot be right.
    #[error("a sum {0}")]
    Impossible(&'static str),
}

impl Clearing<'_> {
    /// Reads all uncounted blocks of the incomplete chains, with this client's rights.
    ///
    /// # Errors
    /// [`OpeningError`].
    pub async fn uncounted(self) -> Result<Uncounted, OpeningError> {
        let reader = match self.client.access() {
            Access::Institution(own) => Some(own),
            Access::Auditor => None,
            Access::Merchant(_) => return Err(OpeningError::NoRight),
        };
        let (chains, mut sums) = (self.incomplete_chains().await?, Sums::new());
        let parts = try_join_all(chains.iter().map(|(chain, last)| self.sum_up(*chain, *last)));
        for (key, amount) in parts.await?.into_iter().flatten() {
            add(sums.entry(key).or_default(), amount)?;
        }
        let sum = |((asset, payer, payee), amount)| UncountedSum { asset, payer, payee, amount };
        let sums = sums.into_iter().map(sum).collect();
        Ok(Uncounted { cluster: *self.client.cluster(), reader, chains, sums })
    }

    /// A chain is entered once, for all its assets.
    async fn incomplete_chains(self) -> Result<Vec<(ChainId, BlockHeight)>, OpeningError> {
        let mut chains = BTreeMap::new();
        for asset in self.client.assets().await? {
            let positions = self.positions(asset.id).await?;
            for it in positions.chains.iter().filter(|it| positions.incomplete.contains(&it.chain))
            {
                chains.insert(
                    it.chain,
                    it.value.counts_after.ok_or(OpeningError::NotCounting(it.chain))?,
                );
            }
        }
        if chains.is_empty() {
            return Err(OpeningError::NothingUncounted);
        }
        Ok(chains.into_iter().collect())
    }

    async fn sum_up(self, chain: ChainId, last: BlockHeight) -> Result<Sums, OpeningError> {
        let (mut sums, mut next) = (Sums::new(), Position::NONE);
        while next.height() <= last {
            let from = EventsFrom::Position(next);
            let page = self.client.following(|client| async move {
                client.events_of(chain, None, from, PAGE_ENTRIES_MAX as usize).await
            });
            let page = page.await?;
            if page.next <= next {
                return Err(AskError::OtherAnswer { asked: "later events" }.into());
            }
            for event in page.entries.iter().filter(|it| it.position.height() <= last) {
                let payment = &event.payment;
                if event.receipt.code.is_committed()
                    && !payment.debit.has_sponsor_of(payment.credit)
                {
                    let key =
                        (payment.asset, payment.debit.institution(), payment.credit.institution());
                    add(sums.entry(key).or_default(), payment.amount)?;
                }
            }
            next = page.next;
        }
        Ok(sums)
    }
}

impl Uncounted {
    /// Puts these sums and those of other readers together, into what an auditor would see.
    ///
    /// # Errors
    /// [`OpeningError`] unless they agree, and one of them sees each pair of `institutions`.
    pub fn join(
        &self,
        others: &[Self],
        institutions: &[InstitutionId],
    ) -> Result<Self, OpeningError> {
        let all = || others.iter().chain([self]);
        let mut joined = BTreeMap::new();
        for part in all() {
            self.check_form(part, institutions)?;
            joined.extend(part.sums.iter().map(|sum| (sum.key(), *sum)));
        }
        for part in all() {
            let own: BTreeSet<_> = part.sums.iter().map(|it| (it.key(), it.amount)).collect();
            let mut seen = joined.values().filter(|it| part.sees(it.payer) || part.sees(it.payee));
            if let Some(it) = seen.find(|it| !own.contains(&(it.key(), it.amount))) {
                return Err(OpeningError::Differs(it.asset, it.payer, it.payee));
            }
        }
        let unseen = institutions.iter().copied().filter(|id| !all().any(|it| it.sees(*id)));
        match unseen.collect::<Vec<_>>() {
            unseen if unseen.len() > 1 => Err(OpeningError::Unseen(unseen)),
            _ => Ok(Self { reader: None, sums: joined.into_values().collect(), ..self.clone() }),
        }
    }

    /// The positions of the institutions that the reader [sees](Self::sees).
    ///
    /// # Errors
    /// [`OpeningError::Impossible`] if a sum is too large, or in none of these assets.
    pub fn opening(&self, assets: &[AssetEntry]) -> Result<Opening, OpeningError> {
        let mut totals = BTreeMap::<_, BTreeMap<_, (Amount, Amount)>>::new();
        for sum in &self.sums {
            let members = totals.entry(sum.asset).or_default();
            add(&mut members.entry(sum.payer).or_default().0, sum.amount)?;
            add(&mut members.entry(sum.payee).or_default().1, sum.amount)?;
        }
        let mut opening = Opening { chains: self.chains.clone(), assets: Vec::new() };
        for (id, members) in totals {
            let asset = assets.iter().find(|it| it.id == id);
            let asset = asset.ok_or(OpeningError::Impossible("is in an unknown asset"))?;
            let line =
                |(institution, (paid, received))| OpeningPosition { institution, paid, received };
            let lines = members.into_iter().filter(|it| self.sees(it.0)).map(line);
            opening.assets.push((asset.clone(), lines.collect()));
        }
        Ok(opening)
    }

    /// Whether these sums have all payments of the institution.
    #[must_use]
    pub fn sees(&self, institution: InstitutionId) -> bool {
        self.reader.is_none_or(|own| own == institution)
    }

    fn check_form(&self, part: &Self, institutions: &[InstitutionId]) -> Result<(), OpeningError> {
        if (part.cluster, &part.chains) != (self.cluster, &self.chains) {
            return Err(OpeningError::OtherBlocks);
        }
        if !part.sums.is_sorted_by(|a, b| a.key() < b.key()) {
            return Err(OpeningError::Impossible("is repeated or out of order"));
        }
        for &UncountedSum { payer, payee, .. } in &part.sums {
            if payer == payee || ![payer, payee].iter().all(|it| institutions.contains(it)) {
                return Err(OpeningError::Impossible("is not between two registered institutions"));
            }
            if !part.sees(payer) && !part.sees(payee) {
                return Err(OpeningError::Impossible("does not concern its reader"));
            }
        }
        Ok(())
    }
}

impl UncountedSum {
    const fn key(&self) -> (AssetId, InstitutionId, InstitutionId) {
        (self.asset, self.payer, self.payee)
    }
}

fn add(sum: &mut Amount, amount: Amount) -> Result<(), OpeningError> {
    *sum = sum.checked_add(amount).ok_or(OpeningError::Impossible("is too large"))?;
    Ok(())
}
