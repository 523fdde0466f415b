//! Messages of ISO 20022, and payees. What is passed on reads back the same, and each answer is XML.

use tributary_client::TimeMs;
use tributary_client::messages::PayeeCheck;
use tributary_reports::iso20022::{
    Document, Kind, Order, RecallStatus, Status, Uetr, status_report,
};
use tributary_reports::payees::{Address, Likeness, compare_names};

const UETR: &str = "8a562c67-ca16-48ba-b074-65581be6f011";

pub(crate) fn check(bytes: &[u8]) {
    let (text, now) = (String::from_utf8_lossy(bytes), TimeMs::new(0));
    if let Ok(address) = text.parse::<Address>() {
        assert_eq!(address.to_string(), text);
    }
    if let Some((given, holder)) = text.split_once('*') {
        // After a close match, the payer must get a match with the name that it was shown.
        let is_shown =
            compare_names(given, holder, bytes.len().is_multiple_of(2)) == Likeness::Close;
        if is_shown && holder.len() <= 200 {
            assert_eq!(compare_names(holder, holder, false), Likeness::Same);
        }
    }
    let Ok(mut document) = Document::read(bytes) else { return };
    if let Ok(references) = document.references() {
        let uetr: Uetr = UETR.parse().expect("it is a UETR");
        if let Ok(filled) = document.with_uetrs(&vec![uetr; references.len()]) {
            let again = filled.references().expect("it reads back");
            assert!(again.iter().all(|it| it.uetr == Some(uetr)));
            document = filled;
        }
    }
    assert!(document.remittance().lines.iter().all(|it| it.chars().count() <= 140));
    assert!(document.party_names().is_sorted());
    if let Ok(forwarded) = document.to_forwarded() {
        let again = Document::read_forwarded(&forwarded).expect("it reads back");
        if !document.needs_conversion() {
            assert_eq!(again, document.clone().without_envelope());
        }
        assert_eq!(again.to_forwarded().and_then(|it| Document::read_forwarded(&it)), Ok(again));
    }
    let orders = document.orders().unwrap_or_default();
    for conditions in document.conditions(&orders).unwrap_or_default() {
        assert!(conditions.rejection(now).is_some() || conditions.deadline(now.plus_ms(1)) > now);
    }
    for order in orders {
        let again = Document::read_forwarded(&order.forwarded).and_then(|it| it.orders());
        let [Order { original, amount, details, .. }] = &again.expect("it reads back")[..] else {
            panic!("it has several transactions")
        };
        assert_eq!(
            (original.uetr, amount, details),
            (order.original.uetr, &order.amount, &order.details)
        );
        let report = status_report(&[(order.original, Status::Pending(text.to_string()))], now);
        assert_eq!(Document::read(report.as_bytes()).map(|it| it.kind), Ok(Kind::Status));
    }
    if let Ok(answer) = document.recall_answer(RecallStatus::NoSuchTransfer, now) {
        assert_eq!(Document::read(answer.as_bytes()).map(|it| it.kind), Ok(Kind::RecallAnswer));
    }
    if let Ok(checks) = document.checks() {
        let answers = vec![PayeeCheck::CloseMatch { name: text.to_string() }; checks.all.len()];
        // An acmt.024 is only written, so reading it fails last: at its kind.
        let error =
            Document::read(checks.report(&answers, now).as_bytes()).expect_err("it is not read");
        assert!(error.0.starts_with("acmt.024"), "{error}");
    }
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let header = "<GrpHdr><MsgId>a&#13;\n&lt;</MsgId><CreDtTm>2027-01-01T00:00:00</CreDtTm><NbOfTxs>1</NbOfTxs>\
        <CtrlSum>1.5</CtrlSum><IntrBkSttlmDt>2027-01-01+01:00</IntrBkSttlmDt></GrpHdr>";
    let agent = "<FinInstnId><BICFI>BRAVGB2LXXX</BICFI></FinInstnId>";
    let parties = format!(
        "<Assgnmt><MsgId>a</MsgId><Assgnr><Pty/></Assgnr><Assgne><Agt>{agent}</Agt></Assgne></Assgnmt>"
    );
    let original = format!("<OrgnlUETR>{UETR}</OrgnlUETR>");
    let transfer = format!(
        "{header}<CdtTrfTxInf><PmtId><UETR>{UETR}</UETR></PmtId><IntrBkSttlmAmt Ccy='GBP'>1.50</IntrBkSttlmAmt>\
         <SttlmTmReq><FrTm>09:00:00</FrTm><RjctTm>17:00:00Z</RjctTm></SttlmTmReq>\
         <DbtrAcct><Id><IBAN>a</IBAN></Id></DbtrAcct><DbtrAgt>{agent}</DbtrAgt><CdtrAgt>{agent}</CdtrAgt>\
         <Cdtr><Nm><![CDATA[<B>]]></Nm></Cdtr><CdtrAcct><Id><Othr><Id>b</Id></Othr></Id></CdtrAcct>\
         <SplmtryData><Envlp><p:x xmlns:p='u' y='&quot;'><z xmlns=''/></p:x></Envlp></SplmtryData></CdtTrfTxInf>"
    );
    let back = format!(
        "{header}<TxInf>{original}<RtrdIntrBkSttlmAmt Ccy='JPY'>7</RtrdIntrBkSttlmAmt></TxInf>"
    );
    let payee = "<Vrfctn><Id>1</Id><PtyAndAcctId><Pty><Nm>B</Nm></Pty><Acct><IBAN>b</IBAN></Acct></PtyAndAcctId></Vrfctn>";
    let messages = [
        (Kind::Transfer, "FIToFICstmrCdtTrf", transfer),
        (Kind::Return, "PmtRtr", back),
        (
            Kind::Recall,
            "FIToFIPmtCxlReq",
            format!("{parties}<Undrlyg><TxInf>{original}</TxInf></Undrlyg>"),
        ),
        (Kind::Check, "IdVrfctnReq", format!("{parties}{payee}")),
    ];
    let documents = messages.map(|(kind, name, content)| {
        let namespace = format!("urn:iso:std:iso:20022:tech:xsd:{}", kind.name());
        format!(
            "<e><!-- --><Document xmlns='{namespace}'><{name}>{content}</{name}></Document></e>"
        )
    });
    let [transfer, ..] = &documents;
    let variants = [
        transfer.replace(".001.08", ".001.02").replace("BICFI", "BIC").replace("UETR", "ClrSysRef"),
        transfer.replace(".001.08", ".001.14").replace("</Nm>", "</Nm><CareOf>C</CareOf>"),
        transfer.replace("Document", "CreditTransfer"),
    ];
    documents
        .into_iter()
        .chain(variants)
        .chain(["a*b*bravo", "Dr J. Boehm e.V.*伟 & Jörg Böhm"].map(str::to_owned))
        .map(String::into_bytes)
        .collect()
}
