//! Says in words what a change of policies, regulators or quotas does. It leaves out no field.

use tributary_client::Charter;
use tributary_client::compliance::{
    ComplianceChange, Consequence, PolicyId, PolicyVersion, QuotaChange, Regulator, Release, Scope,
};

use super::words::{in_currency, list, name};
use crate::features::compliance::policy::{Names, share_text, write};

pub fn effect(change: &ComplianceChange, charter: Option<&Charter>, names: &Names) -> String {
    match change {
        ComplianceChange::Publish(PolicyVersion { policy, version, rules }) => {
            let file = write(rules, names);
            let lines = file.lines().filter(|it| !it.is_empty()).map(|it| format!("\n  {it}"));
            let fees = rules.iter().filter_map(|rule| {
                let Consequence::Fee(fee) = &rule.then else { return None };
                let owner = name(fee.merchant.institution(), charter);
                Some(format!(
                    "\n  The fee {:?} goes to an account at {owner}.",
                    rule.name.to_string()
                ))
            });
            format!(
                "Publish version {version} of {}. No account has it before its release.{}",
                of_policy(*policy, charter),
                lines.chain(fees).collect::<String>()
            )
        }
        ComplianceChange::Release(release) => of_release(release, charter, names),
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

fn of_release(release: &Release, charter: Option<&Charter>, names: &Names) -> String {
    let Release { policy, scope: Scope { asset, institution, slots }, version, canary } = *release;
    let policy = of_policy(policy, charter);
    let scope = [
        institution.map(|it| format!(" of {}", name(it, charter))),
        asset.map(|it| in_currency(it, names)),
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
