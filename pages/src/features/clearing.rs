//! The pages of a member's treasurer, for one currency. Its agent and auditors see all members.
//!
//! They ask only the HF chain, so they work while a user chain is down.

pub mod position;
pub mod windows;
pub mod wires;

use axum::response::{IntoResponse as _, Redirect};
use maud::{Markup, html};
use tributary_client::{Access, AssetCode, Balance, InstitutionId, Money, Scheme};
use tributary_gateway::api_keys::Scope;
use tributary_reports::InstitutionNames;
use tributary_reports::outcome::if_known;

use crate::cell::{self, Cell};
use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit, encoded};

const TABS: [(&str, &str); 3] = [("", "Position"), ("/windows", "Windows"), ("/wires", "Wires")];

/// What all pages of one currency need.
struct SchemePage<'a> {
    visit: &'a Visit,
    scheme: Scheme,
    currencies: Vec<AssetCode>,
    names: InstitutionNames,
}

pub async fn first(visit: Visit) -> Outcome {
    let first = schemes(&visit).await?.into_iter().min_by_key(|it| it.backing.agent().is_none());
    let first = first.ok_or_else(|| Failure::not_found("No currency has a settlement agent."))?;
    Ok(Redirect::to(&url(first.asset.code)).into_response())
}

async fn schemes(visit: &Visit) -> Outcome<Vec<Scheme>> {
    visit.require(Scope::Read)?;
    Ok(if_known(visit.client.clearing().schemes().await)?.unwrap_or_default())
}

fn url(currency: AssetCode) -> String {
    format!("/app/clearing/{currency}")
}

impl<'a> SchemePage<'a> {
    async fn open(visit: &'a Visit) -> Outcome<Self> {
        let (all, code) = (schemes(visit).await?, visit.segment::<AssetCode>("currency")?);
        let currencies = all.iter().map(|it| it.asset.code).collect();
        let scheme = all.into_iter().find(|it| it.asset.code == code);
        let scheme =
            scheme.ok_or_else(|| Failure::not_found(format!("{code} has no settlement agent.")))?;
        Ok(Self { visit, scheme, currencies, names: InstitutionNames::read(&visit.client).await? })
    }

    fn url(&self) -> String {
        url(self.scheme.asset.code)
    }

    /// `None` for an auditor.
    fn own(&self) -> Option<InstitutionId> {
        if let Access::Institution(own) = self.visit.client.access() { Some(own) } else { None }
    }

    fn money(&self, minor: impl Into<Balance>) -> Cell {
        cell::money(&Money::new(minor, &self.scheme.asset))
    }

    fn change(&self, minor: Balance) -> Cell {
        cell::change(&Money::new(minor, &self.scheme.asset))
    }

    fn member(&self, member: InstitutionId) -> Cell {
        let name = self.names.name(member);
        cell::name(&name).linked(&format!("{}?member={}", self.url(), encoded(&name)))
    }

    fn show(&self, tab: &str, csv: Option<&Table>, content: &Markup) -> Outcome {
        let code = self.scheme.asset.code;
        let content = html! {
            div.heading {
                h1 { "Clearing of " (code) }
                @if self.currencies.len() > 1 { nav.actions aria-label="Currencies" {
                    @for other in &self.currencies {
                        a href=(url(*other)) aria-current=[(*other == code).then_some("true")] { (other) }
                    }
                } }
            }
            @if self.scheme.backing.agent().is_some() { (frame::tabs(&self.url(), &TABS, tab)) }
            (content)
        };
        Page { title: &format!("{tab} · {code}"), part: Part::Clearing, live: Live::Slowly, csv }
            .show(self.visit, &content)
    }
}
