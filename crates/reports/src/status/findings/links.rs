//! Broken links. All detours between the same two machines are one finding.

use std::collections::BTreeMap;

use super::Finding;
use crate::status::view::ClusterView;

pub(super) fn of(view: &ClusterView) -> impl Iterator<Item = Finding> {
    let mut links = BTreeMap::<_, Vec<_>>::new();
    for process in &view.processes {
        let (name, here) = (&process.name, process.http.ip());
        for (node, through) in process.status.iter().flat_map(|status| &status.detours) {
            if view.process(node).is_some_and(|it| it.is_down()) {
                continue;
            }
            let mut ends = match view.process(node).map(|it| it.http.ip()) {
                Some(there) if there != here && !there.is_unspecified() => {
                    [here, there].map(|it| it.to_string())
                }
                _ => [name.clone(), node.clone()],
            };
            ends.sort();
            links.entry(ends).or_default().push(format!("{name} reaches {node} through {through}"));
        }
    }
    links.into_iter().map(|([one, other], detours)| {
        let text = format!(
            "the link between {one} and {other} is broken: {}. Check that UDP passes in both \
             directions, and stop no machine until then.",
            match detours.as_slice() {
                [first, _, _, ..] => format!("{first}, and {} more detours", detours.len() - 1),
                few => few.join(", and "),
            }
        );
        Finding::warning(format!("link {one} {other}"), text)
    })
}
