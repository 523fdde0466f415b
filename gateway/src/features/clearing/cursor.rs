//! A place in the journal of clearing. It names its epoch, because a restore gives lost numbers anew.

use std::fmt;
use std::str::FromStr;

use tributary_client::{AskError, Client, Epochs, InvalidCursor, ShortId, TimeMs};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JournalCursor {
    /// The number of the next entry: `c17`, and after a restore `c17_EPOCH`.
    At(u32, Option<ShortId>),
    /// A block time, which can be named while the HF chain does not answer: `c~MILLISECONDS`.
    From(TimeMs),
}

impl JournalCursor {
    /// No cursor of payments begins with it.
    pub(crate) const PREFIX: char = 'c';

    /// After the newest entry.
    pub(crate) async fn now(client: &Client) -> Result<Self, AskError> {
        let epoch = present_epoch(client).await?;
        Ok(Self::At(count(client).await?, epoch))
    }

    pub(crate) async fn place(self, client: &Client) -> Result<(u32, Option<ShortId>), AskError> {
        match self {
            Self::At(next, epoch) => Ok((next, epoch)),
            Self::From(time) => {
                let epoch = present_epoch(client).await?;
                Ok((first_from(client, time).await?, epoch))
            }
        }
    }

    /// Where a reader of another epoch goes on. Entries have no height, and blocks can share a time, so it
    /// reads those with the time of the cut again.
    pub(crate) async fn resume(
        client: &Client,
        (next, epoch): (u32, Option<ShortId>),
        epochs: &Epochs,
    ) -> Result<Self, AskError> {
        let earlier = [None].into_iter().chain(epochs.begun.iter().map(|it| Some(it.id())));
        let following = earlier.zip(&epochs.begun).find(|it| it.0 == epoch).map(|it| it.1);
        let Some(following) = following else {
            // Its whole epoch is lost, and with it the place at which that began.
            return Ok(Self::At(0, epochs.present()));
        };
        let cut = following.restore.cut(client.genesis().hf_chain());
        Ok(Self::At(next.min(first_from(client, cut.time).await?), epochs.present()))
    }
}

async fn present_epoch(client: &Client) -> Result<Option<ShortId>, AskError> {
    Ok(client.epochs(client.genesis().hf_chain()).await?.present())
}

async fn count(client: &Client) -> Result<u32, AskError> {
    Ok(client.clearing().journal(None, u32::MAX, 1).await?.count)
}

/// The number after the last entry before `time` that the client may read. It is a binary search.
async fn first_from(client: &Client, time: TimeMs) -> Result<u32, AskError> {
    let (mut low, mut high) = (0, count(client).await?);
    while low < high {
        let middle = low.midpoint(high);
        let mut from = middle;
        let found = loop {
            let mut page = client.clearing().journal(None, from, 1).await?;
            if !page.entries.is_empty() || page.next >= high || page.next <= from {
                break page.entries.pop();
            }
            from = page.next;
        };
        match found {
            Some((number, entry)) if entry.time < time => {
                low = number.max(middle).saturating_add(1)
            }
            _ => high = middle,
        }
    }
    Ok(low)
}

impl fmt::Display for JournalCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::At(next, None) => write!(f, "{}{next}", Self::PREFIX),
            Self::At(next, Some(epoch)) => write!(f, "{}{next}_{epoch}", Self::PREFIX),
            Self::From(time) => write!(f, "{}~{}", Self::PREFIX, time.get()),
        }
    }
}

impl FromStr for JournalCursor {
    type Err = InvalidCursor;

    fn from_str(text: &str) -> Result<Self, InvalidCursor> {
        let parse = |text: &str| {
            Some(match (text.strip_prefix('~'), text.split_once('_')) {
                (Some(time), _) => Self::From(TimeMs::new(time.parse().ok()?)),
                (_, Some((next, epoch))) => Self::At(next.parse().ok()?, Some(epoch.parse().ok()?)),
                _ => Self::At(text.parse().ok()?, None),
            })
        };
        text.strip_prefix(Self::PREFIX).and_then(parse).ok_or(InvalidCursor)
    }
}
