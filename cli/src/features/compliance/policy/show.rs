//! `policies list`, `policies show` and `policies history`.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};
use tributary_client::Client;
use tributary_client::compliance::{PolicyId, Release, Scope};
use tributary_reports::policy::{share_text, write_for};
use tributary_reports::{InstitutionNames, currency};

use super::name::{PolicyName, label};
use crate::output::{self, Cell, Extended, Format, Rows, cells, print};
use crate::times::iso;

pub async fn list(client: &Client, only: Option<PolicyId>, format: Format) -> Result<()> {
    let (view, names) =
        (client.compliance().in_force().await?, InstitutionNames::read(client).await?);
    let mut rows = Rows::new(&["policy", "newest", "version", "canary", "share", "scope"]);
    let mut documents = Vec::new();
    for &(policy, newest) in view.published.iter().filter(|it| only.is_none_or(|id| id == it.0)) {
        let release = view.releases.iter().find(|it| it.policy == policy).copied();
        let (cells, more) =
            describe(client, &names, &release.unwrap_or(Release::withdrawal(policy)));
        let label = label(policy, &names);
        rows.push(cells![label.as_str(), newest.to_string()].into_iter().chain(cells).collect());
        documents.push(Extended { first: json!({ "policy": label, "newest": newest }), more });
    }
    match (only, &documents[..]) {
        (Some(_), [one]) => print(format, &rows, one),
        _ => print(format, &rows, &documents),
    }
}

pub async fn version(client: &Client, name: &PolicyName, format: Format) -> Result<()> {
    let found = name.find(client).await?;
    let version = name.version.unwrap_or(found.newest);
    let stored = client.compliance().version(found.id, version).await?;
    let stored = stored.context("the HF chain no longer has that version")?;
    let (file, time) = (write_for(client, &stored.table.rules).await?, iso(stored.time));
    if format == Format::Table {
        return output::write(&format!("# {}@{version}, published {time}\n\n{file}", found.label));
    }
    let document = json!({
        "policy": found.label,
        "version": version,
        "published": time,
        "file": file,
        "rules": stored.table.rules,
    });
    let mut rows = Rows::new(&["policy", "version", "published", "file"]);
    rows.push(cells![found.label, version.to_string(), time, file]);
    print(format, &rows, &document)
}

pub async fn history(client: &Client, name: &PolicyName, format: Format) -> Result<()> {
    let (policy, names) =
        (name.find_whole(client).await?.id, InstitutionNames::read(client).await?);
    let mut entries = Vec::new();
    for it in client.compliance().versions(policy).await? {
        let version = it.table.version;
        let cells = cells![version.to_string(), "", "", ""];
        entries.push((it.time, "published", (cells, json!({ "version": version }))));
    }
    for it in client.compliance().releases(client.genesis().hf_chain(), policy).await? {
        let event = if it.release.versions().next().is_some() { "released" } else { "withdrawn" };
        entries.push((it.time, event, describe(client, &names, &it.release)));
    }
    entries.sort_by_key(|it| it.0);
    let mut rows = Rows::new(&["time", "event", "version", "canary", "share", "scope"]);
    let mut documents = Vec::new();
    for (time, event, (cells, more)) in entries {
        rows.push(cells![iso(time), event].into_iter().chain(cells).collect());
        documents.push(Extended { first: json!({ "time": iso(time), "event": event }), more });
    }
    print(format, &rows, &documents)
}

/// The cells and the fields `version`, `canary`, `share` and `scope`.
fn describe(client: &Client, names: &InstitutionNames, release: &Release) -> (Vec<Cell>, Value) {
    let Release { scope: Scope { asset, institution, slots }, version, .. } = *release;
    let (canary, share) = release.canary.map(|it| (it.version, share_text(it.share))).unzip();
    let (currency, institution) =
        (asset.map(|it| currency(client, it)), institution.map(|it| names.name(it)));
    let slots = slots.map(|(first, last)| format!("{first}-{last}"));
    let document = json!({
        "version": version,
        "canary": canary,
        "share": share,
        "scope": { "currency": currency, "institution": institution, "slots": slots },
    });
    let parts = [currency, institution, slots.map(|it| format!("slots {it}"))];
    let scope = match parts.into_iter().flatten().collect::<Vec<_>>().join(", ") {
        _ if version.or(canary).is_none() => "no accounts".to_owned(),
        parts if parts.is_empty() => "all accounts".to_owned(),
        parts => parts,
    };
    let [version, canary] = [version, canary].map(|it| it.map(|it| it.to_string()));
    (cells![version, canary, share, scope], document)
}
