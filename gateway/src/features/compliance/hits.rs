//! Reads and decides the hits of screening.

use serde::Serialize;
use tributary_database::Reason;
use tributary_database::screening::{Hit, HitId, HitState};
use tributary_reports::times::iso;
use utoipa::ToSchema;

use super::ShownDecision;
use super::screening::effects::HitEffects;
use crate::access::api_keys::Scope;
use crate::access::caller::Caller;
use crate::problem::Problem;
use crate::problem::catalogue::Code;

#[derive(Serialize, ToSchema)]
pub struct ScreeningHit {
    /// The same in every run, until the name or the list's entry changes.
    id: String,
    /// `open`, `confirmed` or `dismissed`.
    state: &'static str,
    /// `customer`, `merchant`, or `input` for a name from a file or the command line.
    source: &'static str,
    /// The account's name, or the id in the file. Absent after an erasure, as `name` is.
    #[serde(skip_serializing_if = "Option::is_none")]
    customer: Option<String>,
    /// The name that was screened.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// 100 for the same words.
    score: u32,
    listed: ListedParty,
    #[schema(format = DateTime)]
    found: String,
    /// The latest one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    decision: Option<ShownDecision>,
    /// Only when a single hit of live screening is read.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    effects: Option<HitEffects>,
}

#[derive(Serialize, ToSchema)]
struct ListedParty {
    /// OFAC's number, or the digits of another list's id.
    entry: u32,
    /// The name or alias that has matched.
    name: String,
    main_name: String,
    /// `person`, `organization`, `vessel` or `aircraft`.
    kind: String,
    /// Except for OFAC, they begin with the list and the entry's id, as in `UK RUS0042: `.
    programs: String,
    /// Dates of birth, passports and the like.
    remarks: String,
}

impl From<Hit> for ScreeningHit {
    fn from(hit: Hit) -> Self {
        let tributary_database::screening::Listed {
            entry,
            name,
            main_name,
            kind,
            programs,
            remarks,
        } = hit.listed;
        Self {
            id: hit.id.to_string(),
            state: hit.state.as_str(),
            source: hit
                .profile
                .map_or("input", |it| if it.is_merchant() { "merchant" } else { "customer" }),
            customer: hit.customer,
            name: hit.name,
            score: hit.score,
            listed: ListedParty { entry, name, main_name, kind, programs, remarks },
            found: iso(hit.found),
            decision: hit.decision.map(Into::into),
            effects: None,
        }
    }
}

impl ScreeningHit {
    #[must_use]
    pub fn with_effects(hit: Hit, effects: Option<HitEffects>) -> Self {
        Self { effects, ..Self::from(hit) }
    }
}

impl Caller {
    /// Newest first.
    pub async fn hits(
        &self,
        state: Option<HitState>,
        after: Option<&HitId>,
        limit: usize,
    ) -> Result<Vec<Hit>, Problem> {
        self.require(Scope::Compliance)?;
        Ok(self.api.database.hits(state, after, limit).await?)
    }

    pub async fn hit(&self, id: &HitId) -> Result<Hit, Problem> {
        self.require(Scope::Compliance)?;
        self.api.database.hit(id).await?.ok_or_else(no_such_hit)
    }

    /// It also answers while the cluster does not.
    pub async fn hit_effects(&self, hit: &Hit) -> Result<Option<HitEffects>, Problem> {
        self.require(Scope::Compliance)?;
        let (mut effects, client) =
            (HitEffects::read(&self.api.database, hit).await?, self.client());
        if let Some(effects) = &mut effects
            && let Err(error) = Box::pin(effects.ask_ledger(&client)).await
        {
            tracing::warn!("a hit is shown without its escrows: {error}");
        }
        Ok(effects)
    }

    /// A repetition changes nothing.
    pub async fn decide_hit(
        &self,
        id: &HitId,
        state: HitState,
        reason: &Reason,
    ) -> Result<Hit, Problem> {
        self.require(Scope::Compliance)?;
        let hit = self.api.database.decide_hit(id, state, &self.decision(reason)).await?;
        match hit.ok_or_else(no_such_hit)? {
            hit if hit.state == state => {
                if let Some(key) = hit.profile {
                    self.api.try_to_settle(key).await;
                }
                Ok(hit)
            }
            other => Err(Code::InvalidRequest
                .because(format!("the hit is {} already: reopen it first", other.state.as_str()))
                .at("state")),
        }
    }
}

fn no_such_hit() -> Problem {
    Code::NotFound.because("no hit has this id")
}
