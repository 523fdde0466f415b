//! The list of policies, and the page of each: what is in force, the rules of one version, and all releases.

use maud::{Render as _, html};
use tributary_client::compliance::{PolicyId, Release, Scope as Bounds};
use tributary_client::{Client, InstitutionId};
use tributary_gateway::api_keys::Scope;
use tributary_reports::policy::{share_text, write_for};
use tributary_reports::{InstitutionNames, currency};

use super::{show, url};
use crate::cell::{self, Cell, Tone};
use crate::frame::{self, Live, Page, Part};
use crate::table::Table;
use crate::visit::{Failure, Outcome, Visit};

pub async fn list(visit: Visit) -> Outcome {
    visit.require(Scope::Compliance)?;
    let view = visit.client.compliance().in_force().await?;
    let names = InstitutionNames::read(&visit.client).await?;
    let columns = ["Policy", "~Owner", "In force", "~For", "~>Versions"];
    let mut table = Table::new("Policies", &columns);
    for (policy, newest) in &view.published {
        let release = view.releases.iter().find(|it| it.policy == *policy);
        table.push([
            cell::text(policy.name).linked(&url(*policy)),
            owner(*policy, &names),
            release.map_or_else(not_in_force, versions),
            cell::or_none(release, |it| accounts(&visit.client, it, &names)),
            cell::number((*newest).into()),
        ]);
    }
    let empty = html! { "There is none yet. " (cell::command("tributary policies --help")) };
    show(&visit, "Policies", &table, &table.or(empty))
}

pub async fn one(visit: Visit) -> Outcome {
    visit.require(Scope::Compliance)?;
    let is_clusters = visit.segment::<String>("owner")? == "cluster";
    let institution = (!is_clusters).then(|| visit.segment("owner").map(InstitutionId::new));
    let policy = PolicyId { owner: institution.transpose()?, name: visit.segment("policy")? };
    let (client, compliance) = (&visit.client, visit.client.compliance());
    let published = compliance.in_force().await?.published;
    let newest = published.iter().find(|it| it.0 == policy).map(|it| it.1);
    let newest = newest.ok_or_else(|| Failure::not_found("There is no such policy."))?;
    let releases = compliance.releases(client.genesis().hf_chain(), policy).await?;
    let present = releases.last().filter(|it| it.release.versions().next().is_some());
    let usual = present.and_then(|it| it.release.versions().next()).unwrap_or(newest);
    let number = visit.parsed("version")?.unwrap_or(usual);
    let version = compliance.version(policy, number).await?;
    let version = version.ok_or_else(|| Failure::not_found("There is no such version."))?;
    let names = InstitutionNames::read(client).await?;
    let mut table = Table::new("Releases", &["Time", "In force", "~For"]);
    for it in releases.iter().rev() {
        let bound = it.release.versions().next().map(|_| accounts(client, &it.release, &names));
        table.push([
            cell::date_time(it.time),
            versions(&it.release),
            bound.unwrap_or_else(cell::none),
        ]);
    }
    let mut facts = vec![
        ("Owner", owner(policy, &names).render()),
        ("In force", present.map_or_else(not_in_force, |it| versions(&it.release)).render()),
    ];
    facts.extend(present.map(|it| ("For", accounts(client, &it.release, &names).render())));
    facts.extend(present.map(|it| ("Since", cell::date_time(it.time).render())));
    let title = format!("Policy {}", policy.name);
    let content = html! {
        h1 { (title) }
        (frame::facts(&facts))
        section {
            div.heading { h2 { "Version " (number) " of " (newest) } p.actions {
                @if number > 1 { a href=(visit.with("version", number - 1)) { "Previous" } }
                @if number < newest { a href=(visit.with("version", number + 1)) { "Next" } }
            } }
            pre { code { (Box::pin(write_for(client, &version.table.rules)).await?) } }
            p.quiet.small.reach { "Published " (cell::date_time(version.time)) ". A version never changes." }
        }
        section { h2 { "Releases" } (table.or("It has never been released.")) }
    };
    Page { title: &title, part: Part::Policies, live: Live::Never, csv: Some(&table) }
        .show(&visit, &content)
}

fn owner(policy: PolicyId, names: &InstitutionNames) -> Cell {
    policy.owner.map_or_else(|| cell::text("the cluster"), |it| cell::text(names.name(it)))
}

fn not_in_force() -> Cell {
    cell::state(Tone::Quiet, "no version")
}

fn versions(release: &Release) -> Cell {
    let canary =
        release.canary.map(|it| format!("version {} for {}", it.version, share_text(it.share)));
    match (release.version, canary) {
        (None, None) => cell::state(Tone::Quiet, "withdrawn"),
        (Some(version), None) => cell::prose(&format!("version {version}")),
        (None, Some(canary)) => cell::prose(&canary),
        (Some(version), Some(canary)) => cell::prose(&format!("version {version}, and {canary}")),
    }
}

fn accounts(client: &Client, release: &Release, names: &InstitutionNames) -> Cell {
    let Bounds { asset, institution, slots } = release.scope;
    let bounds = [
        release.policy.owner.or(institution).map(|it| format!(" of {}", names.name(it))),
        asset.map(|it| format!(" in {}", currency(client, it))),
        slots.map(|(first, last)| format!(" in the slots {first} to {last}")),
    ];
    cell::prose(&format!("all accounts{}", bounds.into_iter().flatten().collect::<String>()))
}
