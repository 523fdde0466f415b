//! `clearing positions`, and the institutions' part of `books`.

use anyhow::Result;
use serde_json::{Value, json};
use tributary_client::{AssetEntry, Balance, Client, Money, Scheme};
use tributary_reports::InstitutionNames;
use tributary_reports::charter::words::list;
use tributary_reports::clearing::scheme_words;

use super::context::ClearingContext;
use crate::commands::if_known;
use crate::exit::tell;
use crate::output::{Format, Rows, cells, print, print_line};

/// What each institution has issued and redeemed, and its position, as all chains tell it now.
pub struct InstitutionBooks {
    rows: Rows,
    pub documents: Vec<Value>,
    /// The assets with payments from before the count that are not entered.
    incomplete: Vec<AssetEntry>,
}

impl InstitutionBooks {
    /// `None` for one institution alone, for a reader that sees none, and for released programs. CSV has
    /// room for one table only.
    pub async fn read_for_books(client: &Client, format: Format) -> Result<Option<Self>> {
        let names = if_known(InstitutionNames::read(client).await)?;
        let Some(names) = names.filter(|it| it.0.len() > 1 && format != Format::Csv) else {
            return Ok(None);
        };
        let books = if_known(Self::read(client, &names, client.assets().await?).await)?;
        Ok(books.filter(|it| !it.documents.is_empty()))
    }

    async fn read(
        client: &Client,
        names: &InstitutionNames,
        assets: Vec<AssetEntry>,
    ) -> Result<Self, tributary_client::AskError> {
        let rows = Rows::new(&["currency", "institution", "issued", "redeemed", "position"]);
        let mut books = Self { rows, documents: Vec::new(), incomplete: Vec::new() };
        for asset in assets {
            let (all, money) =
                (client.clearing().positions(asset.id).await?, |minor| Money::new(minor, &asset));
            for it in &all.institutions {
                let (name, position) = (names.name(it.institution), it.position());
                books.documents.push(json!({
                    "currency": asset.code, "institution": name, "issued": it.issued, "redeemed": it.redeemed,
                    "position": position, "is_complete": all.incomplete.is_empty(),
                }));
                books.rows.push(cells![
                    asset.code.as_str(),
                    name,
                    money(it.issued),
                    money(it.redeemed),
                    money(position)
                ]);
            }
            books.incomplete.extend((!all.incomplete.is_empty()).then_some(asset));
        }
        Ok(books)
    }

    pub fn print(&self, format: Format) -> Result<()> {
        print(format, &self.rows, &self.documents)?;
        warn_if_incomplete(&self.incomplete);
        Ok(())
    }
}

/// Under an agent it needs only the HF chain. Other assets have no cover, so they get the table of `books`.
pub(super) async fn show(context: &ClearingContext) -> Result<()> {
    let schemes = context.schemes().await?;
    if schemes.is_empty() {
        let mut assets = context.client.assets().await?;
        assets.retain(|it| context.asset.as_ref().is_none_or(|asset| asset == it));
        return InstitutionBooks::read(&context.client, &context.names, assets)
            .await?
            .print(context.format);
    }
    for scheme in schemes {
        context.wait_for_reports(&scheme.asset).await?;
    }
    let mut rows =
        Rows::new(&["currency", "institution", "cover", "position", "reserved", "headroom"]);
    // The reports that have arrived can have changed the schemes.
    let (schemes, mut documents) = (context.schemes().await?, Vec::new());
    for scheme in &schemes {
        add_members(context, scheme, &mut rows, &mut documents).await?;
        if context.client.clearing().awaited_wires(scheme).await?.is_some() {
            tell(&format!(
                "warning: the cluster was restored, so clearing of {} is paused and these figures \
                 may lack wires, until the agent runs `clearing resume`.",
                scheme.asset.code
            ));
        }
    }
    print(context.format, &rows, &documents)?;
    if context.format == Format::Table {
        let words: Vec<_> = schemes.iter().map(|it| scheme_words(it, &context.names)).collect();
        print_line!("\n{}", words.join("\n"))?;
    }
    Ok(())
}

async fn add_members(
    context: &ClearingContext,
    scheme: &Scheme,
    rows: &mut Rows,
    documents: &mut Vec<Value>,
) -> Result<()> {
    let (clearing, asset) = (context.client.clearing(), &scheme.asset);
    let visible = clearing.positions_on(context.client.genesis().hf_chain(), asset.id).await?.value;
    let is_complete = scheme
        .chains
        .iter()
        .all(|it| !it.has_uncounted || visible.opened.iter().any(|(chain, _)| *chain == it.chain));
    let members = clearing.headroom(asset.id, None).await?;
    for member in visible.positions.iter().map(|it| it.institution) {
        let (name, known) =
            (context.names.name(member), members.iter().find(|it| it.member == member));
        let figures @ [cover, position, reserved, headroom] = known
            .map_or([Balance::ZERO; 4], |it| {
                [it.level.cover, it.position, it.reserved, it.level.headroom]
            });
        let is_low = known.is_some_and(|it| it.level.is_low());
        if is_low {
            tell(&format!(
                "warning: {name} has less than a third of its cover in {} left.",
                asset.code
            ));
        }
        documents.push(json!({
            "currency": asset.code, "institution": name, "cover": cover, "position": position,
            "reserved": reserved, "headroom": headroom, "is_low": is_low,
            "is_enforced": scheme.is_enforced, "is_complete": is_complete,
        }));
        let mut row = cells![asset.code.as_str(), name];
        row.extend(figures.map(|it| Money::new(it, asset).into()));
        rows.push(row);
    }
    if !is_complete {
        warn_if_incomplete(std::slice::from_ref(asset));
    }
    Ok(())
}

fn warn_if_incomplete(assets: &[AssetEntry]) {
    if !assets.is_empty() {
        let codes = list(assets.iter().map(|it| it.code));
        tell(&format!(
            "The positions in {codes} lack the payments before version 8 of the rules: see `clearing opening`."
        ));
    }
}
