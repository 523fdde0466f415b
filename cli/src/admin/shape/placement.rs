//! `placement add`, `list` and `end`. The rules are read with their proof.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use clap::{ArgGroup, Args, Subcommand};
use serde_json::json;
use tributary_chain::placement::PLACEMENT_RANGES_MAX;
use tributary_client::{
    AccountClass, AccountName, AdminAction, AssetCode, ChainId, Client, InstitutionId, Placement,
    PlacementEntry, ShapeChange, ShapeProof, Slot, SlotRange, wall_clock,
};
use tributary_database::names::NewName;
use tributary_routing::placement::PLACEMENT_RULES_MAX;
use tributary_routing::plan::slots_of;

use super::moves;
use super::operator_orders::{OLD_RULES, check_first_use, read, user_chains};
use crate::accounts::names::{self, customers, labels};
use crate::commands::{currency, if_known};
use crate::exit::tell;
use crate::features::charter::consent::apply;
use crate::output::{Format, Rows, cells, print};
use crate::times::{Period, iso};

const COLUMNS: &[&str] = &[
    "rule",
    "status",
    "institution",
    "user",
    "asset",
    "purpose",
    "from",
    "until",
    "chains",
    "slots",
];

#[derive(Debug, Subcommand)]
pub enum PlacementCommand {
    /// Add a rule for the accounts that are opened from now on and meet all its conditions.
    Add(Box<AddArguments>),
    /// Show all rules, with the chains that have their slots now.
    List,
    /// End a rule. Its accounts stay where they are.
    End {
        /// Its number in `placement list`.
        rule: u64,
        /// Show the rules as they would be, and change nothing.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("target").required(true)))]
pub struct AddArguments {
    /// Only accounts of this institution.
    #[arg(long, value_name = "NUMBER|NAME")]
    institution: Option<String>,
    /// Only the customer of this name, at your institution unless --institution names another.
    #[arg(long, value_name = "NAME")]
    user: Option<AccountName>,
    /// Only accounts of this currency.
    #[arg(long, alias = "currency", value_parser = names::parse_currency)]
    asset: Option<AssetCode>,
    /// Only accounts that are opened with this --purpose.
    #[arg(long, value_name = "WORD")]
    purpose: Option<AccountName>,
    #[command(flatten)]
    period: Period,
    /// Place them in the slots of these chains, such as 4,5.
    #[arg(long, group = "target", value_delimiter = ',')]
    chains: Vec<ChainId>,
    /// Place them in these slots, such as 7,100-199.
    #[arg(long, group = "target", value_delimiter = ',', value_parser = moves::parse_slots)]
    slots: Vec<(Slot, Slot)>,
    /// Show the rules as they would be, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

pub async fn run(
    client: &Client,
    root: &Path,
    command: PlacementCommand,
    format: Format,
) -> Result<()> {
    let mut shape = proved(client).await?;
    let entries = &mut shape.placement;
    let (change, dry_run) = match command {
        PlacementCommand::List => return show(client, root, &shape, format).await,
        PlacementCommand::Add(arguments) => {
            let rule = arguments.rule(client).await?;
            append(entries, &rule)?;
            let is_own = rule.institution == Some(client.institution());
            if let Some(name) = arguments.user.filter(|_| is_own && !arguments.dry_run) {
                customers::remember(client, root, vec![NewName::customer(name)]).await;
            }
            (ShapeChange::AddPlacement(Box::new(rule)), arguments.dry_run)
        }
        PlacementCommand::End { rule, dry_run } => {
            let entry = entries.iter_mut().find(|entry| entry.number == rule);
            let unknown = || format!("there is no rule {rule}: see `placement list`");
            entry.with_context(unknown)?.is_ended = true;
            (ShapeChange::EndPlacement(rule), dry_run)
        }
    };
    check_first_use(client).await?;
    if dry_run {
        tell("Nothing is changed. The rules would be:");
    } else {
        apply(client, root, AdminAction::ChangeShape(change)).await?;
        shape = proved(client).await.context("the change was made, but cannot be read")?;
    }
    show(client, root, &shape, format).await
}

/// An account stays in its slot, so a mistyped purpose must not pass.
pub async fn check_purpose(client: &Client, purpose: AccountName) -> Result<()> {
    ensure!(
        proved(client).await?.placement.iter().any(|entry| entry.rule.purpose == Some(purpose)),
        "no rule names the purpose {purpose}: see `placement list`"
    );
    Ok(())
}

async fn proved(client: &Client) -> Result<Box<ShapeProof>> {
    if_known(client.admin().prove_shape().await)?.flatten().context(OLD_RULES)
}

fn append(entries: &mut Vec<PlacementEntry>, rule: &Placement) -> Result<()> {
    if let Some(same) = entries.iter().find(|entry| !entry.is_ended && entry.rule == *rule) {
        tell(&format!("Rule {} says this already.", same.number));
        return Ok(());
    }
    ensure!(
        entries.len() < PLACEMENT_RULES_MAX,
        "a cluster has at most {PLACEMENT_RULES_MAX} placement rules, ended ones included"
    );
    let number = entries.len() as u64 + 1;
    entries.push(PlacementEntry { number, rule: rule.clone(), is_ended: false });
    Ok(())
}

impl AddArguments {
    async fn rule(&self, client: &Client) -> Result<Placement> {
        let end = self.period.range()?.end;
        ensure!(wall_clock() < end, "--to {} has passed: the rule would never apply", iso(end));
        let institution = match &self.institution {
            Some(text) => Some(institution(client, text).await?),
            None => self.user.map(|_| client.institution()),
        };
        let usual_id = |(at, name)| client.candidates_at(at, AccountClass::User, &name).pop();
        let user = institution.zip(self.user).and_then(usual_id);
        let asset = match self.asset {
            Some(code) => Some(names::asset(client, code).await?.id),
            None => None,
        };
        let ((from, until), slots) = (self.period.ends(), self.ranges(client).await?);
        Ok(Placement { institution, user, asset, purpose: self.purpose, from, until, slots })
    }

    /// A chain stands for the slots that it has after the moves under way.
    async fn ranges(&self, client: &Client) -> Result<Vec<(Slot, Slot)>> {
        let shape = read(client).await?.value;
        let (future, known) = (moves::future_table(&shape)?, user_chains(client, &shape));
        let mut slots: BTreeSet<_> = ranges(&self.slots).flat_map(SlotRange::slots).collect();
        for chain in &self.chains {
            ensure!(
                known.iter().any(|it| it.0 == *chain),
                "there is no user chain {chain}: see `chains slots`"
            );
            let own = slots_of(&future, *chain);
            ensure!(!own.is_empty(), "chain {chain} has no slots: `chains move` gives it some");
            slots.extend(own);
        }
        let joined = SlotRange::join(slots.into_iter().map(|slot| (slot, ChainId::default())));
        ensure!(
            joined.len() <= PLACEMENT_RANGES_MAX,
            "a rule has at most {PLACEMENT_RANGES_MAX} ranges, not {}: name fewer by --slots",
            joined.len()
        );
        Ok(joined.iter().map(|range| (range.first, range.last)).collect())
    }
}

async fn institution(client: &Client, text: &str) -> Result<InstitutionId> {
    match names::institutions(client, text).await?[..] {
        [only] => Ok(only),
        [] => bail!("there is no institution {text}: see `institutions list`"),
        _ => bail!("{text} stands for several institutions: see `institutions list`"),
    }
}

/// Their chain has no meaning.
fn ranges(slots: &[(Slot, Slot)]) -> impl Iterator<Item = SlotRange> {
    slots.iter().map(|&(first, last)| SlotRange { first, last, chain: ChainId::default() })
}

fn status(entry: &PlacementEntry) -> &'static str {
    let now = wall_clock();
    match entry.rule.from {
        _ if entry.is_in_force(now) => "active",
        Some(from) if now < from && !entry.is_ended => "scheduled",
        _ => "ended",
    }
}

async fn show(client: &Client, root: &Path, shape: &ShapeProof, format: Format) -> Result<()> {
    if shape.placement.is_empty() && format == Format::Table {
        tell("There are no rules: new accounts are spread over all slots.");
        return Ok(());
    }
    let mut labels = labels(client, root);
    let (mut rows, mut documents) = (Rows::new(COLUMNS), Vec::new());
    for entry @ PlacementEntry { number, rule, .. } in &shape.placement {
        let user = match rule.user {
            Some(user) => Some(labels.of(user).await?),
            None => None,
        };
        let (status, asset) = (status(entry), rule.asset.map(|asset| currency(client, asset)));
        let (from, until) = (rule.from.map(iso), rule.until.map(iso));
        let owned = shape.routes.routes.user_ranges().iter();
        let shared = owned.filter(|own| ranges(&rule.slots).any(|it| own.within(it).is_some()));
        let chains: BTreeSet<_> = shared.map(|own| own.chain).collect();
        let slots: Vec<_> = ranges(&rule.slots).map(|range| range.to_string()).collect();
        documents.push(json!({
            "rule": number, "status": status, "institution": rule.institution, "user": user,
            "asset": asset, "purpose": rule.purpose, "from": from, "until": until,
            "chains": chains, "slots": slots,
        }));
        rows.push(cells![
            number.to_string(),
            status,
            rule.institution.map(|id| id.to_string()),
            user,
            asset,
            rule.purpose.map(|word| word.to_string()),
            from,
            until,
            chains.iter().map(ChainId::to_string).collect::<Vec<_>>().join(","),
            slots.join(","),
        ]);
    }
    print(format, &rows, &documents)
}
