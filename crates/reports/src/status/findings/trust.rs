//! Where a charter does not yet keep one member from using another's name.

use super::Finding;
use crate::status::view::{ClusterView, State};

pub fn of(view: &ClusterView) -> Vec<Finding> {
    let nodes = view.processes.iter().filter_map(|it| it.status.as_ref());
    let newest = nodes.filter(|it| it.node.is_some()).max_by_key(|it| it.trust_serial);
    let Some(newest) = newest else { return Vec::new() };
    let shared = newest.shared_cas.iter().map(|names| {
        let names = names.join(", ");
        let text = format!(
            "{names} share a CA, whose holder can spend the money of their customers. Each needs a CA \
             of its own."
        );
        Finding::warning(format!("shared CA {names}"), text).with_command("tributary charter trust")
    });
    let ready = view.processes.iter().filter(|it| it.state == State::Ready);
    let told = view.chains.iter().filter(|it| !it.ledger_is_from_router);
    let ledgers: Vec<_> = told.filter_map(|it| it.ledger.as_ref()).collect();
    let lacks_charter =
        ledgers.len() == view.chains.len() && ledgers.iter().all(|it| !it.has_charter);
    let wanted = ledgers.iter().find_map(|it| it.trust_list);
    let behind = ready.filter(|it| {
        (wanted.is_some() || lacks_charter)
            && it.status.as_ref().and_then(|it| it.trust_list) != wanted
    });
    let behind = behind.map(|process| {
        let name = &process.name;
        let text = format!(
            "{name} applies another list of CAs than the ledger has. If this lasts, upgrade it, or \
             read its log."
        );
        Finding::warning(format!("trust list {name}"), text)
    });
    shared.chain(behind).collect()
}
