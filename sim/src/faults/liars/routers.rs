//! A lying router uses a route table that is old or made up, and signs orders that were never
//! placed. A lying validator proves a false table to others.

use tributary_chain::Batch;
use tributary_chain::batch::OwnerSignature;
use tributary_ledger::RoutesProof;
use tributary_routing::RouteTable;
use tributary_types::{Hash, InstitutionId};

use super::lying_validator;
use crate::cluster::{Cluster, SHOPS, institution_key};
use crate::context::Context;
use crate::runtime::prng::{Chance, Prng};

/// A router signs with a key that was added later, if there is one.
const FURTHER_KEY: Chance = Chance::percent(30);
/// The lying router uses a false table.
const MISROUTES: Chance = Chance::percent(40);
/// The lying router signs something that was not ordered.
const MISSIGNS: Chance = Chance::percent(4);
/// A lying validator sends a false table with a false proof.
const MISPROVES: Chance = Chance::percent(60);
/// An honest router starts with an old table.
const OLD_TABLE: Chance = Chance::percent(50);

/// The first table of a router, and whether it is the one of the genesis. An old one is made up, with
/// a lower version.
#[must_use]
pub fn first_table(router: u16, context: &Context) -> (RouteTable, bool) {
    let cluster = &context.cluster;
    let routes = &cluster.genesis.routes;
    let mut prng = Prng::new(context.scenario.seed).fork_nth("table", u64::from(router));
    let is_old = context.scenario.profile.liars.router && router > 0 && prng.happens(OLD_TABLE);
    // With a single user chain, that chain always owned all slots.
    let is_old = is_old && cluster.users.len() > 1;
    let old = is_old.then(|| other_table(cluster, routes.version() - 1, &mut prng)).flatten();
    old.map_or_else(|| (routes.clone(), true), |old| (old, false))
}

/// The false table that a lying router uses for this submission, if any.
pub fn table(router: u16, context: &mut Context) -> Option<RouteTable> {
    let lies = context.scenario.profile.liars.router && router == 0;
    if !lies || context.healing || !context.liar_prng.happens(MISROUTES) {
        return None;
    }
    let version = context.liar_prng.between(1, 9);
    context.trace.count("lie: a router uses another table");
    other_table(&context.cluster, version, &mut context.liar_prng)
}

/// A table in which every user slot belongs to another chain.
fn other_table(cluster: &Cluster, version: u64, prng: &mut Prng) -> Option<RouteTable> {
    let mut users = cluster.users.clone();
    let mut hf = cluster.hf;
    let by = 1 + prng.index(users.len().saturating_sub(1));
    match users.len() {
        1 => std::mem::swap(&mut users[0], &mut hf),
        length => users.rotate_left(by % length),
    }
    RouteTable::even(version, &users, hf).ok()
}

/// The answer of a node to a request for the route table, which may be forged.
pub fn proof(validator: u16, honest: RoutesProof, context: &mut Context) -> RoutesProof {
    let liar = lying_validator(&honest.header, context).filter(|liar| liar.number == validator);
    let Some(liar) = liar.filter(|_| !context.healing && context.liar_prng.happens(MISPROVES))
    else {
        return honest;
    };
    let Context { cluster, liar_prng: prng, .. } = context;
    let version = honest.routes.version() + prng.below(4) - 1;
    let Some(routes) = other_table(cluster, version, prng) else { return honest };
    let mut lie = RoutesProof { routes, ..honest };
    let drawn = prng.below(5);
    if drawn > 0 {
        lie.parts.routes = lie.routes.hash();
    }
    if drawn > 1 {
        lie.header.state_root = lie.parts.root();
    }
    let hash = lie.header.hash(&cluster.hash);
    match drawn {
        3 => lie.certificate.votes.fill(liar.sign(&hash)),
        4 => lie.certificate.votes = liar.sign_for_all(&hash),
        _ => {}
    }
    context.trace.count("lie: a table with an invalid proof");
    lie
}

/// The number of the key with which a router signs.
pub fn key_number(institution: InstitutionId, context: &mut Context) -> u16 {
    let most = context.orders.further_keys;
    if institution != SHOPS || most == 0 || !context.liar_prng.happens(FURTHER_KEY) {
        return 0;
    }
    u16::try_from(context.liar_prng.between(1, u64::from(most))).unwrap_or(0)
}

/// The batch of a router, which may be forged: empty, for another chain, or with an owner signature
/// for a payment that does not exist.
pub fn signed(router: u16, honest: Batch, context: &mut Context) -> Batch {
    let lies = context.scenario.profile.liars.router && router == 0;
    if !lies || context.healing || !context.liar_prng.happens(MISSIGNS) {
        return honest;
    }
    let mut batch = honest;
    let key = institution_key(batch.institution, 0);
    match context.liar_prng.below(3) {
        0 => (batch.payments, batch.owner_signatures, batch.terms) = Default::default(),
        1 => batch.chain = *context.liar_prng.pick(&context.cluster.chains).unwrap_or(&batch.chain),
        _ => {
            let signature = key.sign(&Hash::ZERO);
            let payment = u32::try_from(batch.payments.len()).unwrap_or(u32::MAX);
            batch.owner_signatures.push(OwnerSignature { payment, signature });
        }
    }
    batch.signed(&context.cluster.hash, &key)
}
