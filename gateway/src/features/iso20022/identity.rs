//! Tells a retry from another order, and binds a new order to the id under which it pays once.
//!
//! A transfer, and a return with a `RtrId`, have one possible id. All returns of a transfer without a `RtrId` share
//! one first id, which is the only one that release 0.3 knows. Each amount then has a series of further ids, one for
//! each message. Every gateway binds the first free one, and lets it pay only if all earlier orders of that amount
//! are rejected. So each amount is returned at most once.

use tributary_client::{Client, Payment};
use tributary_database::iso20022::OrderRow;
use tributary_reports::iso20022::{Order, OrderDetails, Rejection};
use tributary_routing::routing_account;

use super::hash_of;
use super::payment_orders::{StoredOrder, key_of};
use super::requests::Plan;
use crate::api::Api;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

/// The length of a series. After that, a return of this amount needs a `RtrId`.
const FURTHER_IDS_MAX: usize = 16;

/// The ids that an order can have, each with what it is used for.
pub struct Candidates(Vec<(String, Use)>);

enum Use {
    Free,
    /// The order is a retry of this one.
    Retried(Box<StoredOrder>),
    /// Another order with the same essence is paid, or may still be.
    Rival,
    /// Its order has another essence, or is rejected.
    Unrelated,
    /// The ledger has paid this amount under it, but a restored database lacks the row.
    Forgotten,
}

impl Candidates {
    /// `new` is the order as it would be stored under its first id. `returned` is the transfer of a return.
    pub async fn read(
        api: &Api,
        client: &Client,
        order: &Order,
        new: &StoredOrder,
        returned: Option<Payment>,
    ) -> Result<Self, Problem> {
        let mut all = match returned.filter(|_| order.original.lacks_return_id()) {
            // The ledger is read first, so that a key without a row can only come from a restore.
            Some(transfer) => series_in_ledger(client, new, transfer).await?,
            None => vec![(new.row.id.clone(), Use::Free)],
        };
        for (id, used) in &mut all {
            if let Some(row) = api.database.iso_order(id).await? {
                *used = used.with_row(row, order)?;
            }
        }
        Ok(Self(all))
    }

    /// The stored order of which this is a retry.
    pub fn retried(&self) -> Option<&StoredOrder> {
        self.0.iter().find_map(|(_, used)| match used {
            Use::Retried(first) => Some(&**first),
            _ => None,
        })
    }

    /// Whether [`Self::bind`] would store the order.
    pub fn is_new(&self) -> bool {
        self.next().is_some()
    }

    /// Returns the order as it is stored, now or earlier. `None` if other orders have all its ids.
    pub async fn bind(
        mut self,
        api: &Api,
        order: &Order,
        new: &StoredOrder,
    ) -> Result<Option<StoredOrder>, Problem> {
        // Each round uses up one id, for this order or for one that got there first.
        while let Some(place) = self.next() {
            let mut has_rival = self.0.iter().any(|it| matches!(it.1, Use::Rival));
            let (id, used) = &mut self.0[place];
            // Release 0.3 refused a second return without storing it, and the bank may have resent it with a `RtrId`.
            if !has_rival && place > 0 && matches!(used, Use::Free) {
                let uetr = order.original.uetr.to_string();
                // Another bank can have used the same UETR.
                let peer = |it: &StoredOrder| it.content.plan.map(|plan| plan.peer);
                for row in api.database.iso_returns(&uetr, &new.content.essence).await? {
                    has_rival |= peer(&StoredOrder::of(row)?) == peer(new);
                }
            }
            let mut row = OrderRow { id: id.clone(), ..new.row.clone() };
            if has_rival {
                row.rejection = Some(duplicate(order).to_json());
            }
            *used = used.with_row(api.database.bind_iso_order(&row).await?, order)?;
        }
        Ok(self.retried().cloned())
    }

    fn next(&self) -> Option<usize> {
        let forgotten = self.0.iter().position(|it| matches!(it.1, Use::Forgotten));
        let free = self.0.iter().position(|it| matches!(it.1, Use::Free));
        forgotten.or(free).filter(|_| self.retried().is_none())
    }
}

impl Use {
    /// Adds the database's row to what the ledger has told.
    fn with_row(&self, row: OrderRow, order: &Order) -> Result<Self, Problem> {
        let first = StoredOrder::of(row)?;
        let is_alike = first.content.essence == essence_of(order);
        Ok(if is_alike && order.repeats(&first.content.original, first.row.document.as_deref())? {
            Self::Retried(Box::new(first))
        } else if is_alike && first.row.rejection.is_none() || matches!(self, Self::Forgotten) {
            Self::Rival
        } else {
            Self::Unrelated
        })
    }
}

/// The answer to an order that is neither a retry nor provably a new one.
pub fn duplicate(order: &Order) -> Rejection {
    let reason = if order.original.lacks_return_id() {
        "an earlier return of this transfer has this amount, and may be paid: give a separate return a RtrId"
    } else if order.original.is_return {
        "another return of this transfer has this RtrId, and may be paid: give a separate return a new RtrId"
    } else {
        "another transaction has this UETR, and may be paid: give a separate transfer a new UETR"
    };
    Rejection::new("AM05", reason)
}

/// What a retry must have alike. It is made of the message's texts, so it outlasts a change of the settings.
/// Released gateways store and compare it, so it never changes.
pub fn essence_of(order: &Order) -> String {
    let parties = match &order.details {
        OrderDetails::Transfer(it) => {
            Some((&it.debtor_account, &it.creditor_account, it.creditor_agent.texts().next()))
        }
        OrderDetails::Return(_) => None,
    };
    hash_of(&(order.amount.to_string(), parties))
}

async fn series_in_ledger(
    client: &Client,
    StoredOrder { row, content }: &StoredOrder,
    transfer: Payment,
) -> Result<Vec<(String, Use)>, Problem> {
    let further = (1..=FURTHER_IDS_MAX).map(|it| format!("{}/{}/{it}", row.id, content.essence));
    let ids: Vec<_> = std::iter::once(row.id.clone()).chain(further).collect();
    let (payer, payee) = (transfer.credit, transfer.debit);
    let keys: Vec<_> = ids.iter().map(|id| (key_of(id), payer, payee)).collect();
    let mut all = Vec::with_capacity(ids.len());
    for (id, kept) in ids.into_iter().zip(client.kept_keys(&keys).await?) {
        let used = match (kept, content.plan) {
            (None, _) => Use::Free,
            (Some(kept), Some(Plan { amount, .. })) if !kept.code.is_refused() => {
                let found = client.payment_at(routing_account(payer, payee), kept.id).await?;
                let unread = || {
                    Code::Unavailable.because("an earlier return of the transfer cannot be read")
                };
                if found.ok_or_else(unread)?.0.amount == amount {
                    Use::Forgotten
                } else {
                    Use::Unrelated
                }
            }
            (Some(_), _) => Use::Unrelated,
        };
        all.push((id, used));
    }
    Ok(all)
}
