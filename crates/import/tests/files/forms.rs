//! Encodings, delimiters, line ends and compression, and formats that are not read.

use std::collections::BTreeMap;
use std::io::{Cursor, Read as _, Write as _};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tributary_import::rows::RowKind;
use tributary_import::source::{Form, parse_encoding};
use zip::write::{SimpleFileOptions, ZipWriter};

use crate::workbooks::workbook;
use crate::{HEADER, assert_refused, facts, read, read_as};

/// Of the retail data in a workbook, which takes longer to read.
const WORKBOOK_ROWS: usize = 5_000;

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(bytes).expect("in memory");
    encoder.finish().expect("in memory")
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

pub fn zip(files: &[(&str, &[u8])]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, bytes) in files {
        let options =
            SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        zip.start_file(*name, options).expect("in memory");
        zip.write_all(bytes).expect("in memory");
    }
    zip.finish().expect("in memory").into_inner()
}

/// The same rows as text in other forms.
fn saved_forms(clean: &str) -> impl Iterator<Item = (&str, Vec<u8>)> {
    type Save = fn(&str) -> Vec<u8>;
    let forms: [(&str, Save); 9] = [
        ("mark", |it| format!("\u{feff}{it}").into()),
        ("UTF-16, tabs", |it| {
            utf16(&format!("\u{feff}{}", it.replace(',', "\t")), u16::to_le_bytes)
        }),
        ("UTF-16 without mark", |it| utf16(it, u16::to_be_bytes)),
        ("Windows-1252", |it| encoding_rs::WINDOWS_1252.encode(it).0.into()),
        ("semicolons, CRLF", |it| it.replace(',', ";").replace('\n', "\r\n").into()),
        ("CR", |it| it.replace('\n', "\r").into()),
        ("sep=", |it| format!("sep=^\n{}", it.replace(',', "^")).into()),
        ("title", |it| {
            let header = "Reference, TIME ,Payer,Payee,Amount Minor,Currency,Kind\n";
            format!("Payments,,\n\nMarch 2026\n{},,,\n", it.replacen(HEADER, header, 1)).into()
        }),
        ("gzip", |it| gzip(it.as_bytes())),
    ];
    forms.into_iter().map(|(name, save)| (name, save(clean)))
}

#[test]
fn every_form_gives_the_rows_of_the_clean_file() {
    let clean = format!("{HEADER}a,t,Zoë,Café €,1250,GBP,payment\n7,t,Café €,Zoë,300,GBP,refund\n");
    let in_workbook = ("workbook", workbook(&["Notes", &format!("Title\n\n{clean}")]));
    for (name, bytes) in saved_forms(&clean).chain([in_workbook]) {
        assert_eq!(facts(&read(bytes).expect(name)), ["a Zoë>Café € 1250", "7 Café €>Zoë 300"]);
    }
}

#[test]
fn the_retail_data_has_its_published_totals_in_every_form() {
    let Some(retail) = tributary_testing::needs::shared("data/retail") else { return };
    let file = std::fs::File::open(retail.join("payments.csv.gz")).unwrap();
    let mut clean = String::new();
    GzDecoder::new(file).read_to_string(&mut clean).unwrap();
    let clean = clean.replace("\r\n", "\n");
    let published = std::fs::read_to_string(retail.join("merchant-totals.csv")).unwrap();
    let mut published: Vec<_> = published.lines().skip(1).collect();
    published.sort_unstable();
    for (name, bytes) in saved_forms(&clean) {
        let (rows, mut totals) = (read(bytes).expect(name), BTreeMap::<_, [i128; 2]>::new());
        for row in &rows.rows {
            let sums = totals.entry(rows.parties[row.merchant as usize].name).or_default();
            sums[usize::from(row.kind == RowKind::Refund)] += row.amount.get().cast_signed();
        }
        let line = |(merchant, [paid, back]): (_, [i128; 2])| {
            format!("{merchant},{paid},{back},{}", paid - back)
        };
        let mut lines: Vec<_> = totals.into_iter().map(line).collect();
        lines.sort_unstable();
        assert!(lines == published && rows.bad.is_empty(), "{name}");
    }
    let start: String = clean.split_inclusive('\n').take(WORKBOOK_ROWS).collect();
    assert_eq!(facts(&read(workbook(&[&start])).unwrap()), facts(&read(&start).unwrap()));
}

#[test]
fn what_is_ambiguous_is_refused_with_the_way_out() {
    let (utf8, old) = ("a,t,Zoë,m,5,GBP,payment\n".as_bytes(), b"b,t,\xa3ucja,m,5,GBP,payment\n");
    let mixed = [HEADER.as_bytes(), utf8, old].concat();
    assert_refused(read(mixed), "line 3: this is not UTF-8, but line 2 is; save all of it");
    assert_refused(read([b"\xef\xbb\xbf", HEADER.as_bytes(), old].concat()), "line 2: this is not");
    let form = Form { encoding: parse_encoding("windows-1250").ok(), ..Form::default() };
    assert_eq!(facts(&read_as([HEADER.as_bytes(), old].concat(), &form).unwrap()), ["b Łucja>m 5"]);

    let sheets = ["a", "b"].map(|it| format!("{HEADER}{it},t,c,m,5,GBP,payment"));
    let both = workbook(&[&sheets[0], &sheets[1]]);
    assert_refused(read(&both), "name one with --sheet");
    let form = Form { sheet: Some("Sheet2".to_owned()), ..Form::default() };
    assert_eq!(facts(&read_as(&both, &form).unwrap()), ["b c>m 5"]);
    assert_refused(read(&both[..both.len() / 2]), "no readable workbook");
    assert_refused(read(b"\xd0\xcf\x11\xe0"), "old workbook");
}

#[test]
fn a_compressed_file_is_read_to_its_end_or_refused() {
    let first = gzip(format!("{HEADER}a,t,c1,m1,5,GBP,payment\n").as_bytes());
    let second = b"b,t,c1,m1,5,GBP,payment\n";
    assert_eq!(read([first.clone(), gzip(second)].concat()).unwrap().rows.len(), 2);
    assert_refused(read([&first[..], second].concat()), "cannot read");
    assert_refused(read(&first[..first.len() - 1]), "cannot read");
}

#[test]
fn a_zip_stands_for_its_one_file() {
    let text = format!("{HEADER}a,t,c,m,5,GBP,payment\n");
    for inner in [text.clone().into_bytes(), gzip(text.as_bytes()), workbook(&[&text])] {
        let file = zip(&[("march/", b""), ("march/a", &inner), ("__MACOSX/march/._a", b"x")]);
        assert_eq!(facts(&read(file).unwrap()), ["a c>m 5"]);
    }
    let mut one = zip(&[("a.csv", text.as_bytes())]);
    assert_refused(read(zip(&[("a.zip", &one)])), "a zip within a zip");
    assert_refused(read(zip(&[("a", b"1"), ("b", b"2")])), r#"has 2 files, among them "a", "b""#);
    assert_refused(read(zip(&[])), "the zip has no file");
    let amount = one.windows(3).position(|it| it == b",5,").unwrap() + 1;
    one[amount] = b'6';
    assert_refused(read(one), "cannot read the file to its end");
}

#[test]
fn a_format_that_is_not_read_is_named() {
    let iso = |name: &str, first: &str| {
        format!(
            "<?xml version='1.0'?><Document xmlns='urn:iso:std:iso:20022:tech:xsd:{name}'><{first}>"
        )
    };
    let nacha = format!("{:94}\n5200SHOP\n", "101 091000019 1234567892603020900A094101BANK");
    for (file, name) in [
        (":20:S\r\n:25:1/1\r\n:28C:1\r\n:60F:C260301EUR0,00\r\n", "MT940"),
        ("\u{feff}{1:F01BANKDEFF}{2:O940}{4:\n:20:S\n:25:1\n:60M:C260301EUR0,00\n", "MT940"),
        (":20:S\n:25:1\n:34F:EUR0,\n:61:260302C25,00NTRF\n", "MT942"),
        ("OFXHEADER:100\nDATA:OFXSGML\n\n<OFX>", "OFX"),
        ("<?xml version='1.0'?>\n<?OFX OFXHEADER='200'?>\n<OFX><SIGNONMSGSRSV1>", "OFX"),
        (&iso("pain.001.001.03", "CstmrCdtTrfInitn"), "pain.001"),
        ("<p:Document><p:CstmrDrctDbtInitn/></p:Document>", "pain.008"),
        (&iso("camt.086.001.01", "BkSvcsBllgStmt"), "camt.086"),
        (&nacha, "NACHA"),
        ("01,BANK,SHOP,260302,0900,1,80,,2/\n02,SHOP,BANK,1,260302,,USD,2/\n", "BAI2"),
        ("!Type:Bank\nD03/02/2026\nT25.00\n^\n", "QIF"),
        ("UNA:+.? 'UNB+UNOC:3+BANK", "EDIFACT"),
        ("[ {\"id\": 1} ]", "JSON"),
        ("<!DOCTYPE html><html><body><table>", "a web page (HTML)"),
        ("<payments><payment/></payments>", "XML other than camt.052, .053 or .054"),
        ("%PDF-1.7", "a PDF"),
    ] {
        assert_refused(read(file), &format!("this is {name}, which is not read; "));
    }
    assert_refused(read(zip(&[("META-INF/manifest.xml", b""), ("content.xml", b"")])), "(ods)");
    assert_eq!(
        facts(&read(format!("<March>\n{HEADER}a,t,c,m,5,GBP,payment")).unwrap()),
        ["a c>m 5"]
    );
}
