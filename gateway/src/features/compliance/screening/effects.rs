//! What a hit stops and what it cannot stop, for the API, the pages and the command line.

use futures_util::future::try_join_all;
use serde::Serialize;
use tributary_client::{
    AccountClass, AccountId, Amount, AskError, Client, Money, PaymentId, TimeMs,
};
use tributary_database::Database;
use tributary_database::screening::{Hit, HitState};
use tributary_database::stops::FrozenBy;
use tributary_reports::times::iso;
use tributary_reports::{currency, word};
use utoipa::ToSchema;

use super::freezes::status_of;

const STOPS_SHOWN_MAX: u32 = 100;
const ESCROWS_READ_AT_ONCE: usize = 16;

/// What live screening stops for a hit, until the hit is dismissed.
#[derive(Clone, Default, Serialize, ToSchema)]
pub struct HitEffects {
    /// With `false`, it stops only transfers.
    pub stops_account: bool,
    /// Absent until a gateway has found the stopped account in the ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub account: Option<AccountId>,
    /// `open`, `frozen` or `closed`, without regulators' blocks.
    #[serde(skip_serializing_if = "Option::is_none")]
    account_status: Option<String>,
    /// `screening` if the last dismissal reopens the account, or `others`.
    #[serde(skip_serializing_if = "Option::is_none")]
    frozen_by: Option<String>,
    /// Up to 100 UETRs.
    transfers: Vec<String>,
    /// The customer's open escrows. A freeze does not stop these. Only a regulator's order does.
    pub escrows: Vec<OpenEscrow>,
    /// There may be further escrows: the ledger was not read, or the customer has over 1,000 holds.
    escrows_missing: bool,
    #[serde(skip)]
    is_dismissed: bool,
}

#[derive(Clone, Serialize, ToSchema)]
pub struct OpenEscrow {
    #[schema(value_type = String)]
    pub id: PaymentId,
    #[schema(value_type = String)]
    pub payee: AccountId,
    /// In minor units.
    #[schema(value_type = String)]
    remaining: Amount,
    currency: String,
    #[schema(format = DateTime)]
    pub until: String,
    #[serde(skip)]
    pub money: Money,
    #[serde(skip)]
    pub end: TimeMs,
}

impl HitEffects {
    /// From the database alone. `None` if the hit stops nothing.
    pub async fn read(database: &Database, hit: &Hit) -> tributary_database::Result<Option<Self>> {
        let stops = database.stops_of_hit(&hit.id, STOPS_SHOWN_MAX).await?;
        let Some(key) = hit.profile.filter(|_| !stops.is_empty()) else { return Ok(None) };
        let stops_account = stops.contains(&None);
        let freeze = database.freeze_of(key).await?.filter(|_| stops_account);
        let owner = freeze.map(|it| it.owner).filter(|it| *it != FrozenBy::Nobody);
        Ok(Some(Self {
            stops_account,
            account: freeze.and_then(|it| it.id),
            frozen_by: owner.map(|it| it.as_str().to_owned()),
            transfers: stops.into_iter().flatten().collect(),
            escrows_missing: stops_account && !key.is_merchant(),
            is_dismissed: hit.state == HitState::Dismissed,
            ..Self::default()
        }))
    }

    /// Adds the status and the escrows. After an error, `escrows_missing` stays set.
    pub async fn ask_ledger(&mut self, client: &Client) -> Result<(), AskError> {
        let Some(id) = self.account else { return Ok(()) };
        self.account_status = status_of(client, id).await?.map(|it| word(it.0));
        if id.class() != AccountClass::User {
            return Ok(());
        }
        let holds = client.holds(id, None).await?.map(|it| it.value.holds).unwrap_or_default();
        for holds in holds.chunks(ESCROWS_READ_AT_ONCE) {
            let reads = Vec::from_iter(holds.iter().map(|it| client.escrow(id, it.id)));
            let escrows = try_join_all(reads).await?;
            for (hold, _) in holds.iter().zip(escrows).filter(|it| it.1.is_some()) {
                self.escrows.push(OpenEscrow {
                    id: hold.id,
                    payee: hold.merchant,
                    remaining: hold.remaining,
                    currency: currency(client, hold.asset),
                    until: iso(hold.until),
                    end: hold.until,
                    money: client.money(hold.remaining, hold.asset),
                });
            }
        }
        let further = client.holds(id, holds.last().map(|it| it.id)).await?;
        self.escrows_missing = further.is_some_and(|it| !it.value.holds.is_empty());
        Ok(())
    }

    /// For people. The escrows follow the last sentence.
    #[must_use]
    pub fn sentences(&self) -> Vec<String> {
        let status = self.account_status.as_deref().unwrap_or_default();
        let keeps_frozen = self.stops_account && !self.is_dismissed && status != "closed";
        let status = format!("The account is {status}.");
        let verb = if self.is_dismissed { "no longer stops" } else { "stops" };
        let transfers = format!("The hit {verb} these transfers: {}.", self.transfers.join(", "));
        let is_by = |owner: FrozenBy| self.frozen_by.as_deref() == Some(owner.as_str());
        let is_merchant = self.account.is_some_and(|it| it.class() == AccountClass::Hf);
        let all = [
            (self.account_status.is_some(), status.as_str()),
            (keeps_frozen, "This hit freezes the account until you dismiss it."),
            (!self.stops_account, "The name is from a transfer. This hit freezes no account."),
            (
                is_by(FrozenBy::Screening),
                "A gateway reopens the account once all its hits are dismissed.",
            ),
            (is_by(FrozenBy::Others), "A dismissal does not reopen the account."),
            (
                is_merchant && keeps_frozen,
                "A merchant's freeze also stops captures of holds and escrows.",
            ),
            (!self.transfers.is_empty(), transfers.as_str()),
            (self.escrows_missing, "The customer may have escrows that are not shown."),
            (
                !self.escrows.is_empty(),
                "A freeze does not stop these escrows. Only a regulator's order does.",
            ),
        ];
        all.iter().filter(|it| it.0).map(|it| it.1.to_owned()).collect()
    }
}
