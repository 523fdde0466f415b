//! Windows, wires and schemes, as the command line, the gateway and the pages show them.

mod banks;
mod pacs009;

use tributary_client::{
    Amount, AskError, AssetEntry, AssetId, Balance, ClearingEvent, Client, HeadroomLevel,
    InstitutionId, MemberHeadroom, Money, Scheme, Turnover, WindowReport, WindowTransfer, Wire,
    WirePurpose,
};

pub use self::banks::{SETTLEMENT_FILE, SettlementBanks};
pub use self::pacs009::{Pacs009Error, pacs009, pacs009_with_banks, wired_transfers};
use crate::show::times::iso;
use crate::{Cell, InstitutionNames, cells};

pub const AWAITS_WIRES: &str = "the cluster was restored: until the agent has entered its wires again \
    and resumed, a transfer that looks open may have been wired already";

/// An observer that is behind would order a transfer again that was wired meanwhile.
pub const NEEDS_ROUTER: &str =
    "orders to a bank need the newest state: ask a router, not an observer";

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
    tributary_verifier::words::scheme(scheme, &names.0)
}

/// With zeros for a member that has had no cover, payment or window.
///
/// # Errors
/// [`AskError`] if the HF chain does not answer, or the client may not read this member.
pub async fn headroom_of(
    client: &Client,
    asset: AssetId,
    member: InstitutionId,
) -> Result<MemberHeadroom, AskError> {
    if let Some(found) = client.clearing().headroom(asset, Some(member)).await?.pop() {
        return Ok(found);
    }
    let readable = client.clearing().positions_on(client.genesis().hf_chain(), asset).await?.value;
    if readable.positions.iter().all(|it| it.institution != member) {
        return Err(AskError::Denied("only the agent and auditors read another member".to_owned()));
    }
    let zero = Balance::default();
    Ok(MemberHeadroom {
        member,
        level: HeadroomLevel { headroom: zero, cover: zero },
        position: zero,
        reserved: zero,
        open_window: Turnover::default(),
        shares: Vec::new(),
        samples: Vec::new(),
    })
}
