//! `reserves`: the proved supply of an asset, beside what a custodian says that it holds for it.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Error, Result, bail, ensure};
use clap::Args;
use serde::Deserialize;
use serde_json::json;
use tributary_client::{
    Amount, AmountText, AssetCode, AssetEntry, Backing, Balance, InstitutionId, Money, Record,
    fingerprint,
};
use tributary_reports::charter::words::list;
use tributary_reports::times::{iso, parse_time};

use super::context::ClearingContext;
use crate::accounts::names::parse_currency;
use crate::audit::verify::{self, Proof};
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print, print_line};

const STATEMENT_BYTES_MAX: u64 = 64 << 10;
const UNKNOWN: &str = "The ledger cannot see money outside it. It cannot know whether reserves exist, \
    whether they are still there, or whether others have claims on them.";

#[derive(Debug, Args)]
pub struct ReservesArguments {
    /// An asset with one issuer.
    #[arg(value_parser = parse_currency)]
    code: AssetCode,
    /// The custodian's statement: JSON with the texts "asset", "held" and "as_of".
    #[arg(long, value_name = "FILE", requires = "source")]
    statement: Option<PathBuf>,
    /// The record in which the custodian has confirmed it, as INSTITUTION/NAME.
    #[arg(long, value_name = "SUBJECT", group = "source", requires = "statement")]
    record: Option<String>,
    /// If you are no party of that record: its proof, from `records show --proof`.
    #[arg(long, value_name = "FILE", group = "source", requires = "statement")]
    record_proof: Option<PathBuf>,
    /// Also write the proof of the supply to this file.
    #[arg(long, value_name = "FILE")]
    proof: Option<PathBuf>,
}

/// The file may have further fields.
#[derive(Deserialize)]
struct StatementFile {
    asset: AssetCode,
    held: String,
    as_of: String,
}

/// What a custodian holds, in units of the asset, and when.
pub struct CustodianStatement {
    held: Amount,
    as_of: String,
}

impl CustodianStatement {
    /// # Errors
    /// If the text is no statement about this asset.
    pub fn parse(text: &str, asset: &AssetEntry) -> Result<Self> {
        let file: StatementFile = serde_json::from_str(text.trim_start_matches('\u{feff}'))?;
        ensure!(file.asset == asset.code, "it is about {}", file.asset);
        let held: AmountText = file.held.parse()?;
        ensure!(
            held.as_minor().is_none() || asset.scale == 0,
            "`held` needs its {} decimals",
            asset.scale
        );
        Ok(Self {
            held: held.in_asset(asset)?,
            as_of: iso(parse_time(&file.as_of).map_err(Error::msg)?),
        })
    }
}

pub async fn run(root: &Path, arguments: &ReservesArguments, format: Format) -> Result<()> {
    let context = ClearingContext::open(root, Some(arguments.code), format).await?;
    let no_issuer = || {
        format!(
            "{} was not added with --issuer: `books` shows what each institution has issued",
            arguments.code
        )
    };
    let asset = context.asset.as_ref().with_context(no_issuer)?;
    let is_complete = context.wait_for_reports(asset).await?;
    let proof = context.client.clearing().prove(asset.id, None).await?.with_context(no_issuer)?;
    proof.verify(context.client.genesis()).context("the proof of the supply does not hold")?;
    let Backing::Issuer((issuer, supply)) = proof.scheme().backing else { bail!(no_issuer()) };
    let (outstanding, time) =
        (Balance::of(proof.scheme().issued, proof.scheme().redeemed), iso(proof.block.header.time));
    if let Some(path) = &arguments.proof {
        verify::write(path, &Proof::Clearing(Box::new(proof)))?;
    }
    let (statement, custodian) = read_statement(&context, arguments, asset, issuer).await?.unzip();
    let (held, as_of) = statement.map(|it| (Balance::from(it.held), it.as_of)).unzip();
    let (issuer, money) = (context.names.name(issuer), |minor| Money::new(minor, asset));
    let document = json!({
        "currency": asset.code, "issuer": issuer, "largest_supply": supply, "outstanding": outstanding, "time": time,
        "is_complete": is_complete, "custodian": custodian, "held": held, "held_as_of": as_of, "caution": UNKNOWN,
    });
    let mut rows = Rows::new(&[
        "currency",
        "issuer",
        "largest_supply",
        "outstanding",
        "custodian",
        "held",
        "held_as_of",
    ]);
    rows.push(cells![
        asset.code.as_str(),
        issuer,
        money(supply.into()),
        money(outstanding),
        custodian,
        held.map(money),
        as_of
    ]);
    print(format, &rows, &document)?;
    if format == Format::Table {
        print_line!("\nThe outstanding amount is proved as of {time}.\n{UNKNOWN}")?;
    }
    let Some(held) = held else { return Ok(()) };
    ensure!(
        held >= outstanding,
        "the statement is {} short of the outstanding amount",
        money(outstanding.minus(held))
    );
    ensure!(is_complete, "more may be outstanding, because a chain has not reported");
    Ok(())
}

/// With the names of the institutions that have confirmed it. The issuer's own word does not count.
async fn read_statement(
    context: &ClearingContext,
    arguments: &ReservesArguments,
    asset: &AssetEntry,
    issuer: InstitutionId,
) -> Result<Option<(CustodianStatement, String)>> {
    let Some(path) = &arguments.statement else { return Ok(None) };
    let text =
        File::open(path).and_then(|file| io::read_to_string(file.take(STATEMENT_BYTES_MAX + 1)));
    let text = text.with_context(|| format!("cannot read {}", path.display()))?;
    ensure!(
        text.len() as u64 <= STATEMENT_BYTES_MAX,
        "a statement has at most {STATEMENT_BYTES_MAX} bytes"
    );
    let statement = CustodianStatement::parse(&text, asset)
        .with_context(|| format!("{} is no statement about {}", path.display(), asset.code))?;
    let (record, wanted) =
        (read_record(context, arguments).await?, fingerprint(text.as_bytes(), None)?);
    let mut documents = record.documents();
    let found = documents
        .find(|it| it.fingerprint == wanted)
        .context("the record does not have this statement: was the file changed?")?;
    ensure!(found.withdrawn_by.is_empty(), "a party has withdrawn from this statement");
    let custodians = list(
        found.confirmed_by.iter().filter(|it| **it != issuer).map(|it| context.names.name(*it)),
    );
    ensure!(!custodians.is_empty(), "no institution but the issuer has confirmed this statement");
    if documents.next().is_some() {
        tell("warning: the record has a later document.");
    }
    Ok(Some((statement, custodians)))
}

async fn read_record(context: &ClearingContext, arguments: &ReservesArguments) -> Result<Record> {
    let proof = if let Some(path) = &arguments.record_proof {
        let Proof::Record(proof) = verify::read(path)? else {
            bail!("{} is no proof of a record", path.display())
        };
        tell(&format!(
            "The record's proof is of {}. It shows no later withdrawal.",
            iso(proof.block.header.time)
        ));
        *proof
    } else {
        let text = arguments.record.as_deref().context("give --record")?;
        let subject =
            context.names.subject(text, context.client.institution()).map_err(Error::msg)?;
        context.client.prove_record(subject).await?.with_context(|| {
            format!("there is no record {text} that you may read: see --record-proof")
        })?
    };
    proof.verify(context.client.genesis()).context("the proof of the record does not hold")?;
    context.client.epochs(proof.block.header.chain).await?.check(&proof.block.header)?;
    Ok(proof.record)
}
