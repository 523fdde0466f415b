//! Where a charter does not yet keep one member from using another's name.

use super::Finding;
use crate::status::view::{ClusterView, State};

pub fn of(view: &ClusterView) -> Vec<Finding> {
    let nodes = view.active_processes().filter_map(|it| it.status.as_ref());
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
    let ready = view.active_processes().filter(|it| it.state == State::Ready);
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
    let present = ledgers.iter().find_map(|it| it.anchor.as_ref());
    shared.chain(present.into_iter().flat_map(|it| anchors(view, it))).chain(behind).collect()
}

fn anchors(view: &ClusterView, present: &str) -> impl Iterator<Item = Finding> {
    let names = |has_one: bool| {
        let differs = |anchor: Option<&str>| anchor.is_some() == has_one && anchor != Some(present);
        let all = view.active_processes();
        let found =
            all.filter(|it| it.status.as_ref().is_some_and(|it| differs(it.anchor.as_deref())));
        let names: Vec<_> = found.map(|it| it.name.as_str()).collect();
        (!names.is_empty()).then(|| names.join(", "))
    };
    let missing = names(false).map(|names| {
        let text = format!(
            "The charter does not protect {names}: without an anchor, every CA of ca.pem certifies anyone."
        );
        Finding::warning("no anchor".to_owned(), text)
    });
    let other = names(true).map(|names| {
        let text = format!(
            "The anchor of {names} is not that of the HF chain's present validators and epoch, so a \
             forged or lost list of CAs could count."
        );
        Finding::warning("other anchor".to_owned(), text)
    });
    missing.into_iter().chain(other).map(|it| it.with_command("tributary charter anchor"))
}
