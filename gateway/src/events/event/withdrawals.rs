//! The events `withdrawal.*`. Each has the withdrawal's first `redeem`, to which its texts belong.

use tributary_client::{AskError, Client, OutcomeCode};
use tributary_database::withdrawals::{EventPlace, WithdrawalEvent};
use tributary_reports::times::iso;
use tributary_reports::withdrawals::Withdrawals;

use super::{Event, Selection};
use crate::accounts::currency;
use crate::api::Api;
use crate::events::feed_cursor::FeedCursor;
use crate::payments::payment::Payment;

const READ_EVENTS_MAX: u32 = 1_000;

/// Events, and whether more follow.
type Batch<T> = tributary_database::Result<(Vec<T>, bool)>;

/// Moves the cursor past at most `count` wanted events.
pub async fn read(
    api: &Api,
    client: &Client,
    Selection { filter, types, .. }: Selection,
    cursor: &mut FeedCursor,
    count: usize,
) -> Result<Batch<Event>, AskError> {
    let (all, after) =
        (Withdrawals { client, database: &api.database }, cursor.withdrawal_place(client).await?);
    cursor.withdrawals = Some(after);
    let (steps, has_more) = match stored(all, after).await {
        Ok(batch) => batch,
        Err(error) => return Ok(Err(error)),
    };
    let mut events = Vec::new();
    for WithdrawalEvent { step, place, time, withdrawal } in steps {
        if events.len() == count {
            return Ok(Ok((events, true)));
        }
        cursor.withdrawals = Some(place);
        let chain = client.chain_of(withdrawal.account);
        if filter.account.is_none_or(|it| it == withdrawal.account)
            && filter.chain.is_none_or(|it| it == chain)
            && let (Some(name), Some(redeem)) =
                (types.name_of_step(step), all.first_payment(&withdrawal))
        {
            let data = Payment::new(
                &redeem,
                currency(client, redeem.asset).await?,
                OutcomeCode::Committed,
                None,
            );
            events.push(Event {
                id: format!("evt_{}_{}", withdrawal.id, step as u8),
                r#type: name.to_owned(),
                timestamp: iso(time),
                chain,
                cursor: cursor.to_string(),
                data: Payment { withdrawal: Some(withdrawal.id), ..data },
                restore: None,
            });
        }
    }
    Ok(Ok((events, has_more)))
}

async fn stored(all: Withdrawals<'_>, after: EventPlace) -> Batch<WithdrawalEvent> {
    all.confirm_some().await;
    let has_unpublished = all.database.publish_withdrawal_events().await?;
    let steps = all.database.withdrawal_events(after, READ_EVENTS_MAX).await?;
    let has_more = has_unpublished || steps.len() == READ_EVENTS_MAX as usize;
    Ok((steps, has_more))
}
