//! `charter anchor`, and where a directory keeps its anchor.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use serde_json::json;
use tributary_client::{Adoption, Client};
use tributary_reports::charter::words;
use tributary_transport::trust::Anchor;

use super::in_use;
use crate::admin::deploy::files::CA;
use crate::cluster::layout::Layout;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print};

/// That of this directory's processes.
pub fn read(root: &Path) -> Result<Option<Anchor>> {
    Ok(Anchor::read(&Anchor::path(&ca_file(Layout::of_whole(root).root())?))?)
}

/// The processes of a local consortium share one file.
pub fn write(root: &Path, anchor: Anchor) -> Result<()> {
    for ca in [ca_file(root)?, ca_file(Layout::of_whole(root).root())?] {
        ensure!(ca.is_file(), "there is no {}: see --cluster", ca.display());
        let path = Anchor::path(&ca);
        anchor.write(&path).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(())
}

/// It asks no process, because those without the anchor may be unable to connect.
pub fn set(root: &Path, anchor: Anchor) -> Result<()> {
    write(root, anchor)?;
    tell("The anchor is set. This machine's processes read it within seconds: see `status`.");
    Ok(())
}

/// Has the validators that the members sign.
pub async fn of_adoption(client: &Client, adoption: &Adoption) -> Result<Anchor> {
    let hf_chain = client.genesis().hf_chain();
    let signed = adoption.validators.iter().find(|(chain, _)| *chain == hf_chain);
    let (_, validators) = signed.context("the adoption lacks the HF chain")?;
    Ok(Anchor::new(*validators, &*client.epochs(hf_chain).await?))
}

pub async fn show(client: &Client, root: &Path, format: Format) -> Result<()> {
    let hf_chain = client.genesis().hf_chain();
    client.admin().governance(hf_chain).await?.value.charter.context(words::NO_CHARTER)?;
    let set = client.admin().validators(hf_chain).await?.value.validators.set;
    let present = Anchor::new(set.hash(), &*client.epochs(hf_chain).await?).to_string();
    let own = read(root)?.map(|it| it.to_string());
    tell(&format!(
        "One node says that the HF chain's validators are {}. Compare them with the other members. \
         Then a machine takes this anchor by `tributary charter anchor {present}`.",
        words::list(set.keys())
    ));
    let document = json!({ "ledger": present, "machine": own, "validators": set.keys() });
    let mut rows = Rows::new(&["of", "anchor"]);
    rows.push(cells!["ledger".to_owned(), present]);
    rows.push(cells!["machine".to_owned(), own]);
    print(format, &rows, &document)
}

/// A machine that has only nodes has no `client.toml`.
pub fn ca_file(root: &Path) -> Result<PathBuf> {
    Ok(if Layout::new(root).client().exists() {
        in_use::tls_paths(root)?.ca
    } else {
        root.join(CA)
    })
}
