//! Warns before a member's room for proposals is full.
//!
//! A chain does not tell how much room is taken, so this adds up the member's current proposals and its
//! acts of the last day. It misses a proposal that has expired unused in less than a day.

use tributary_client::{Act, AsOf, Client, GovernanceView, InstitutionId, wall_clock};
use tributary_ledger::limits::{PROPOSAL_KEPT_MS_MIN, PROPOSALS_BYTES_MAX};
use tributary_types::Encode as _;

use super::proposals::Chains;
use super::words;

const WARNING_PERCENT: usize = 75;
/// What a chain counts for a proposal beside its resolution.
const VOTES_BYTES: usize = 1_536;

/// A sentence for each chain on which the client's institution has little room left.
pub async fn warnings(client: &Client, chains: &Chains) -> Vec<String> {
    let (member, mut all) = (client.institution(), Vec::new());
    let name = words::name(member, chains.charter());
    for (chain, view) in chains.views.iter().filter(|(_, view)| view.value.charter.is_some()) {
        let acts = client.admin().acts(*chain).await;
        match acts.map(|acts| 100 * used_bytes(view, &acts, member) / PROPOSALS_BYTES_MAX) {
            Ok(..WARNING_PERCENT) => {}
            Ok(percent) => all.push(format!(
                "on chain {chain}, {name} has used about {} % of its room for proposals. Once that is \
                 full, it can propose only changes of its own keys. A proposal takes room until it \
                 expires, and for at least a day.",
                percent.min(100)
            )),
            Err(error) => all.push(format!("the room for proposals on chain {chain} is not known: {error}")),
        }
    }
    all
}

fn used_bytes(view: &AsOf<GovernanceView>, acts: &[Act], member: InstitutionId) -> usize {
    let (now, view) = (view.time.max(wall_clock()), &view.value);
    let version = view.charter.as_ref().map_or(0, |charter| charter.version);
    let proposals = || view.proposals.iter().map(|(proposal, _)| proposal);
    let current = proposals()
        .filter(|it| {
            (it.proposer, it.resolution.charter, it.resolution.epoch)
                == (member, version, view.epoch)
        })
        .filter(|it| now < it.resolution.expires.max(it.proposed.plus_ms(PROPOSAL_KEPT_MS_MIN)))
        .map(|it| it.resolution.to_bytes().len());
    let expired = acts
        .iter()
        .filter(|act| {
            now < act.time.plus_ms(PROPOSAL_KEPT_MS_MIN) && act.signers.first() == Some(&member)
        })
        .filter(|act| proposals().all(|it| it.hash != act.resolution))
        .map(|act| act.to_bytes().len());
    current.chain(expired).map(|bytes| VOTES_BYTES + bytes).sum()
}
