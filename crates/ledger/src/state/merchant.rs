//! Merchants: their accounts on the HF chain.

use std::ops::Deref;
use std::slice::from_ref;

use prefetch_index::prefetch_index;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use tributary_chain::Counters;
use tributary_chain::operation::{AccountStatus, FloatPolicy};
use tributary_types::codec::{Decode, DecodeError, Encode, Reader, encode_list};
use tributary_types::{
    AccountId, AccountName, Amount, AssetId, BlockHeight, ChainId, Domain, Position, TimeMs,
    canonical,
};

use crate::balance::Balance;
use crate::collections::row::Row;
use crate::view::MerchantView;

/// A merchant's main account. A row of the merchants table.
// `prefetch` counts cache lines from the first field.
#[repr(C)]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Merchant {
    /// The id of the merchant and of its proxies.
    pub id: AccountId,
    /// The name that the id is derived from.
    pub name: AccountName,
    pub asset: AssetId,
    pub status: AccountStatus,
    /// How much each proxy keeps at a settlement.
    pub float: FloatPolicy,
    /// Sum of all debits of the HF account.
    pub debits: Amount,
    /// Sum of all credits of the HF account.
    pub credits: Amount,
    /// Paid by users, over all chains.
    pub received: Amount,
    /// Refunded or paid out to users, over all chains.
    pub refunded: Amount,
    /// Number of payments, refunds and payouts over all chains.
    pub payments: u64,
    /// The position of the newest entry in its history on the HF chain.
    pub last: Position,
    /// Totals per chain.
    pub chains: MerchantChains,
}
canonical!(Merchant {
    id: AccountId,
    name: AccountName,
    asset: AssetId,
    status: AccountStatus,
    float: FloatPolicy,
    debits: Amount,
    credits: Amount,
    received: Amount,
    refunded: Amount,
    payments: u64,
    last: Position,
    chains: MerchantChains,
});

/// Totals of a merchant's proxies as the HF chain knows them, ascending by chain. The first few are
/// stored in the row itself, so they are prefetched with it.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(from = "Vec<MerchantChain>", into = "Vec<MerchantChain>")]
pub struct MerchantChains(SmallVec<[MerchantChain; CHAINS_IN_ROW]>);

/// Number of chains that are stored in a merchant's row.
const CHAINS_IN_ROW: usize = 4;

/// Totals of one proxy as the HF chain knows them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MerchantChain {
    pub chain: ChainId,
    /// The proxy's counters at its last settlement.
    pub counters: Counters,
    /// Money sent to the proxy.
    pub funds_sent: Amount,
    /// The number of that settlement; 0 before the first.
    pub epoch: u64,
    /// The block of that settlement on the user chain.
    pub as_of_height: BlockHeight,
    /// The time of that block.
    pub as_of_time: TimeMs,
}
canonical!(MerchantChain {
    chain: ChainId,
    counters: Counters,
    funds_sent: Amount,
    epoch: u64,
    as_of_height: BlockHeight,
    as_of_time: TimeMs,
});

/// Number of account ids in a cache line.
const IDS_PER_LINE: usize = 64 / size_of::<AccountId>();

impl Row for Merchant {
    const DOMAIN: Domain = Domain::Merchant;
    const ROWS_PER_PAGE: u32 = 64;

    fn id(&self) -> AccountId {
        self.id
    }

    fn prefetch(&self) {
        for id in (0..size_of::<Self>() / size_of::<AccountId>()).step_by(IDS_PER_LINE) {
            prefetch_index(from_ref(&self.id), id);
        }
    }
}

impl Merchant {
    #[must_use]
    pub fn open(id: AccountId, name: AccountName, asset: AssetId, float: FloatPolicy) -> Self {
        Self {
            id,
            name,
            asset,
            status: AccountStatus::Open,
            float,
            debits: Amount::ZERO,
            credits: Amount::ZERO,
            received: Amount::ZERO,
            refunded: Amount::ZERO,
            payments: 0,
            last: Position::NONE,
            chains: MerchantChains::default(),
        }
    }

    /// The balance of the HF account.
    #[must_use]
    pub fn available(&self) -> Amount {
        self.credits.checked_sub(self.debits).unwrap_or(Amount::ZERO)
    }

    /// Totals of the proxy on `chain`. `None` if it never settled and was never sent money.
    #[must_use]
    pub fn chain(&self, chain: ChainId) -> Option<&MerchantChain> {
        let found = self.chains.binary_search_by_key(&chain, |known| known.chain);
        found.ok().map(|index| &self.chains[index])
    }

    /// As [`Merchant::chain`], for changes. Adds an entry if there is none.
    pub(crate) fn chain_mut(&mut self, chain: ChainId) -> &mut MerchantChain {
        let chains = &mut self.chains.0;
        let index = chains.binary_search_by_key(&chain, |known| known.chain);
        let index = index.unwrap_or_else(|index| {
            chains.insert(index, MerchantChain::new(chain));
            index
        });
        &mut chains[index]
    }

    /// All of the merchant's money as the HF chain knows it.
    #[must_use]
    pub fn balance(&self) -> Balance {
        let proxies: Balance = self.chains.iter().map(MerchantChain::balance).sum();
        Balance::of(self.credits, self.debits).plus(proxies)
    }

    #[must_use]
    pub fn view(&self) -> MerchantView {
        MerchantView {
            account: self.id,
            name: self.name,
            asset: self.asset,
            status: self.status,
            float: self.float,
            debits: self.debits,
            credits: self.credits,
            available: self.available(),
            balance: self.balance(),
            received: self.received,
            refunded: self.refunded,
            payments: self.payments,
            chains: self.chains.to_vec(),
            last: self.last,
        }
    }
}

impl MerchantChain {
    const fn new(chain: ChainId) -> Self {
        Self {
            chain,
            counters: Counters {
                received: Amount::ZERO,
                refunded: Amount::ZERO,
                funded: Amount::ZERO,
                swept: Amount::ZERO,
                payments: 0,
            },
            funds_sent: Amount::ZERO,
            epoch: 0,
            as_of_height: BlockHeight::new(0),
            as_of_time: TimeMs::new(0),
        }
    }

    /// The proxy's balance at its last settlement, plus the money sent since.
    fn balance(&self) -> Balance {
        let counters = &self.counters;
        let kept = Balance::of(counters.received, counters.refunded);
        kept.plus(Balance::of(self.funds_sent, counters.swept))
    }
}

impl Deref for MerchantChains {
    type Target = [MerchantChain];
    fn deref(&self) -> &[MerchantChain] {
        &self.0
    }
}

impl From<Vec<MerchantChain>> for MerchantChains {
    fn from(chains: Vec<MerchantChain>) -> Self {
        Self(chains.into())
    }
}

impl From<MerchantChains> for Vec<MerchantChain> {
    fn from(chains: MerchantChains) -> Self {
        chains.0.into_vec()
    }
}

impl Encode for MerchantChains {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        encode_list(self, out);
    }
}

impl Decode for MerchantChains {
    const BYTES_MIN: usize = <Vec<MerchantChain>>::BYTES_MIN;
    fn decode(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        <Vec<MerchantChain>>::decode(reader).map(Self::from)
    }
}

#[cfg(test)]
mod tests {
    use tributary_types::InstitutionId;
    use tributary_types::codec::decode_exact;
    use tributary_types::{AccountClass, Slot};

    use super::*;

    #[test]
    fn chains_ascend_and_any_number_of_them_is_encoded_as_a_list() {
        let name: AccountName = "shop".parse().unwrap();
        let slot = Slot::new(3).unwrap();
        let id = AccountId::named(AccountClass::Hf, InstitutionId::new(1), &name, slot);
        let mut merchant = Merchant::open(id, name, AssetId::new(1), FloatPolicy::default());
        for number in [5, 2, 9, 7, 1, 8] {
            let chain = ChainId::new(number);
            assert!(merchant.chain(chain).is_none());
            merchant.chain_mut(chain).epoch = number.into();
            merchant.chain_mut(chain).as_of_height = BlockHeight::new(number.into());
            assert_eq!(merchant.chain(chain).unwrap().epoch, u64::from(number));
            let numbers: Vec<u16> = merchant.chains.iter().map(|known| known.chain.get()).collect();
            assert!(numbers.is_sorted() && numbers.contains(&number));
            let list: Vec<MerchantChain> = merchant.chains.clone().into();
            assert_eq!(merchant.chains.to_bytes(), list.to_bytes());
            assert_eq!(decode_exact::<Merchant>(&merchant.to_bytes()).unwrap(), merchant);
            let json = serde_json::to_string(&merchant).unwrap();
            assert_eq!(serde_json::from_str::<Merchant>(&json).unwrap(), merchant);
        }
        assert!(merchant.chains.len() > CHAINS_IN_ROW);
    }
}
