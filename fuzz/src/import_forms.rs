//! Bank statements and workbooks. Any bytes give rows or an error with a message, and a zip gives
//! what the file in it gives.

use std::io::{Cursor, Write as _};
use std::sync::LazyLock;

use tributary_import::map::{Map, built_in};
use tributary_import::source::Form;
use zip::CompressionMethod;
use zip::write::{SimpleFileOptions, ZipWriter};

use crate::folder::assert_has_message;
use crate::import::{facts, read};

static CAMT: LazyLock<Form> = LazyLock::new(|| Form {
    map: built_in("camt.053").and_then(|it| Map::parse(it).ok()).expect("it is valid"),
    ..Form::default()
});

pub(crate) fn statement(bytes: &[u8]) {
    let outcome = |bytes: &[u8]| match read(bytes, &CAMT) {
        Ok(rows) => Some((facts(&rows), rows.bad)),
        Err(error) => {
            assert_has_message(&error);
            None
        }
    };
    let (plain, zipped) = (outcome(bytes), outcome(&zip(&[("statement.xml", bytes)])));
    assert!(plain == zipped || bytes.starts_with(b"PK") || bytes.starts_with(b"\x1f\x8b"));
}

/// The first line is a number format, and the rest are rows below a header.
pub(crate) fn workbook(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let (code, rows) = text.split_once('\n').unwrap_or((&text, ""));
    let relations = |kind: &str, target: &str| {
        let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        format!(
            "<Relationships><Relationship Id='r' Type='{kinds}/{kind}' Target='{target}'/></Relationships>"
        )
    };
    let header = texts("reference payer payee currency kind amount_minor");
    let parts = [
        ("_rels/.rels", relations("officeDocument", "xl/workbook.xml")),
        ("xl/_rels/workbook.xml.rels", relations("worksheet", "worksheets/a.xml")),
        (
            "xl/workbook.xml",
            "<workbook><sheets><sheet name='a' r:id='r'/></sheets></workbook>".to_owned(),
        ),
        (
            "xl/worksheets/a.xml",
            format!("<worksheet><sheetData><row>{header}</row>{rows}</sheetData></worksheet>"),
        ),
        (
            "xl/styles.xml",
            format!(
                "<styleSheet><numFmts><numFmt numFmtId='164' formatCode='{code}'/></numFmts><cellXfs>\
                 <xf numFmtId='0'/><xf numFmtId='164'/></cellXfs></styleSheet>"
            ),
        ),
    ];
    match read(
        &zip(&parts.each_ref().map(|(name, text)| (*name, text.as_bytes()))),
        &Form::default(),
    ) {
        Ok(rows) => assert!(rows.bad.iter().all(|bad| !bad.reason.is_empty())),
        Err(error) => assert_has_message(&error),
    }
}

fn texts(words: &str) -> String {
    words.split(' ').map(|word| format!("<c t='inlineStr'><is><t>{word}</t></is></c>")).collect()
}

pub(crate) fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        let options = SimpleFileOptions::default().compression_method(CompressionMethod::Stored);
        zip.start_file(*name, options).expect("memory takes everything");
        zip.write_all(bytes).expect("memory takes everything");
    }
    zip.finish().expect("memory takes everything").into_inner()
}

pub(crate) fn statements() -> Vec<Vec<u8>> {
    let statement = "<Document><BkToCstmrStmt><Stmt><Id>s</Id><Acct><Id><IBAN>X</IBAN></Id></Acct><Ntry>\
        <NtryRef>1</NtryRef><Amt Ccy='EUR'>8.50</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts>BOOK</Sts>\
        <BookgDt><Dt>2026-03-02+01:00</Dt></BookgDt><AcctSvcrRef>R</AcctSvcrRef><NtryDtls><TxDtls>\
        <Refs><EndToEndId>E</EndToEndId></Refs><Amt Ccy='USD'>9</Amt><AmtDtls><InstdAmt><CcyXchg>\
        <XchgRate>1.125</XchgRate></CcyXchg></InstdAmt></AmtDtls><Chrgs><Amt Ccy='EUR'>0.5</Amt></Chrgs>\
        <RltdPties><Dbtr><Nm>A &amp; B</Nm></Dbtr></RltdPties></TxDtls><TxDtls><Amt Ccy='EUR'>1</Amt>\
        <RtrInf/></TxDtls></NtryDtls></Ntry></Stmt></BkToCstmrStmt></Document>";
    let report = statement.replace("BkToCstmrStmt", "BkToCstmrAcctRpt").replace("Stmt>", "Rpt>");
    let others = [
        ":20:S\n:25:1\n:60F:C260301EUR0,00\n",
        "<Document xmlns='urn:iso:std:iso:20022:tech:xsd:camt.086.001.01'><A/></Document>",
    ];
    let texts = [statement, &report].into_iter().chain(others).map(|it| it.as_bytes().to_vec());
    texts.chain([zip(&[("a", b":20:S\n")])]).collect()
}

pub(crate) fn workbooks() -> Vec<Vec<u8>> {
    let rest = texts("c m GBP payment");
    let row = format!("<row hidden='1'><c s='1'><v>42.5</v></c>{rest}<c><v>100</v></c></row>");
    let codes = ["000000.00", r#"[Red]"A-"00\-0.0#;0"#, "[$€-407]General_)", "yyyy-mm-dd hh:mm"];
    codes.iter().map(|code| format!("{code}\n{row}").into_bytes()).collect()
}
