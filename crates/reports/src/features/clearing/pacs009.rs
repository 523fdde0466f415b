//! The transfers that settle a window, as ISO 20022 pacs.009.001.08.
//!
//! A transfer has the same ids in every file, so a payment system can refuse it the second time.

use std::io::{self, Write};

use tributary_client::{Hash, InstitutionId, Scheme, WindowReport, WindowTransfer, wall_clock};
use tributary_types::Domain;
use uuid::{Builder, Uuid};

use crate::InstitutionNames;
use crate::show::statement::WriteError;
use crate::show::times::iso;
use crate::show::xml::{DIGITS_MAX, Xml, check_currency};

const NAMESPACE: &str = "urn:iso:std:iso:20022:tech:xsd:pacs.009.001.08";

/// It has the open transfers that are due or released. `None` if there is none.
pub fn pacs009(
    cluster: &Hash,
    report: &WindowReport,
    scheme: &Scheme,
    names: &InstitutionNames,
) -> Result<Option<String>, WriteError> {
    // Open transfers pass to a new agent.
    let (asset, agent) = (&scheme.asset, scheme.backing.agent().unwrap_or(report.window.agent));
    check_currency("pacs.009", asset)?;
    let payable: Vec<_> =
        report.transfers.iter().filter(|it| it.is_open() && !it.awaits_release()).collect();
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
        party(&mut xml, "Dbtr/FinInstnId", debtor, names)?;
        party(&mut xml, "Cdtr/FinInstnId", creditor, names)?;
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
    path: &str,
    id: InstitutionId,
    names: &InstitutionNames,
) -> io::Result<()> {
    xml.open(path)?;
    xml.text("Nm", &names.name(id))?;
    xml.text("Othr/Id", &id.to_string())?;
    xml.close(path)
}

/// After a restore another window can have this number, but not this time.
fn id_of(cluster: &Hash, report: &WindowReport, transfers: &[&WindowTransfer]) -> Uuid {
    let lines: Vec<_> = transfers.iter().map(|it| (it.member, it.line)).collect();
    let hash = Domain::StatePart.hash_value(&((*cluster, report.asset), (report.closed, lines)));
    Builder::from_random_bytes(std::array::from_fn(|place| hash.as_bytes()[place])).into_uuid()
}
