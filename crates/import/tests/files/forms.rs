//! Encodings, delimiters, line ends, compression and workbooks.

use std::collections::BTreeMap;
use std::io::{Cursor, Read as _, Write as _};

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use tributary_import::rows::RowKind;
use tributary_import::source::{Form, parse_encoding};
use zip::write::{SimpleFileOptions, ZipWriter};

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

/// Each sheet is given as CSV without quotation marks.
fn workbook(sheets: &[&str]) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, text: String| {
        let options =
            SimpleFileOptions::default().compression_method(zip::CompressionMethod::Stored);
        zip.start_file(name, options).expect("in memory");
        zip.write_all(text.as_bytes()).expect("in memory");
    };
    let relation = |id: &str, kind: &str, target: &str| {
        let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
        format!(r#"<Relationship Id="{id}" Type="{kinds}/{kind}" Target="{target}"/>"#)
    };
    let (mut names, mut relations) = (String::new(), String::new());
    for (number, text) in (1..).zip(sheets) {
        let mut rows = String::new();
        for (row, line) in (1..).zip(text.lines()) {
            let cell = |(column, text): (char, &str)| match text.parse::<f64>() {
                Ok(_) => format!(r#"<c r="{column}{row}"><v>{text}</v></c>"#),
                Err(_) => {
                    format!(r#"<c r="{column}{row}" t="inlineStr"><is><t>{text}</t></is></c>"#)
                }
            };
            let cells: String = ('A'..).zip(line.split(',')).map(cell).collect();
            rows += &format!(r#"<row r="{row}">{cells}</row>"#);
        }
        let part = format!("worksheets/sheet{number}.xml");
        add(&format!("xl/{part}"), format!("<worksheet><sheetData>{rows}</sheetData></worksheet>"));
        names += &format!(r#"<sheet name="Sheet{number}" sheetId="{number}" r:id="r{number}"/>"#);
        relations += &relation(&format!("r{number}"), "worksheet", &part);
    }
    let root = relation("r1", "officeDocument", "xl/workbook.xml");
    add("_rels/.rels", format!("<Relationships>{root}</Relationships>"));
    add("xl/_rels/workbook.xml.rels", format!("<Relationships>{relations}</Relationships>"));
    add("xl/workbook.xml", format!("<workbook><sheets>{names}</sheets></workbook>"));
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
