//! `clearing opening`: computes, checks and enters the positions from before the chains counted.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::Args;
use serde_json::json;
use tributary_client::{
    Access, AdminAction, Balance, ClearingChange, Money, Opening, OpeningError, Uncounted,
};
use tributary_reports::charter::words::list;

use super::context::ClearingContext;
use super::decide;
use crate::exit::{WrongUsage, tell};
use crate::features::charter::proposals::read_all;
use crate::output::{Rows, cells, print};

const FILE_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, Args)]
pub struct OpeningArguments {
    /// The sums that others have written with --out: an auditor's, or those of all other members but one.
    #[arg(value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Enter nothing, and write the sums that you can read to this file.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["files", "check"])]
    out: Option<PathBuf>,
    /// Enter nothing, and compare this proposal with your own sums and the files. The exit code is 1 if
    /// it differs.
    #[arg(long, value_name = "PROPOSAL")]
    check: Option<String>,
}

impl OpeningArguments {
    pub const fn enters(&self) -> bool {
        self.out.is_none() && self.check.is_none()
    }
}

pub(super) async fn run(
    context: &ClearingContext,
    root: &Path,
    arguments: &OpeningArguments,
) -> Result<()> {
    let client = &context.client;
    if context.asset.is_some() {
        bail!(WrongUsage("an opening has all assets: leave out --currency".to_owned()));
    }
    if arguments.enters() && client.access() == Access::Auditor {
        bail!(WrongUsage("an auditor enters nothing: give --out or --check".to_owned()));
    }
    let files = arguments.files.iter().map(|path| {
        read(path).with_context(|| format!("cannot read the sums in {}", path.display()))
    });
    let others = files.collect::<Result<Vec<_>>>()?;
    let proposed = match &arguments.check {
        Some(id) => Some(proposed(context, id).await?),
        None => None,
    };
    let mut sums = client.clearing().uncounted().await?;
    if arguments.enters() || !others.is_empty() {
        sums = join(context, &sums, &others).await?;
    }
    let opening = sums.opening(&client.assets().await?)?;
    if arguments.enters() {
        decide::apply(client, root, ClearingChange::EnterOpening(opening.clone())).await?;
        tell("The opening positions are entered. The next window carries them.");
    }
    if let Some(path) = &arguments.out {
        std::fs::write(path, serde_json::to_vec_pretty(&sums)?)
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    let verdict = proposed.map_or(Ok(()), |it| compare(it, &opening, &sums));
    verdict.and(show(context, &opening))
}

fn read(path: &Path) -> Result<Uncounted> {
    let (mut file, mut bytes) = (File::open(path)?.take(FILE_BYTES_MAX + 1), Vec::new());
    file.read_to_end(&mut bytes)?;
    ensure!(file.limit() > 0, "it has more than {FILE_BYTES_MAX} bytes");
    Ok(serde_json::from_slice(&bytes)?)
}

async fn join(
    context: &ClearingContext,
    own: &Uncounted,
    others: &[Uncounted],
) -> Result<Uncounted> {
    let all: Vec<_> = context.client.institutions().await?.iter().map(|it| it.id).collect();
    let name = |id: &_| context.names.name(*id);
    own.join(others, &all).map_err(|error| match &error {
        OpeningError::Unseen(unseen) => anyhow!(
            "you cannot read the payments between {}: {error}. Each writes them with `tributary clearing \
             opening --out FILE`",
            list(unseen.iter().map(name))
        ),
        OpeningError::Differs(asset, payer, payee) if let Some(asset) = context.client.asset_by_id(*asset) => {
            anyhow!("the sums differ in what {} paid {} in {}", name(payer), name(payee), asset.code)
        }
        _ => error.into(),
    })
}

async fn proposed(context: &ClearingContext, id: &str) -> Result<Opening> {
    let chains = read_all(&context.client).await?;
    if let [AdminAction::ChangeClearing(change)] = &chains.find(id)?.actions[..]
        && let ClearingChange::EnterOpening(opening) = &**change
    {
        return Ok(opening.clone());
    }
    bail!("proposal {id} does something else than entering opening positions")
}

fn compare(mut proposed: Opening, computed: &Opening, sums: &Uncounted) -> Result<()> {
    ensure!(
        proposed.chains == computed.chains,
        "do not approve: the proposal names other blocks than the uncounted ones"
    );
    proposed.assets.retain_mut(|(_, lines)| {
        lines.retain(|it| sums.sees(it.institution));
        !lines.is_empty()
    });
    ensure!(proposed == *computed, "do not approve: the proposal has other positions than these");
    tell(match sums.reader {
        Some(_) => "The proposal has your positions right. You cannot read those of the others.",
        None => "The proposal has all positions right.",
    });
    Ok(())
}

fn show(context: &ClearingContext, opening: &Opening) -> Result<()> {
    let mut rows = Rows::new(&["currency", "institution", "paid", "received", "position"]);
    let mut document = Vec::new();
    for (asset, lines) in &opening.assets {
        for it in lines {
            let (name, position) =
                (context.names.name(it.institution), Balance::of(it.received, it.paid));
            document.push(json!({
                "currency": asset.code,
                "institution": name,
                "paid": it.paid,
                "received": it.received,
                "position": position,
            }));
            let [paid, received] = [it.paid, it.received].map(|it| Money::new(it, asset));
            rows.push(cells![
                asset.code.as_str(),
                name,
                paid,
                received,
                Money::new(position, asset)
            ]);
        }
    }
    print(context.format, &rows, &document)
}
