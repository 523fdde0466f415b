//! Where events go on: in the blocks of each chain, and among the expiries of holds.

use std::fmt;
use std::str::FromStr;

use tributary_client::{
    AskError, BlocksFrom, Client, EventCursor, InvalidCursor, TimeMs, WantedRows,
};
use tributary_database::index::ExpiryPlace;

const EXPIRIES_MARK: &str = "_h";

/// Unless its reader has asked for expiries, its text is that of `chains`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FeedCursor {
    pub chains: EventCursor,
    pub expiries: Option<ExpiryPlace>,
}

impl FeedCursor {
    /// Without a place of their own, expiries begin after the last block that the cursor has passed. A
    /// chain makes a block when a hold expires, so that fits an idle cluster too.
    pub async fn expiry_place(&self, client: &Client) -> Result<ExpiryPlace, AskError> {
        if let Some(place) = self.expiries {
            return Ok(place);
        }
        let (positions, mut time) = (self.chains.positions(), TimeMs::default());
        for chain in client.chain_ids() {
            let Some(position) = positions.get(&chain) else { continue };
            let before = BlocksFrom::Before(position.height());
            let blocks =
                Box::pin(client.admin().blocks(chain, before, WantedRows::None, 1)).await?;
            time = blocks.value.first().map_or(time, |block| time.max(block.header.time));
        }
        Ok(ExpiryPlace::after(time))
    }
}

impl From<EventCursor> for FeedCursor {
    fn from(chains: EventCursor) -> Self {
        Self { chains, expiries: None }
    }
}

impl fmt::Display for FeedCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.chains)?;
        self.expiries.map_or(Ok(()), |place| write!(f, "{EXPIRIES_MARK}{}", place.0))
    }
}

impl FromStr for FeedCursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let Some((chains, place)) = text.split_once(EXPIRIES_MARK) else {
            return text.parse::<EventCursor>().map(Self::from);
        };
        let place = place.parse::<i64>().ok().filter(|it| *it >= 0).ok_or(InvalidCursor)?;
        Ok(Self { chains: chains.parse()?, expiries: Some(ExpiryPlace(place)) })
    }
}
