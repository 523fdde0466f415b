//! Says in words what a change of clearing does. It leaves out no field.

use tributary_client::{Backing, Charter, ClearingChange, Money, Opening};

use super::words::{list, name};

pub fn effect(change: &ClearingChange, charter: Option<&Charter>) -> String {
    let backing = |asset, backing: &Backing| match *backing {
        Backing::Agent(agent) => format!(
            "Its settlement agent is {}, which alone confirms every member's cover, also its own.",
            name(agent, charter)
        ),
        Backing::Issuer((issuer, supply)) => {
            format!(
                "Only {} issues it, up to {}.",
                name(issuer, charter),
                Money::new(supply, asset)
            )
        }
    };
    match change {
        ClearingChange::AddAsset((it, by)) => format!(
            "Add {} with {} decimals, as asset {}. {}",
            it.code,
            it.scale,
            it.id,
            backing(it, by)
        ),
        ClearingChange::SetBacking((it, by)) => format!("Change {}. {}", it.code, backing(it, by)),
        ClearingChange::Enforce(it) => format!(
            "Refuse payments in {} that exceed a member's cover. This cannot be undone.",
            it.code
        ),
        ClearingChange::EnterOpening(opening) => of_opening(opening, charter),
    }
}

fn of_opening(Opening { chains, assets }: &Opening, charter: Option<&Charter>) -> String {
    let chains =
        list(chains.iter().map(|(chain, height)| format!("block {height} of chain {chain}")));
    let mut lines = vec![format!(
        "Enter the opening positions up to {chains}. This cannot be repeated or undone."
    )];
    for (asset, positions) in assets {
        lines.extend(positions.iter().map(|it| {
            format!(
                "{} has paid others {} and received {}.",
                name(it.institution, charter),
                Money::new(it.paid, asset),
                Money::new(it.received, asset)
            )
        }));
    }
    lines.join("\n")
}
