//! What a router tells: the registered keys, and the chains whose nodes do not tell enough, because
//! their program is older or their HTTP port is closed to this machine.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use tokio::time::{Instant, timeout_at};
use tributary_client::{
    Access, AsOf, AskError, ChainEngine, ChainEvidence, ChainId, ChainOverview, ChainStatus,
    Client, InstitutionEntry, InstitutionId, MemberCas, RulesView, TrustList,
};
use tributary_service::limits::{Limit, LimitUse};
use tributary_service::status::LedgerReport;

use super::clearing;
use super::findings::Finding;

/// From this version of the rules on, references have room of their own beside the keys.
const REFERENCES_RULES: u64 = 8;

/// Whatever was not answered in time is missing.
#[derive(Debug, Default)]
pub struct RouterAnswers {
    /// The institution of the front-end that has asked.
    pub own: Option<InstitutionId>,
    pub institutions: Option<Vec<InstitutionEntry>>,
    pub chains: Vec<ChainOverview>,
    /// The chains of the genesis, and those with slots.
    pub lasting: Option<Vec<ChainId>>,
    pub cancelled: Vec<ChainId>,
    /// A limit that names no institution counts what all institutions have together.
    pub ledgers: BTreeMap<ChainId, LedgerReport>,
    pub clearing: Vec<Finding>,
    pub engines: Vec<(ChainEngine, ChainEvidence)>,
    /// Says whose each node is. `None` if there is only one institution.
    pub owners: Option<TrustList>,
}

/// It stops asking about chains when `nodes_suffice` returns true.
pub async fn ask(
    client: &Client,
    deadline: Instant,
    nodes_suffice: impl Future<Output = bool>,
) -> RouterAnswers {
    let of_chains = async {
        tokio::join!(
            answer(deadline, client.admin().chains()),
            ledgers(client, deadline),
            Box::pin(engines(client, deadline))
        )
    };
    let of_chains = async {
        tokio::select! {
            true = nodes_suffice => Default::default(),
            told = of_chains => told,
        }
    };
    let ((institutions, owners), shape, clearing, (chains, mut ledgers, engines)) = tokio::join!(
        institutions(client, deadline),
        answer(deadline, Box::pin(client.admin().prove_shape())),
        answer(deadline, Box::pin(clearing::findings(client))),
        of_chains
    );
    if let Some([only]) = institutions.as_deref() {
        for ledger in ledgers.values_mut() {
            // The count of keys then includes the references, so it cannot show that a limit is reached.
            let has_references = ledger.rules_in_use.is_none_or(|it| it >= REFERENCES_RULES);
            let is_exact = |it: &&mut LimitUse| !has_references || it.limit != Limit::KEYS.name;
            ledger.limits.iter_mut().filter(is_exact).for_each(|it| it.institution = Some(only.id));
        }
    }
    let (own, chains) = (
        (client.access() != Access::Auditor).then(|| client.institution()),
        chains.unwrap_or_default(),
    );
    let first = client.genesis().chains.iter().map(|it| it.id);
    let added = shape.flatten().into_iter().flat_map(|proof| proof.added);
    RouterAnswers {
        cancelled: added.filter(|it| it.status == ChainStatus::Cancelled).map(|it| it.id).collect(),
        lasting: Some(first.chain(client.routes().user_chains()).collect()),
        own,
        institutions,
        chains,
        ledgers,
        clearing: clearing.unwrap_or_default(),
        engines,
        owners,
    }
}

/// Without a charter, only the name of a node tells whose it is.
async fn institutions(
    client: &Client,
    deadline: Instant,
) -> (Option<Vec<InstitutionEntry>>, Option<TrustList>) {
    let all = answer(deadline, client.institutions()).await;
    let Some(several @ [_, _, ..]) = all.as_deref() else { return (all, None) };
    let charter = answer(deadline, client.admin().charter(client.genesis().hf_chain())).await;
    let members =
        several.iter().map(|it| MemberCas { institution: it.id, name: it.name, cas: Vec::new() });
    let by_names = TrustList { members: members.collect(), ..TrustList::default() };
    (all, Some(charter.flatten().map_or(by_names, |it| it.trust)))
}

async fn engines(client: &Client, deadline: Instant) -> Vec<(ChainEngine, ChainEvidence)> {
    let engines = answer(deadline, client.admin().engines()).await.unwrap_or_default();
    // A chain that does not answer must leave time to verify without it.
    let client = &client.with_deadline(deadline.saturating_duration_since(Instant::now()) / 2);
    let with_evidence = |engine: ChainEngine| async move {
        let evidence = timeout_at(deadline, client.admin().evidence(&engine)).await;
        (engine, evidence.unwrap_or_default())
    };
    join_all(engines.into_iter().map(with_evidence)).await
}

async fn ledgers(client: &Client, deadline: Instant) -> BTreeMap<ChainId, LedgerReport> {
    let validators = |chain| answer(deadline, client.admin().validators(chain));
    let validators = join_all(client.chain_ids().into_iter().map(validators));
    let (validators, rules) = tokio::join!(validators, answer(deadline, client.admin().rules()));
    let mut ledgers = BTreeMap::new();
    for AsOf { chain, value, .. } in validators.into_iter().flatten() {
        let (now, first) = (value.validators, client.genesis().validator_set(chain));
        let validators_most = now.most(first.as_ref().unwrap_or(&now.set));
        let mut report =
            LedgerReport { validators: now.numbers, validators_most, ..Default::default() };
        if let Some(rules) = rules.iter().flatten().find(|it| it.chain == chain) {
            let has_users = chain != client.genesis().hf_chain();
            let is_in_use = !has_users || client.routes().user_chains().contains(&chain);
            report.rules_in_use = is_in_use.then_some(rules.value.version);
            add_rules(&mut report, &rules.value, has_users);
        }
        ledgers.insert(chain, report);
    }
    ledgers
}

fn add_rules(report: &mut LedgerReport, rules: &RulesView, has_users: bool) {
    report.lacks_terms = rules.limits.is_none();
    let Some(limits) = rules.limits else { return };
    report.limits.push(Limit::KEYS.at(rules.keys, limits.keys_max));
    if has_users {
        report.limits.push(Limit::HOLDS.at(rules.holds, limits.holds_max));
        report.limits.push(Limit::REFUNDED.at(rules.refunded, limits.refunded_max));
    }
}

/// A chain that does not answer has a finding of its own, and the first release refuses most of
/// these questions.
async fn answer<T>(
    deadline: Instant,
    question: impl Future<Output = Result<T, AskError>>,
) -> Option<T> {
    let answer = timeout_at(deadline, question).await.ok()?;
    answer.inspect_err(|error| tracing::debug!(%error, "the router gave no answer")).ok()
}
