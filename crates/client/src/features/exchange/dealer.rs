//! A dealer: it makes prices from reference rates, and signs quotes at those prices.
//!
//! It keeps no record of its quotes. The ledger sees to it that each is used once, and only while the float lasts.

use std::collections::BTreeMap;
use std::time::Duration;

use thiserror::Error;
use tributary_chain::quote::{Quote, QuoteSide, SignedQuote};
use tributary_types::millis;

use super::book::DealerId;
use super::protocol::{DealerQuestion, Price, PriceList, QuoteRequest};
use super::rate::Rate;
use crate::features::messages::Reply;
use crate::{
    AccountId, AccountName, Amount, AskError, AssetCode, AssetEntry, Client, Hash, PublicKey,
    Signer, wall_clock,
};

/// No question is longer.
const QUESTION_BYTES_MAX: usize = 1_024;

/// For each currency, its whole units for one unit of a common currency, as the ECB publishes them.
pub type ReferenceRates = BTreeMap<AssetCode, Rate>;

/// Answers the messages under [`DealerId::topic`].
#[derive(Debug, Clone)]
pub struct Dealer {
    /// As the ledger has registered it.
    pub id: DealerId,
    /// One for each currency.
    pub accounts: BTreeMap<AssetCode, DealerAccount>,
    /// How long a quote lasts. The payer can choose meanwhile, so a longer time needs a wider spread.
    pub quote_time: Duration,
    cluster: Hash,
    signer: Signer,
}

/// A dealer's merchant for one currency.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DealerAccount {
    /// The merchant's id.
    pub account: AccountId,
    /// The merchant's name.
    pub name: AccountName,
    /// Its currency.
    pub asset: AssetEntry,
    /// The most that it gives in one exchange: its float on each chain, or all its money if that is less.
    pub most: Amount,
}

/// The ledger has no dealer with this key.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum DealerError {
    /// It needs two currencies at least.
    #[error("the key {0} is not registered for merchants of this institution in two currencies")]
    NotRegistered(PublicKey),
    /// It could not tell which of them to use.
    #[error("the key is registered for two merchants in {0}: revoke it for one")]
    SameCurrency(AssetCode),
    /// The HF chain did not answer.
    #[error(transparent)]
    Ask(#[from] AskError),
}

impl Dealer {
    /// Reads the merchants of the client's institution for which this key is registered. Read them again to follow
    /// changes of their floats.
    ///
    /// # Errors
    /// [`DealerError`].
    pub async fn read(
        client: &Client,
        signer: Signer,
        quote_time: Duration,
    ) -> Result<Self, DealerError> {
        let id = DealerId { institution: client.institution(), key: signer.public() };
        let mut accounts = BTreeMap::new();
        for (account, key) in client.compliance().in_force().await?.dealers {
            if (account.institution(), key) == (id.institution, id.key)
                && let Some(merchant) = client.settled_merchant(account).await?.map(|it| it.value)
                && let Some(asset) = client.find_asset_by_id(merchant.asset).await?.cloned()
            {
                let (code, name) = (asset.code, merchant.name);
                let money = merchant
                    .balance
                    .to_signed()
                    .and_then(|it| u128::try_from(it).ok())
                    .map_or(merchant.float.target, Amount::new);
                let most = merchant.float.target.min(money);
                if accounts.insert(code, DealerAccount { account, name, asset, most }).is_some() {
                    return Err(DealerError::SameCurrency(code));
                }
            }
        }
        if accounts.len() < 2 {
            return Err(DealerError::NotRegistered(id.key));
        }
        Ok(Self::new(id, accounts, quote_time, *client.cluster(), signer))
    }

    /// A dealer whose accounts the caller knows.
    #[must_use]
    pub const fn new(
        id: DealerId,
        accounts: BTreeMap<AssetCode, DealerAccount>,
        quote_time: Duration,
        cluster: Hash,
        signer: Signer,
    ) -> Self {
        Self { id, accounts, quote_time, cluster, signer }
    }

    /// Both directions of each pair of its currencies that have a reference rate. `share` is what the customer gets
    /// of the value: 0.996 for a spread of 0.4 %.
    #[must_use]
    pub fn prices(&self, rates: &ReferenceRates, share: Rate) -> PriceList {
        let in_minor_units = |it: &DealerAccount| {
            rates
                .get(&it.asset.code)?
                .times(Rate::new(10_u128.checked_pow(it.asset.scale.into())?, 1)?)
        };
        let price = |from: &DealerAccount, to: &DealerAccount| {
            let rate = in_minor_units(to)?.times(in_minor_units(from)?.inverse())?.times(share)?;
            let price = Price { from: from.asset.code, to: to.asset.code, rate, most: to.most };
            (price.from != price.to && !price.most.is_zero()).then_some(price)
        };
        let all = self.accounts.values();
        PriceList {
            prices: all
                .clone()
                .flat_map(|from| all.clone().filter_map(move |to| price(from, to)))
                .collect(),
        }
    }

    /// The reply to the body of a message.
    pub async fn answer(&self, prices: &PriceList, body: &[u8]) -> Reply {
        let question = match body.len() {
            ..=QUESTION_BYTES_MAX => {
                serde_json::from_slice(body).map_err(|it| format!("this is no question: {it}"))
            }
            _ => Err(format!("a question has at most {QUESTION_BYTES_MAX} bytes")),
        };
        let answer = match question {
            Ok(DealerQuestion::Prices) => Ok(serde_json::to_vec(prices)),
            Ok(DealerQuestion::Quote(request)) => {
                self.quote(prices, &request).await.map(|it| serde_json::to_vec(&it))
            }
            Err(reason) => Err(reason),
        };
        match answer {
            Ok(body) => {
                Reply { is_refusal: false, body: body.expect("no map has other keys than text") }
            }
            Err(reason) => Reply { is_refusal: true, body: reason.into_bytes() },
        }
    }

    async fn quote(
        &self,
        prices: &PriceList,
        request: &QuoteRequest,
    ) -> Result<SignedQuote, String> {
        let QuoteRequest { payer, payee, from, to, wanted } = *request;
        let price = prices.prices.iter().find(|it| (it.from, it.to) == (from, to));
        let found = price.zip(self.accounts.get(&from).zip(self.accounts.get(&to)));
        let (price, (taker, giver)) =
            found.ok_or_else(|| format!("it has no price from {from} to {to}"))?;
        let (takes, gives) = price.amounts(wanted).ok_or("the amount is too small or too large")?;
        let side = |of: &DealerAccount, amount| QuoteSide {
            account: of.account,
            asset: of.asset.id,
            amount,
        };
        let (takes, gives) = (side(taker, takes), side(giver, gives));
        let expires = wall_clock().plus_ms(millis(self.quote_time));
        let quote = Quote { nonce: rand::random(), payer, payee, takes, gives, expires };
        let signature = self.signer.sign(&quote.hash(&self.cluster)).await;
        Ok(SignedQuote { quote, signature: signature.map_err(|_| "its key cannot sign now")? })
    }
}
