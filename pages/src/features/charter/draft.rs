//! Makes the actions of a proposal from the fields of a form, with the checks of the same command.

use std::fmt::Display;
use std::str::FromStr;

use tributary_client::{
    ActionClass, AdminAction, AssetCode, AssetEntry, ChainId, ChangeValidators, CharterChange,
    EngineKind, EngineStage, NewValidator, PublicKey, RegistryChange, Requirement, Requirements,
    RulesError, SetRules, TermLimits, ValidatorChange, ValidatorOrder,
};
use tributary_reports::currencies::{self, DECIMALS_MAX};
use tributary_reports::status::stops;
use tributary_reports::times::{parse_key_period, parse_period};
use tributary_reports::validators::{DECLARE_BFT, check_plan, plan, plan_switch};
use tributary_types::millis;

use super::{failure, of_chain, patient_client};
use crate::operator::abort;
use crate::visit::{Failure, Outcome, Visit, sentence};

pub struct Draft {
    pub actions: Vec<AdminAction>,
    /// What follows `tributary propose --` for the same. It has only values that were parsed.
    pub command: String,
    pub warnings: Vec<String>,
}

pub struct Limit {
    /// Its name in `rules set`.
    pub option: &'static str,
    pub title: &'static str,
    parse: fn(&str) -> Result<u64, String>,
    field: fn(&mut TermLimits) -> &mut u64,
}

pub const LIMITS: [Limit; 6] = [
    Limit { option: "keys-max", title: "Most keys", parse: count, field: |it| &mut it.keys_max },
    Limit {
        option: "key-period-max",
        title: "Longest period of a key",
        parse: |text| parse_key_period(text).map(millis),
        field: |it| &mut it.key_ms_max,
    },
    Limit {
        option: "holds-max",
        title: "Most open holds",
        parse: count,
        field: |it| &mut it.holds_max,
    },
    Limit {
        option: "hold-period-max",
        title: "Longest hold",
        parse: period,
        field: |it| &mut it.hold_ms_max,
    },
    Limit {
        option: "refunded-max",
        title: "Most payments with refunds",
        parse: count,
        field: |it| &mut it.refunded_max,
    },
    Limit {
        option: "refund-period",
        title: "Period for refunds",
        parse: period,
        field: |it| &mut it.refund_period_ms,
    },
];

impl Draft {
    pub async fn in_address(visit: &Visit) -> Outcome<Self> {
        match visit.segment::<String>("change")?.as_str() {
            "asset" => asset(visit).await,
            "limit" => limit(visit).await,
            "validators" => validators(visit).await,
            "engine" => engine(visit).await,
            "amendment" => amendment(visit).await,
            "upgrade" => upgrade(visit).await,
            "abort" => {
                let order = abort::Order::in_address(visit).await?;
                let warnings = vec![order.effect.to_owned()];
                Ok(Self { actions: vec![order.action], command: order.command, warnings })
            }
            _ => Err(Failure::not_found("There is no such page.")),
        }
    }
}

pub fn needs_charter() -> Failure {
    Failure::wrong("This cluster has no charter, so nothing can be proposed.")
}

async fn upgrade(visit: &Visit) -> Outcome<Draft> {
    let client = patient_client(visit);
    let mut draft =
        of_rules(client.admin().orders_for_upgrade().await, "rules upgrade".to_owned())?;
    draft.warnings.push("There is no way back to older rules or programs.".to_owned());
    let hf_chain = client.genesis().hf_chain();
    for chain in client.chain_ids() {
        if chain != hf_chain && client.admin().charter(chain).await?.is_none() {
            draft.actions.retain(|it| it.chain(hf_chain) != chain);
            draft.warnings.push(format!(
                "Chain {chain} has not received the charter. The former operator must upgrade it."
            ));
        }
    }
    Ok(draft)
}

async fn asset(visit: &Visit) -> Outcome<Draft> {
    let code = visit.parsed_by("code", |text| text.to_ascii_uppercase().parse::<AssetCode>())?;
    let (code, given) = (code.ok_or_else(|| missing("code"))?, visit.parsed::<u8>("decimals")?);
    if given > Some(DECIMALS_MAX) {
        return Err(Failure::wrong(format!("An asset has at most {DECIMALS_MAX} decimals.")));
    }
    let assets = visit.client.assets().await?;
    if assets.iter().any(|it| it.code == code) {
        return Err(Failure::wrong(format!("The cluster has {code} already.")));
    }
    let (scale, doubt) = currencies::choose(code, given)
        .map_err(|reason| Failure::wrong(format!("{reason} To add {code}, give its decimals.")))?;
    let next = currencies::number(&visit.client, &assets, code).await?;
    let id = next.ok_or_else(|| Failure::wrong("The highest number is taken."))?;
    Ok(Draft {
        actions: vec![AdminAction::Register(RegistryChange::Asset(AssetEntry { id, code, scale }))],
        command: format!("assets add {code} --decimals {scale}"),
        warnings: doubt.into_iter().chain([currencies::PERMANENT.to_owned()]).collect(),
    })
}

async fn limit(visit: &Visit) -> Outcome<Draft> {
    let (option, text) = (required::<String>(visit, "limit")?, required::<String>(visit, "value")?);
    let limit = LIMITS.into_iter().find(|it| it.option == option);
    let limit = limit.ok_or_else(|| Failure::wrong("There is no such limit."))?;
    let value = (limit.parse)(&text).map_err(|rule| Failure::wrong(sentence(&rule)))?;
    let orders = visit.client.admin().orders_for_limits(|all| *(limit.field)(all) = value).await;
    of_rules(orders, format!("rules set --{option} {text}"))
}

async fn validators(visit: &Visit) -> Outcome<Draft> {
    let chain = ChainId::new(required(visit, "chain")?);
    let (key, remove) = (visit.parsed::<PublicKey>("joins")?, visit.parsed::<u16>("leaves")?);
    let verb = match (key, remove) {
        (Some(key), Some(number)) => format!("replace {number} --public-key {key}"),
        (Some(key), None) => format!("add --public-key {key}"),
        (None, Some(number)) => format!("remove {number}"),
        (None, None) => {
            return Err(Failure::wrong("Name a validator that joins, one that leaves, or both."));
        }
    };
    let now = visit.client.admin().validators(chain).await?.value.validators;
    if key.is_some() && now.all().any(|number| now.key_of(number) == key) {
        return Err(Failure::wrong(
            "A validator of this chain has that key. A new one needs a new key.",
        ));
    }
    if remove.is_some_and(|number| now.has_left(number)) {
        return Err(Failure::wrong("That validator has left already."));
    }
    let add = key.map(|key| NewValidator { number: now.next_number, key });
    let joining = add.map(|it| it.number);
    let engine = visit.client.admin().engine(chain).await?;
    check_plan(&engine, &now, joining, remove).map_err(failure)?;
    if let Some(leaving) = remove {
        let sample = visit.site.watch.sample().await;
        stops::check_can_leave(&sample.view, chain, leaving).map_err(failure)?;
    }
    let order = ValidatorOrder::Change(ValidatorChange { add, remove });
    Ok(Draft {
        actions: vec![AdminAction::ChangeValidators(ChangeValidators { chain, order })],
        command: format!("validators {verb} --chain {chain}"),
        warnings: vec![plan(&engine, &now, joining, remove)],
    })
}

async fn engine(visit: &Visit) -> Outcome<Draft> {
    let (chain, client) = (ChainId::new(required(visit, "chain")?), patient_client(visit));
    let rules = client.admin().rules_where(|it| it == chain).await?.pop();
    let rules = rules.ok_or_else(|| Failure::wrong("There is no such chain."))?;
    let now = client.admin().engine(chain).await?;
    if now.stage != EngineStage::Raft {
        return Err(Failure::wrong("That chain runs bft, or its switch is ordered already."));
    }
    let effect = plan_switch(&client, &now, rules.value.version).await.map_err(failure)?;
    let routers =
        "First upgrade every member's routers, and give them the topology with all validators.";
    let mut warnings = vec![effect, routers.to_owned()];
    let sample = visit.site.watch.sample().await;
    if sample.topology.nodes.is_empty() {
        warnings.push(format!("Also, {DECLARE_BFT} The command of this proposal sees to that."));
    } else if !sample.topology.uses_bft {
        return Err(Failure::wrong(format!(
            "A cluster's first switch also changes its topology, which a page cannot do. Run \
             `tributary propose -- chains engine {chain} bft`."
        )));
    }
    let order = ValidatorOrder::Engine(EngineKind::Bft);
    Ok(Draft {
        actions: vec![AdminAction::ChangeValidators(ChangeValidators { chain, order })],
        command: format!("chains engine {chain} bft"),
        warnings,
    })
}

async fn amendment(visit: &Visit) -> Outcome<Draft> {
    let (name, threshold) =
        (required::<String>(visit, "class")?, required::<u16>(visit, "approvals")?);
    let class = ActionClass::ALL.into_iter().find(|it| it.name() == name);
    let class = class.ok_or_else(|| Failure::wrong("There is no such class."))?;
    let delay_ms =
        visit.parsed_by("delay", |text| if text == "0" { Ok(0) } else { period(text) })?;
    let charter =
        of_chain(visit, visit.client.genesis().hf_chain()).await?.ok_or_else(needs_charter)?;
    let old = &charter.requirements;
    let wanted = Requirement { threshold, delay_ms: delay_ms.unwrap_or(old.of(class).delay_ms) };
    let new = Requirements::new(|it| if it == class { wanted } else { old.of(it) });
    new.validate(charter.members.len()).map_err(|it| Failure::wrong(sentence(&it.to_string())))?;
    let delay = visit.text("delay").map(|text| format!(":{text}")).unwrap_or_default();
    Ok(Draft {
        actions: if new == *old { Vec::new() } else { vec![CharterChange::Amend(new).into()] },
        command: format!("charter amend {name}={threshold}{delay}"),
        warnings: vec!["An amendment ends all other open proposals.".to_owned()],
    })
}

fn of_rules(orders: Result<Vec<SetRules>, RulesError>, command: String) -> Outcome<Draft> {
    let orders = orders.map_err(|error| match error {
        RulesError::Ask(error) => error.into(),
        error => failure(error.into()),
    })?;
    let actions = orders.into_iter().map(AdminAction::SetRules).collect();
    Ok(Draft { actions, command, warnings: Vec::new() })
}

fn required<T: FromStr<Err: Display>>(visit: &Visit, name: &str) -> Outcome<T> {
    visit.parsed(name)?.ok_or_else(|| missing(name))
}

fn missing(name: &str) -> Failure {
    Failure::wrong(format!("“{name}” is missing."))
}

fn count(text: &str) -> Result<u64, String> {
    text.parse().map_err(|_| "this limit is a whole number".to_owned())
}

fn period(text: &str) -> Result<u64, String> {
    parse_period(text).map(millis)
}
