//! `certificates list` and `show`: the CA's copies of what it has issued, with expiry and status.

use std::path::{Path, PathBuf};

use anyhow::Result;
use serde_json::json;
use tokio::task::JoinSet;
use tributary_client::wall_clock;
use tributary_service::Topology;
use tributary_transport::authority::describe;

use crate::cluster::certificates::copies;
use crate::cluster::files::read;
use crate::cluster::layout::{Layout, processes};
use crate::cluster::status::http_get;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print_all_or_one};
use crate::times::iso;

pub async fn run(layout: &Layout, ca: &Path, wanted: Option<String>, format: Format) -> Result<()> {
    let given_file = wanted.as_ref().map(PathBuf::from).filter(|it| it.is_file());
    let paths = given_file.map_or_else(|| copies(ca), |it| Ok(vec![it]))?;
    let revoked = revoked_keys(layout).await?;
    let mut rows = Rows::new(&["name", "role", "status", "expires", "file", "identity", "key"])
        .in_table(&["name", "role", "status", "expires", "file"]);
    let mut documents = Vec::new();
    for path in paths {
        let file = path.display().to_string();
        let Some((holder, key, expires)) = describe(&read(&path)?) else {
            tell(&format!("warning: {file} is not a Tributary certificate"));
            continue;
        };
        let (identity, key) = (holder.to_string(), key.to_string());
        let status = match &revoked {
            Some(keys) if keys.contains(&key) => "revoked",
            _ if expires < wall_clock() => "expired",
            Some(_) => "valid",
            None => "unknown",
        };
        let (name, role, expires) = (holder.name, holder.role.kind().to_string(), iso(expires));
        documents.push(json!({
            "name": name, "role": role, "status": status, "expires": expires, "file": file,
            "identity": identity, "key": key,
        }));
        rows.push(cells![name, role, status, expires, file, identity, key]);
    }
    let named =
        Vec::from_iter(documents.iter().filter(|it| it["name"].as_str() == wanted.as_deref()));
    if named.len() > 1 {
        tell(&format!(
            "Of {} with that name, this one expires last: see `certificates list`.",
            named.len()
        ));
    }
    let last =
        named.iter().max_by_key(|it| it["expires"].as_str()).and_then(|it| it["file"].as_str());
    print_all_or_one(format, rows, &documents, &["name", "file"], last.or(wanted.as_deref()))
}

/// The revocation lists of all nodes that answer, as one text. The CA itself keeps no such list.
async fn revoked_keys(layout: &Layout) -> Result<Option<String>> {
    let all = processes(&Topology::load(&layout.topology())?);
    let nodes = all.iter().filter(|it| it.role.is_node());
    let mut asking: JoinSet<_> = nodes.map(|it| http_get(it.http, "revocations")).collect();
    let mut keys: Option<String> = None;
    while let Some(answer) = asking.join_next().await {
        match answer? {
            Ok((200, page)) => keys.get_or_insert_default().push_str(&page),
            other => tracing::debug!("a node has not listed its revocations: {other:?}"),
        }
    }
    if keys.is_none() {
        tell("warning: no node answers, so revocations are unknown. See `tributary status`.");
    }
    Ok(keys)
}
