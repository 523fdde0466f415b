//! Where events go on: in the blocks of each chain, among the expiries of holds, and among the steps of
//! withdrawals.

use std::fmt;
use std::str::FromStr;

use tributary_client::{
    AskError, BlocksFrom, Client, EventCursor, InvalidCursor, TimeMs, WantedRows,
};
use tributary_database::index::ExpiryPlace;
use tributary_database::withdrawals::EventPlace;

const EXPIRIES_MARK: &str = "_h";
const WITHDRAWALS_MARK: &str = "_w";

/// Unless its reader has asked for expiries or withdrawals, its text is that of `chains`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeedCursor {
    pub chains: EventCursor,
    pub expiries: Option<ExpiryPlace>,
    pub withdrawals: Option<EventPlace>,
}

impl FeedCursor {
    /// Without a place of their own, expiries begin after the last block that the cursor has passed. A
    /// chain makes a block when a hold expires, so that fits an idle cluster too.
    pub async fn expiry_place(&self, client: &Client) -> Result<ExpiryPlace, AskError> {
        if let Some(place) = self.expiries {
            return Ok(place);
        }
        Ok(ExpiryPlace::after(self.time_passed(client).await?))
    }

    /// The same for the events of withdrawals.
    pub(crate) async fn withdrawal_place(&self, client: &Client) -> Result<EventPlace, AskError> {
        match self.withdrawals {
            Some(place) => Ok(place),
            None => self.time_passed(client).await.map(EventPlace::before),
        }
    }

    async fn time_passed(&self, client: &Client) -> Result<TimeMs, AskError> {
        let (positions, mut time) = (self.chains.positions(), TimeMs::default());
        for chain in client.chain_ids() {
            let Some(position) = positions.get(&chain) else { continue };
            let before = BlocksFrom::Before(position.height());
            let blocks =
                Box::pin(client.admin().blocks(chain, before, WantedRows::None, 1)).await?;
            time = blocks.value.first().map_or(time, |block| time.max(block.header.time));
        }
        Ok(time)
    }
}

impl From<EventCursor> for FeedCursor {
    fn from(chains: EventCursor) -> Self {
        Self { chains, expiries: None, withdrawals: None }
    }
}

impl fmt::Display for FeedCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.chains)?;
        self.expiries.map_or(Ok(()), |place| write!(f, "{EXPIRIES_MARK}{}", place.0))?;
        self.withdrawals.map_or(Ok(()), |place| write!(f, "{WITHDRAWALS_MARK}{}", place.0))
    }
}

impl FromStr for FeedCursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let (text, withdrawals) = split_place(text, WITHDRAWALS_MARK)?;
        let (chains, expiries) = split_place(text, EXPIRIES_MARK)?;
        Ok(Self {
            chains: chains.parse()?,
            expiries: expiries.map(ExpiryPlace),
            withdrawals: withdrawals.map(EventPlace),
        })
    }
}

fn split_place<'a>(text: &'a str, mark: &str) -> Result<(&'a str, Option<i64>), InvalidCursor> {
    let Some((rest, place)) = text.split_once(mark) else { return Ok((text, None)) };
    Ok((rest, Some(place.parse::<i64>().ok().filter(|it| *it >= 0).ok_or(InvalidCursor)?)))
}
