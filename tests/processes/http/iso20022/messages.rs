//! The messages that the banks' systems send.

use tributary_client::wall_clock;
use tributary_reports::times::iso;

const SETTLEMENT: &str = "<SttlmInf><SttlmMtd>CLRG</SttlmMtd></SttlmInf>";
const ALPHA: &str = "<FinInstnId><ClrSysMmbId><MmbId>alpha</MmbId></ClrSysMmbId></FinInstnId>";
const BRAVO: &str = "<FinInstnId><BICFI>BRAVGB2L</BICFI></FinInstnId>";

#[derive(Clone, Copy)]
pub struct Transfer {
    pub number: u32,
    pub amount: &'static str,
    pub debtor: &'static str,
    pub agent: &'static str,
    pub creditor: &'static str,
    pub name: &'static str,
}

pub fn uetr(number: u32) -> String {
    format!("8a562c67-ca16-48ba-b074-{number:012}")
}

fn document(kind: &str, name: &str, content: &str) -> String {
    format!(
        "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:{kind}'><{name}>{content}</{name}></Document>"
    )
}

fn now() -> String {
    format!("<CreDtTm>{}</CreDtTm>", iso(wall_clock()))
}

fn header(count: usize) -> String {
    format!("<GrpHdr><MsgId>m1</MsgId>{}<NbOfTxs>{count}</NbOfTxs>{SETTLEMENT}</GrpHdr>", now())
}

fn parties(from: &str, to: &str) -> String {
    format!("<Assgnr><Agt>{from}</Agt></Assgnr><Assgne><Agt>{to}</Agt></Assgne>")
}

fn account(id: &str) -> String {
    if id.starts_with("GB") {
        format!("<IBAN>{id}</IBAN>")
    } else {
        format!("<Othr><Id>{id}</Id></Othr>")
    }
}

pub fn transfers(all: &[Transfer]) -> String {
    let one = |Transfer { number, amount, debtor, agent, creditor, name }: &Transfer| {
        format!(
            "<CdtTrfTxInf><PmtId><EndToEndId>e{number}</EndToEndId><UETR>{}</UETR></PmtId>
             <IntrBkSttlmAmt Ccy='GBP'>{amount}</IntrBkSttlmAmt><ChrgBr>SLEV</ChrgBr>
             <Dbtr><Nm>Ann Ahlström</Nm><PstlAdr><StrtNm>Dream Road</StrtNm></PstlAdr></Dbtr>
             <DbtrAcct><Id>{}</Id></DbtrAcct><DbtrAgt>{ALPHA}</DbtrAgt>
             <CdtrAgt><FinInstnId><BICFI>{agent}</BICFI></FinInstnId></CdtrAgt>
             <Cdtr><Nm>{name}</Nm></Cdtr><CdtrAcct><Id>{}</Id></CdtrAcct>
             <RmtInf><Ustrd>rent &amp; &lt;more&gt;</Ustrd></RmtInf></CdtTrfTxInf>",
            uetr(*number),
            account(debtor),
            account(creditor),
        )
    };
    document(
        "pacs.008.001.08",
        "FIToFICstmrCdtTrf",
        &(header(all.len()) + &String::from_iter(all.iter().map(one))),
    )
}

pub fn give_back(number: u32, id: &str, amount: &str) -> String {
    let transaction = format!(
        "<TxInf><RtrId>{id}</RtrId><OrgnlUETR>{}</OrgnlUETR><RtrdIntrBkSttlmAmt Ccy='GBP'>{amount}</RtrdIntrBkSttlmAmt>
         <RtrRsnInf><Rsn><Cd>FOCR</Cd></Rsn></RtrRsnInf></TxInf>",
        uetr(number)
    );
    document("pacs.004.001.10", "PmtRtr", &(header(1) + &transaction))
}

pub fn recall(number: u32) -> String {
    let (parties, now, uetr) = (parties(ALPHA, BRAVO), now(), uetr(number));
    let content = format!(
        "<Assgnmt><Id>r</Id>{parties}{now}</Assgnmt><Undrlyg><TxInf><CxlId>c</CxlId><OrgnlUETR>{uetr}</OrgnlUETR></TxInf></Undrlyg>"
    );
    document("camt.056.001.08", "FIToFIPmtCxlReq", &content)
}

pub fn answer(number: u32) -> String {
    let (parties, now, uetr) = (parties(BRAVO, ALPHA), now(), uetr(number));
    let content = format!(
        "<Assgnmt><Id>a</Id>{parties}{now}</Assgnmt><Sts><Conf>PDCR</Conf></Sts>
         <CxlDtls><TxInfAndSts><OrgnlUETR>{uetr}</OrgnlUETR></TxInfAndSts></CxlDtls>"
    );
    document("camt.029.001.09", "RsltnOfInvstgtn", &content)
}

/// Accounts at bravo, each with a name.
pub fn check(all: &[(&str, &str)]) -> String {
    let one = |(id, name): &(&str, &str)| {
        let account = account(id);
        format!(
            "<Vrfctn><Id>{id}</Id><PtyAndAcctId><Pty><Nm>{name}</Nm></Pty><Acct>{account}</Acct></PtyAndAcctId></Vrfctn>"
        )
    };
    let head = format!("<Assgnmt><MsgId>v</MsgId>{}{}</Assgnmt>", now(), parties(ALPHA, BRAVO));
    document("acmt.023.001.02", "IdVrfctnReq", &(head + &String::from_iter(all.iter().map(one))))
}
