//! Reads the messages of real networks without a cluster. All that is forwarded or answered follows its schema.

use std::fs;

use tributary_client::messages::PayeeCheck;
use tributary_client::{InstitutionId, wall_clock};
use tributary_reports::iso20022::{
    Document, Invalid, Kind, RecallStatus, Status, Uetr, status_report,
};

use super::{all, valid};
use crate::data::shared;

const CREATED: &str = "<CreDtTm>2026-03-10T08:00:00Z</CreDtTm>";
const AGENT: &str = "<FinInstnId><BIC>ALPHGB2L</BIC></FinInstnId>";
const ACCOUNT: &str = "<Id><IBAN>GB33BUKB20201555555555</IBAN></Id>";

/// Takes the steps of both gateways, and returns the message that arrives.
fn forward(xml: &str) -> Result<Document, Invalid> {
    let document = Document::read(xml.as_bytes())?;
    let references = document.references()?.remove(0);
    let id = references.transaction_id.as_ref().or(references.recall_ids.first());
    let derived = id.map(|it| Uetr::derived(InstitutionId::new(1), it));
    let uetr = references.uetr.or(derived).expect("it names a transfer");
    let document = document.with_uetrs(&[uetr])?;
    let arrive = |text: &str| Document::read_forwarded(valid(text)).expect("it reads back");
    if matches!(document.kind, Kind::Transfer | Kind::Return) {
        let orders = document.orders()?;
        document.conditions(&orders)?;
        let (sent, arrived) = (&orders[0], arrive(&orders[0].forwarded));
        let again = arrived.orders()?.remove(0);
        assert_eq!(
            (again.original.uetr, again.amount, &again.details),
            (uetr, sent.amount, &sent.details)
        );
        let status = (sent.original.clone(), Status::Pending(String::new()));
        let report = status_report(&[status], wall_clock());
        assert!(xml.contains(all(valid(&report), "OrgnlMsgNmId")[0]));
        return Ok(arrived);
    }
    document.case()?;
    if document.kind == Kind::Recall {
        valid(&document.recall_answer(RecallStatus::PassedOn, wall_clock())?);
    }
    let arrived = arrive(&document.to_forwarded()?);
    assert_eq!(arrived.case()?.uetr, uetr);
    Ok(arrived)
}

/// As in a STEP2 file, the message's element has the envelope's namespace.
fn file(version: &str, name: &str, content: &str) -> String {
    format!(
        "<s:File xmlns:s='urn:S2SCTIcf'><s:TstCode>P</s:TstCode>
         <s:{name} xmlns='urn:iso:std:iso:20022:tech:xsd:{version}'>{content}</s:{name}></s:File>"
    )
}

fn header() -> String {
    format!(
        "<GrpHdr><MsgId>m</MsgId>{CREATED}<NbOfTxs>1</NbOfTxs>
         <SttlmInf><SttlmMtd>CLRG</SttlmMtd></SttlmInf></GrpHdr>"
    )
}

#[test]
fn the_published_samples_are_forwarded() {
    let (Some(published), Some(consortium)) =
        (shared("published/iso20022"), shared("consortium/iso20022"))
    else {
        return;
    };
    let read = |path| forward(&fs::read_to_string(path).unwrap());
    let mut refused = Vec::new();
    for entry in fs::read_dir(&published).unwrap().map(Result::unwrap) {
        if let Err(rule) = read(entry.path()) {
            refused.push(format!("{}: {rule}", entry.file_name().to_string_lossy()));
        }
    }
    refused.sort();
    let [cover, no_account, invalid] = &refused[..] else { panic!("{refused:#?}") };
    assert!(cover.contains("p.2.3.1.a_pacs.008") && cover.contains("SttlmMtd"), "{cover}");
    assert!(no_account.contains("Scenario4") && no_account.contains("CdtrAcct"), "{no_account}");
    assert!(invalid.starts_with("mojaloop") && invalid.contains("lacks Cdtr/Nm"), "{invalid}");
    for name in ["rtp-pacs008.xml", "rtp-camt056.refund.xml"] {
        let names = read(published.join(name)).unwrap().party_names();
        assert_eq!(names, ["MRS. GREEN", "Participant Valid model"]);
    }
    let transfer = read(consortium.join("sample-pacs.008.xml")).unwrap();
    let order = transfer.orders().unwrap().remove(0);
    assert_eq!(order.amount.in_minor_units(2).unwrap().get(), 5_174);
    assert_eq!(transfer.remittance().references, ["INV34563"]);
    let status = read(consortium.join("sample-pacs.002.xml")).unwrap();
    assert_eq!(status.case().unwrap().uetr, order.original.uetr);
}

#[test]
fn old_and_new_orders_lose_nothing() {
    let header = header();
    let transfer = format!(
        "{header}<CdtTrfTxInf><PmtId><EndToEndId>e</EndToEndId><TxId>t</TxId></PmtId>
         <IntrBkSttlmAmt Ccy='EUR'>1</IntrBkSttlmAmt><ChrgBr>SLEV</ChrgBr><Dbtr><Nm>Ann</Nm></Dbtr>
         <DbtrAcct>{ACCOUNT}</DbtrAcct><DbtrAgt>{AGENT}</DbtrAgt><CdtrAgt>{AGENT}</CdtrAgt>
         <Cdtr><Nm>Bob</Nm></Cdtr><CdtrAcct>{ACCOUNT}</CdtrAcct><RmtInf><Ustrd>rent</Ustrd></RmtInf></CdtTrfTxInf>"
    );
    let old =
        forward(&file("pacs.008.001.02", "FIToFICstmrCdtTrf", &transfer)).unwrap().remittance();
    assert_eq!(
        [old.end_to_end_id.unwrap(), old.debtor_name.unwrap(), old.lines.concat()],
        ["e", "Ann", "rent"]
    );

    let town = "x".repeat(36);
    let [first, other] = ["Cy", "Di"].map(|name| {
        let address = format!("<PstlAdr><CareOf>{name}</CareOf><TwnNm>{town}</TwnNm></PstlAdr>");
        let new = transfer
            .replace("BIC>", "BICFI>")
            .replace("<NbOfTxs>", "<XpryDtTm>2026-03-11T08:00:00Z</XpryDtTm><NbOfTxs>")
            .replace("<RmtInf>", &format!("<UltmtCdtr>{address}</UltmtCdtr><RmtInf>"));
        let arrived = forward(&file("pacs.008.001.14", "FIToFICstmrCdtTrf", &new)).unwrap();
        arrived.orders().unwrap().remove(0)
    });
    assert_eq!(all(&first.forwarded, "PlcAndNm")[0], "FIToFICstmrCdtTrf/GrpHdr/XpryDtTm");
    assert_eq!(all(&first.forwarded, "TwnNm"), [town.as_str()]);
    assert_eq!(other.repeats(&first.original, Some(&first.forwarded)), Ok(false));

    let back = format!(
        "{header}<TxInf><RtrId>r</RtrId><OrgnlTxId>t</OrgnlTxId><RtrdIntrBkSttlmAmt Ccy='EUR'>1</RtrdIntrBkSttlmAmt>
         <OrgnlTxRef><Dbtr><Nm>Ann</Nm></Dbtr><DbtrAgt>{AGENT}</DbtrAgt></OrgnlTxRef></TxInf>"
    );
    let back =
        forward(&file("pacs.004.001.02", "PmtRtr", &back)).unwrap().references().unwrap().remove(0);
    assert_eq!(back.uetr, Some(first.original.uetr));
    assert_eq!(back.agent.unwrap().bic.unwrap(), "ALPHGB2L");
}

#[test]
fn cases_and_checks_of_other_versions_are_read() {
    let status = |group: &str, own: &str| {
        let content = format!(
            "<GrpHdr><MsgId>s</MsgId>{CREATED}</GrpHdr><OrgnlGrpInfAndSts><OrgnlMsgId>m</OrgnlMsgId>
             <OrgnlMsgNmId>pacs.008</OrgnlMsgNmId><GrpSts>{group}</GrpSts></OrgnlGrpInfAndSts>
             <TxInfAndSts><OrgnlTxId>t</OrgnlTxId>{own}</TxInfAndSts>"
        );
        forward(&file("pacs.002.001.10", "FIToFIPmtStsRpt", &content))
    };
    status("ACCP", "").unwrap();
    for (group, own) in [("RJCT", "<TxSts>ACTC</TxSts>"), ("ACCP", "<TxSts>RJCT</TxSts>")] {
        assert!(status(group, own).unwrap_err().0.contains("send a pacs.004"));
    }

    let parties = format!("<Assgnr><Agt>{AGENT}</Agt></Assgnr><Assgne><Agt>{AGENT}</Agt></Assgne>");
    let assignment = format!("<Assgnmt><Id>c</Id>{parties}{CREATED}</Assgnmt>");
    let recall = format!("{assignment}<Undrlyg><TxInf><OrgnlTxId>t</OrgnlTxId></TxInf></Undrlyg>");
    let answer = format!(
        "{assignment}<Sts><Conf>RJCR</Conf></Sts><CxlDtls><OrgnlGrpInfAndSts><OrgnlMsgId>c</OrgnlMsgId>
         <OrgnlMsgNmId>camt.056.001.01</OrgnlMsgNmId></OrgnlGrpInfAndSts>
         <TxInfAndSts><OrgnlClrSysRef>1</OrgnlClrSysRef></TxInfAndSts></CxlDtls>"
    );
    for xml in [
        file("camt.056.001.01", "FIToFIPmtCxlReq", &recall),
        file("camt.029.001.03", "RsltnOfInvstgtn", &answer),
    ] {
        assert_eq!(forward(&xml).unwrap().references().unwrap()[0].recall_ids, ["c"]);
    }

    let parties = parties
        .replace("</BIC>", "</BIC><LEI>AAAAAAAAAAAAAAAAAA11</LEI>")
        .replace("BIC>", "BICFI>");
    let check = format!(
        "<Assgnmt><MsgId>m</MsgId>{CREATED}{parties}</Assgnmt><Vrfctn><Id>1</Id>
         <PtyAndAcctId><Pty><Nm>Bob</Nm></Pty><Acct>{ACCOUNT}</Acct></PtyAndAcctId></Vrfctn>"
    );
    let check = Document::read(file("acmt.023.001.04", "IdVrfctnReq", &check).as_bytes()).unwrap();
    let answers = [PayeeCheck::CloseMatch { name: "Rob".to_owned() }];
    let report = check.checks().unwrap().report(&answers, wall_clock());
    assert_eq!(all(valid(&report), "BICFI"), ["ALPHGB2L"; 2]);
}
