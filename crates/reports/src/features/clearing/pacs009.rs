//! The transfers that settle a window, as ISO 20022 pacs.009.001.08.
//!
//! A transfer has the same ids in every file, so a payment system can refuse it the second time.

use std::collections::BTreeMap;
use std::io::{self, Write};

use tributary_client::{Hash, InstitutionId, Scheme, WindowReport, WindowTransfer, wall_clock};
use tributary_types::Domain;
use uuid::{Builder, Uuid};

use super::banks::{BankAccount, SETTLEMENT_FILE, SettlementBanks, begins_like_iban};
use crate::InstitutionNames;
use crate::show::statement::WriteError;
use crate::show::times::iso;
use crate::show::xml::{DIGITS_MAX, Xml, check_currency};

const NAMESPACE: &str = "urn:iso:std:iso:20022:tech:xsd:pacs.009.001.08";

#[derive(Debug, thiserror::Error)]
pub enum Pacs009Error {
    #[error("{} has no {currency} account of {member}", SETTLEMENT_FILE)]
    NoAccount { member: String, currency: String },
    #[error(transparent)]
    Write(#[from] WriteError),
}

/// Those that are due or released. The agent wires nothing to itself.
pub fn wired_transfers<'a>(report: &'a WindowReport, scheme: &Scheme) -> Vec<&'a WindowTransfer> {
    let agent = agent_of(report, scheme);
    report
        .transfers
        .iter()
        .filter(|it| it.is_open() && !it.awaits_release() && it.member != agent)
        .collect()
}

/// Open transfers pass to a new agent.
fn agent_of(report: &WindowReport, scheme: &Scheme) -> InstitutionId {
    scheme.backing.agent().unwrap_or(report.window.agent)
}

/// It has the [`wired_transfers`], without BICs and accounts. `None` if there is none.
pub fn pacs009(
    cluster: &Hash,
    report: &WindowReport,
    scheme: &Scheme,
    names: &InstitutionNames,
) -> Result<Option<String>, WriteError> {
    write(cluster, report, scheme, names, &BTreeMap::new())
}

/// As [`pacs009`]. With `banks`, every party has its BIC and account.
pub fn pacs009_with_banks(
    cluster: &Hash,
    report: &WindowReport,
    scheme: &Scheme,
    names: &InstitutionNames,
    banks: Option<&SettlementBanks>,
) -> Result<Option<String>, Pacs009Error> {
    let (mut accounts, agent) = (BTreeMap::new(), agent_of(report, scheme));
    if let Some(banks) = banks {
        for id in wired_transfers(report, scheme).into_iter().flat_map(|it| [it.member, agent]) {
            let (member, currency) = (names.name(id), scheme.asset.code.to_string());
            let account = banks.account(&member, &currency);
            accounts.insert(id, account.ok_or(Pacs009Error::NoAccount { member, currency })?);
        }
    }
    Ok(write(cluster, report, scheme, names, &accounts)?)
}

fn write(
    cluster: &Hash,
    report: &WindowReport,
    scheme: &Scheme,
    names: &InstitutionNames,
    accounts: &BTreeMap<InstitutionId, BankAccount<'_>>,
) -> Result<Option<String>, WriteError> {
    let (asset, agent) = (&scheme.asset, agent_of(report, scheme));
    check_currency("pacs.009", asset)?;
    let payable = wired_transfers(report, scheme);
    if payable.is_empty() {
        return Ok(None);
    }
    if payable.iter().any(|it| it.line.net().to_string().trim_start_matches('-').len() > DIGITS_MAX)
    {
        return Err(WriteError::Unfit(format!(
            "an amount of pacs.009 has at most {DIGITS_MAX} digits"
        )));
    }
    let (mut bytes, now) = (Vec::new(), iso(wall_clock()));
    let mut xml = Xml::new(&mut bytes);
    xml.begin(NAMESPACE)?;
    xml.open("FICdtTrf/GrpHdr")?;
    xml.text("MsgId", &id_of(cluster, report, &payable).simple().to_string())?;
    xml.text("CreDtTm", &now)?;
    xml.text("NbOfTxs", &payable.len().to_string())?;
    xml.text("IntrBkSttlmDt", now.split_once('T').map_or(&now, |(day, _)| day))?;
    xml.text("SttlmInf/SttlmMtd", "CLRG")?;
    xml.close("GrpHdr")?;
    for transfer in payable {
        let (id, net) = (id_of(cluster, report, &[transfer]), transfer.line.net());
        let member = transfer.member;
        let (debtor, creditor) = if net.is_negative() { (member, agent) } else { (agent, member) };
        xml.open("CdtTrfTxInf/PmtId")?;
        xml.text("EndToEndId", &id.simple().to_string())?;
        xml.text("UETR", &id.to_string())?;
        xml.close("PmtId")?;
        xml.amount("IntrBkSttlmAmt", net, asset)?;
        let [from, to] = [debtor, creditor].map(|it| accounts.get(&it).copied());
        if let Some((from, to)) = from.zip(to) {
            xml.text("InstgAgt/FinInstnId/BICFI", from.bic)?;
            xml.text("InstdAgt/FinInstnId/BICFI", to.bic)?;
        }
        party(&mut xml, "Dbtr", debtor, from, names)?;
        party(&mut xml, "Cdtr", creditor, to, names)?;
        let way = if net.is_negative() { "from" } else { "to" };
        xml.text(
            "RmtInf/Ustrd",
            &format!("{} window {} {way} {}", asset.code, report.window.number, names.name(member)),
        )?;
        xml.close("CdtTrfTxInf")?;
    }
    xml.close("FICdtTrf")?;
    xml.end()?;
    Ok(Some(String::from_utf8(bytes).map_err(io::Error::other)?))
}

fn party(
    xml: &mut Xml<impl Write>,
    role: &str,
    id: InstitutionId,
    account: Option<BankAccount<'_>>,
    names: &InstitutionNames,
) -> io::Result<()> {
    let path = format!("{role}/FinInstnId");
    xml.open(&path)?;
    if let Some(account) = account {
        xml.text("BICFI", account.bic)?;
    }
    xml.text("Nm", &names.name(id))?;
    xml.text("Othr/Id", &id.to_string())?;
    xml.close(&path)?;
    let Some(account) = account else { return Ok(()) };
    let form = if begins_like_iban(account.id) { "IBAN" } else { "Othr/Id" };
    xml.text(&format!("{role}Acct/Id/{form}"), account.id)
}

/// After a restore another window can have this number, but not this time.
fn id_of(cluster: &Hash, report: &WindowReport, transfers: &[&WindowTransfer]) -> Uuid {
    let lines: Vec<_> = transfers.iter().map(|it| (it.member, it.line)).collect();
    let hash = Domain::StatePart.hash_value(&((*cluster, report.asset), (report.closed, lines)));
    Builder::from_random_bytes(std::array::from_fn(|place| hash.as_bytes()[place])).into_uuid()
}
