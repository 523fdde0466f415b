//! The CAs, assigned names and auditors of a charter.

use std::collections::BTreeSet;

use tributary_chain::charter::MemberKeys;
use tributary_chain::trust::{MemberCas, TrustChange, TrustList};

/// These members have exactly the CAs that they list.
pub(super) fn bind(list: &mut TrustList, listed: &[MemberKeys]) {
    list.members.retain(|old| listed.iter().all(|new| new.member.institution != old.institution));
    list.members.extend(listed.iter().map(|MemberKeys { member, cas, .. }| MemberCas {
        institution: member.institution,
        name: member.name,
        cas: cas.clone(),
    }));
    list.members.sort_by_key(|it| it.institution);
}

/// Whether a new member's name is that of another one, with a hyphen and more.
pub(super) fn takes_names(list: &TrustList, listed: &[MemberKeys]) -> bool {
    let is_member = |name: &str| list.members.iter().any(|it| it.name.as_str() == name);
    let mut new = listed.iter().map(|it| it.member.name.as_str()).filter(|name| !is_member(name));
    new.any(|name| name.match_indices('-').any(|(end, _)| is_member(&name[..end])))
}

/// `None` if the change is refused.
pub(super) fn change(list: &mut TrustList, change: &TrustChange) -> Option<()> {
    let TrustList { members, assignments, auditors, .. } = list;
    match change.clone() {
        TrustChange::AddCa((own, ca)) => {
            members.iter_mut().find(|it| it.institution == own)?.cas.push(ca);
        }
        TrustChange::RemoveCa((own, gone)) => {
            let member = members.iter_mut().find(|it| it.institution == own && it.cas.len() > 1)?;
            member.cas.extract_if(.., |it| it.fingerprint() == gone).next()?;
        }
        TrustChange::AddAuditor(new) => {
            auditors.retain(|old| old.name != new.name);
            auditors.push(new);
        }
        TrustChange::RemoveAuditor(gone) => {
            auditors.extract_if(.., |it| it.name == gone).next()?;
        }
        TrustChange::Assign(new) => {
            assignments.retain(|old| old.process != new.process);
            assignments.push(new);
        }
        TrustChange::Unassign(gone) => {
            assignments.extract_if(.., |it| it.process == gone).next()?;
        }
    }
    is_sound(list).then_some(())
}

pub(super) fn is_sound(TrustList { members, assignments, auditors, .. }: &TrustList) -> bool {
    let fits = |MemberCas { cas, .. }: &MemberCas| {
        are_distinct(cas.iter().map(|it| &it.der), 4)
            && cas.iter().all(|it| it.der.len() <= 3_072)
            && cas.iter().map(|it| it.der.len()).sum::<usize>() <= 6_144
    };
    members.iter().all(fits)
        && are_distinct(auditors.iter().map(|it| it.name.as_str()), 16)
        && auditors.iter().all(|it| it.ca.der.len() <= 3_072)
        && are_distinct(assignments.iter().map(|it| it.process.as_str()), 512)
        && assignments.iter().all(|it| members.iter().any(|to| to.institution == it.institution))
}

fn are_distinct<T: Ord>(items: impl ExactSizeIterator<Item = T>, most: usize) -> bool {
    items.len() <= most && items.len() == items.collect::<BTreeSet<_>>().len()
}
