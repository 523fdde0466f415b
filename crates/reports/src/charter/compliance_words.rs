//! Says in words what a change of policies, regulators or quotas does. It leaves out no field.

use tributary_client::Charter;
use tributary_client::compliance::{
    ComplianceChange, PolicyId, PolicyVersion, QuotaChange, Regulator, Release, Scope,
};

use super::words::{list, name};
use crate::policy::{Names, share_text, write};

pub fn effect(change: &ComplianceChange, charter: Option<&Charter>) -> String {
    match change {
        ComplianceChange::Publish(PolicyVersion { policy, version, rules }) => {
            let file = write(rules, &Names::default());
            let lines = file.lines().filter(|it| !it.is_empty()).map(|it| format!("\n  {it}"));
            format!(
                "Publish version {version} of {}. No account has it before its release.{}",
                of_policy(*policy, charter),
                lines.collect::<String>()
            )
        }
        ComplianceChange::Release(release) => of_release(release, charter),
        ComplianceChange::Appoint(Regulator { name: regulator, institutions, .. })
            if institutions.is_empty() =>
        {
            format!("Dismiss the regulator {regulator}. Its orders stay in force.")
        }
        ComplianceChange::Appoint(Regulator { name: regulator, signers, institutions }) => format!(
            "Appoint {regulator} as a regulator of {}.\n  It can block their accounts and seize \
             their money, with {} of the keys {}.",
            list(institutions.iter().map(|it| name(*it, charter))),
            signers.threshold,
            list(&signers.keys)
        ),
        // An institution sets the keys of its own dealers without a resolution.
        ComplianceChange::SetDealerKey(_) => "Let every institution register dealers.".to_owned(),
        ComplianceChange::SetQuota(QuotaChange { institution, quota }) => {
            let others = || "every institution without a quota of its own".to_owned();
            let holder = institution.map_or_else(others, |it| name(it, charter));
            match quota {
                None => format!("Remove the quota of {holder}."),
                Some(it) => format!(
                    "Let each chain admit {} payments and operations a second, and {} at once, of \
                     {holder}.",
                    it.per_second, it.burst
                ),
            }
        }
    }
}

fn of_policy(PolicyId { owner, name: policy }: PolicyId, charter: Option<&Charter>) -> String {
    match owner {
        None => format!("the cluster's policy {policy}"),
        Some(owner) => format!("the policy {policy} of {}", name(owner, charter)),
    }
}

fn of_release(release: &Release, charter: Option<&Charter>) -> String {
    let Release { policy, scope: Scope { asset, institution, slots }, version, canary } = *release;
    let policy = of_policy(policy, charter);
    let scope = [
        institution.map(|it| format!(" of {}", name(it, charter))),
        asset.map(|it| format!(" in asset {it}")),
        slots.map(|(first, last)| format!(" in the slots {first}-{last}")),
    ];
    let scope: String = scope.into_iter().flatten().collect();
    match (version, canary) {
        (None, None) => format!("Withdraw {policy} from all accounts."),
        (Some(version), None) => {
            format!("Give version {version} of {policy} to all accounts{scope}, and to no others.")
        }
        (_, Some(canary)) => format!(
            "Give version {} of {policy} to {} of the accounts{scope}, and {} to the rest of them.",
            canary.version,
            share_text(canary.share),
            version.map_or_else(|| "none".to_owned(), |it| format!("version {it}"))
        ),
    }
}
