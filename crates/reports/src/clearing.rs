//! Windows, wires and schemes, as the command line, the gateway and the pages show them.

mod pacs009;

use tributary_client::{
    Amount, AssetEntry, Backing, Balance, ClearingEvent, ClearingProof, HeadroomLevel, Money,
    Scheme, WindowReport, WindowTransfer, Wire, WirePurpose,
};

pub use self::pacs009::pacs009;
use crate::charter::words::list;
use crate::times::iso;
use crate::{Cell, InstitutionNames, cells};

pub const AWAITS_WIRES: &str = "the cluster was restored: until the agent has entered its wires again \
    and resumed, a transfer that looks open may have been wired already";

pub const WINDOW_COLUMNS: &[&str] = &[
    "window",
    "currency",
    "closed",
    "member",
    "paid",
    "received",
    "carried",
    "net",
    "payments_made",
    "payments_received",
    "transfer",
    "wire",
];

/// One row for each member, with a cell for each of [`WINDOW_COLUMNS`].
pub fn window_rows(
    report: &WindowReport,
    asset: &AssetEntry,
    names: &InstitutionNames,
) -> Vec<Vec<Cell>> {
    let row = |it: &WindowTransfer| {
        let (line, turnover) = (it.line, it.line.turnover);
        cells![
            line.window.to_string(),
            asset.code.as_str(),
            iso(report.closed),
            names.name(it.member),
            Money::new(turnover.paid, asset),
            Money::new(turnover.received, asset),
            Money::new(line.carried, asset),
            Money::new(line.net(), asset),
            turnover.payments_made.to_string(),
            turnover.payments_received.to_string(),
            transfer_status(it),
            it.settled.as_ref().map(|(_, wire)| wire.key.as_str()),
        ]
    };
    report.transfers.iter().map(row).collect()
}

/// `due` from a debtor; `withheld` or `released` to a creditor; `settled`; or `none` if the net amount is zero.
pub fn transfer_status(transfer: &WindowTransfer) -> &'static str {
    match transfer {
        it if it.settled.is_some() => "settled",
        it if !it.is_open() => "none",
        it if it.awaits_release() => "withheld",
        it if it.released.is_some() => "released",
        _ => "due",
    }
}

/// Such as "500.00 CHF of cover added".
pub fn wire_words(wire: &Wire, asset: &AssetEntry) -> String {
    let money = |amount: Amount| Money::new(amount, asset);
    match wire.purpose {
        WirePurpose::AddCover(amount) => format!("{} of cover added", money(amount)),
        WirePurpose::RemoveCover(amount) => format!("{} of cover removed", money(amount)),
        WirePurpose::Settle(window) => format!("window {window} settled"),
        WirePurpose::SettleByCover(window) => format!("window {window} settled through the cover"),
        WirePurpose::PaidIn(amount) => format!("{} paid in for a lost window", money(amount)),
        WirePurpose::PaidOut(amount) => format!("{} paid out for a lost window", money(amount)),
    }
}

pub fn event_words(event: &ClearingEvent, asset: &AssetEntry) -> String {
    let level = |it: &HeadroomLevel| {
        format!(
            "{} with a cover of {}",
            Money::new(it.headroom, asset),
            Money::new(it.cover, asset)
        )
    };
    match event {
        ClearingEvent::WindowClosed(window) => format!("window {} closed", window.number),
        ClearingEvent::WindowLine(line) => {
            format!("{} net in window {}", Money::new(line.net(), asset), line.window)
        }
        ClearingEvent::Released(window) => format!("payout of window {window} released"),
        ClearingEvent::WireConfirmed(wire) => wire_words(wire, asset),
        ClearingEvent::HeadroomLow(it) => format!("headroom is low: {}", level(it)),
        ClearingEvent::HeadroomRecovered(it) => format!("headroom has recovered: {}", level(it)),
    }
}

pub fn scheme_words(scheme: &Scheme, names: &InstitutionNames) -> String {
    let (asset, code) = (&scheme.asset, scheme.asset.code);
    match scheme.backing {
        Backing::Issuer((issuer, supply)) => {
            let issued = Money::new(Balance::of(scheme.issued, scheme.redeemed), asset);
            format!(
                "Only {} issues {code}. {issued} of at most {} are outstanding.",
                names.name(issuer),
                Money::new(supply, asset)
            )
        }
        Backing::Agent(agent) => {
            let state = match (scheme.is_enforced, scheme.covered_since) {
                (false, _) => "Debts are counted, but no cover limits them yet.",
                (true, None) => {
                    "Cover is being enforced, but not every chain has confirmed that it suffices."
                }
                (true, Some(_)) => "Cover is enforced.",
            };
            format!("The agent of {code} is {}. {state}", names.name(agent))
        }
    }
}

/// What a valid proof proves.
pub fn proved_facts(proof: &ClearingProof, names: &InstitutionNames) -> String {
    let (scheme, asset) = (proof.scheme(), &proof.scheme().asset);
    let Some(WindowReport { window, closed, transfers, .. }) = proof.window() else {
        let blocks =
            scheme.chains.iter().map(|it| format!("block {} of chain {}", it.height, it.chain));
        return format!("{}\nThat counts up to {}.", scheme_words(scheme, names), list(blocks));
    };
    let mut text = format!(
        "Window {} of {} closed at {}. This has {} of its {} lines:",
        window.number,
        asset.code,
        iso(closed),
        transfers.len(),
        window.members
    );
    for it in transfers {
        let [paid, received] =
            [it.line.turnover.paid, it.line.turnover.received].map(|it| Money::new(it, asset));
        text += &format!(
            "\n{} paid {paid} and received {received}; net {}",
            names.name(it.member),
            Money::new(it.line.net(), asset)
        );
        text.extend(it.settled.map(|(_, wire)| format!("; settled by {:?}", wire.key.as_str())));
    }
    text
}
