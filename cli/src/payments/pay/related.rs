//! What belongs to a payment besides its outcome: the legs of a split, and what a hold has left or a
//! void released. The commands that submit and `payments show` tell it alike.

use serde_json::{Value, json};
use tributary_client::{Client, HoldReport, Money, PaymentId, TimeMs};
use tributary_database::index::HoldState;

use crate::output::{Cell, NamedCell, cells};
use crate::times::iso;

#[derive(Clone)]
pub struct Leg {
    pub id: PaymentId,
    pub payee: String,
    pub amount: Money,
}

impl Leg {
    pub fn json(all: &[Self]) -> Value {
        let one =
            |it: &Self| json!({ "id": it.id, "payee": it.payee, "amount": it.amount.minor() });
        all.iter().map(one).collect()
    }

    pub fn ids(all: &[Self]) -> String {
        all.iter().map(|it| it.id.to_string()).collect::<Vec<_>>().join(" ")
    }
}

/// All of it is empty for a payment that is neither a hold nor a void.
#[derive(Default)]
pub struct HoldFacts {
    /// Of a hold: what can still be captured, and until when at the latest.
    pub rest: Option<(Money, TimeMs)>,
    /// Of a hold, if it was read: its state, and what its captures have paid.
    pub state: Option<(HoldState, Money)>,
    pub void_of: Option<PaymentId>,
    pub released: Option<Money>,
}

impl HoldFacts {
    pub fn of_hold(client: &Client, hold: &HoldReport) -> Self {
        let remaining = client.money(hold.remaining, hold.payment.asset);
        Self { rest: Some((remaining, hold.until)), ..Self::default() }
    }

    pub fn is_open(&self) -> Option<bool> {
        self.rest.as_ref().map(|(remaining, _)| !remaining.minor().is_zero())
    }

    /// For the columns `is_open`, `remaining`, `until`, `void_of` and `released`.
    pub fn cells(&self) -> Vec<Cell> {
        let (remaining, until) = self.rest.clone().unzip();
        cells![
            self.is_open().map(|it| it.to_string()),
            remaining,
            until.map(iso),
            self.void_of.map(|id| id.to_string()),
            self.released.clone(),
        ]
    }

    pub fn state_cells(&self) -> [NamedCell; 2] {
        let (state, captured) = self.state.clone().unzip();
        [("state", state.map(|it| it.as_str()).into()), ("captured", captured.into())]
    }

    /// Sets the fields of the same names.
    pub fn add_to(&self, document: &mut Value) {
        if let Some((state, captured)) = &self.state {
            document["state"] = json!(state);
            document["captured"] = json!(captured.minor());
        }
        document["is_open"] = json!(self.is_open());
        document["remaining"] = json!(self.rest.as_ref().map(|(remaining, _)| remaining.minor()));
        document["until"] = json!(self.rest.as_ref().map(|(_, until)| iso(*until)));
        document["void_of"] = json!(self.void_of);
        document["released"] = json!(self.released.as_ref().map(Money::minor));
    }
}
