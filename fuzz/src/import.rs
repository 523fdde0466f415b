//! The import file, plain or compressed. Any bytes give rows or an error. Good rows that are
//! written and read again are the same. A compressed file is read completely or refused, because
//! skipped rows would be lost payments.

use std::io::{Read as _, Write as _};
use std::sync::LazyLock;

use flate2::Compression;
use flate2::read::MultiGzDecoder;
use flate2::write::GzEncoder;
use tributary_client::{AssetEntry, AssetId};
use tributary_import::map::{BUILT_IN, Map};
use tributary_import::rows::{self, Row, RowKind, Rows};
use tributary_import::source::{FileError, Form};

use crate::folder::assert_has_message;

const GZIP_START: &[u8] = b"\x1f\x8b";

static FORMS: LazyLock<[Form; BUILT_IN.len()]> = LazyLock::new(|| {
    BUILT_IN
        .map(|(_, text)| Form { map: Map::parse(text).expect("it is valid"), ..Form::default() })
});

pub(crate) fn read(mut bytes: &[u8], form: &Form) -> Result<Rows, FileError> {
    let asset = |(id, code): (u32, &str)| AssetEntry {
        id: AssetId::new(id),
        code: code.parse().expect("a currency"),
        scale: 2,
    };
    rows::read(&mut bytes, form, &[(1, "GBP"), (2, "EUR")].map(asset))
}

pub(crate) fn check(bytes: &[u8]) {
    // The default map, and one of the others.
    for form in [&FORMS[0], &FORMS[1 + bytes.len() % (FORMS.len() - 1)]] {
        let parsed = match read(bytes, form) {
            Ok(parsed) => parsed,
            Err(error) => {
                assert_has_message(&error);
                continue;
            }
        };
        for bad in &parsed.bad {
            assert!(!bad.reason.is_empty() && bad.line > 0, "{bad:?}");
        }
        // A reference of several lines can be taken for rows after a stray quotation mark.
        if parsed.rows.iter().any(|row| parsed.reference(row).contains(['\r', '\n'])) {
            continue;
        }
        let again = read(&to_csv(&parsed), &FORMS[0]).expect("what was read can be written");
        assert!(again.bad.is_empty(), "{:?}", again.bad);
        assert_eq!(facts(&again), facts(&parsed));
    }
}

/// A compressed file gives the same rows as the decompressed text.
pub(crate) fn compressed(bytes: &[u8]) {
    let mut plain = Vec::new();
    let whole = MultiGzDecoder::new(bytes).read_to_end(&mut plain);
    if !bytes.starts_with(GZIP_START) || plain.starts_with(GZIP_START) {
        return;
    }
    match (read(bytes, &FORMS[0]), whole) {
        (Ok(unpacked), Ok(_)) => {
            let parsed = read(&plain, &FORMS[0]).expect("the same bytes as in the file");
            assert_eq!((facts(&unpacked), unpacked.bad), (facts(&parsed), parsed.bad));
        }
        (Ok(_), Err(error)) => panic!("rows were read from a damaged file: {error}"),
        (Err(error), whole) => {
            assert!(whole.is_err() || read(&plain, &FORMS[0]).is_err(), "{error}");
            assert_has_message(&error);
        }
    }
}

/// The cells of each row, as the default map has them.
pub(crate) fn facts(rows: &Rows) -> Vec<[String; 6]> {
    let cells = |row: &Row| {
        let (payer, payee) = (&rows.parties[row.payer()], &rows.parties[row.payee()]);
        let kind = if row.kind == RowKind::Payment { "payment" } else { "refund" };
        let (amount, currency) = (row.amount.to_string(), payer.currency.as_str());
        [rows.reference(row), payer.name.as_str(), payee.name.as_str(), &amount, currency, kind]
            .map(str::to_owned)
    };
    rows.rows.iter().map(cells).collect()
}

fn to_csv(parsed: &Rows) -> Vec<u8> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    let header = ["reference", "payer", "payee", "amount_minor", "currency", "kind"];
    writer.write_record(header).expect("memory takes everything");
    for row in facts(parsed) {
        writer.write_record(row).expect("memory takes everything");
    }
    writer.into_inner().expect("memory takes everything")
}

pub(crate) fn samples() -> Vec<Vec<u8>> {
    let header = "reference,time,payer,payee,amount_minor,currency,kind\n";
    let bodies = [
        "a-1,2011-01-04T10:00:00,c1,m1,10,GBP,payment\na-2,,m1,c1,4,GBP,refund\n",
        "\"a,1\",\"\"\"t\"\"\",c1,m1,1530,GBP,payment\r\n",
        "a,t,c1,m1,12.50,GBP,payment\nb,t,c 1,m1,0,gbp,gift\n,\n",
        "",
    ];
    let mut samples: Vec<_> =
        bodies.iter().map(|body| format!("{header}{body}").into_bytes()).collect();
    let other = "kind,currency,amount_minor,payee,payer,time,reference,more\n\
                 payment,EUR,7,m2,c2,t,z-9,x\n";
    samples.push(other.as_bytes().to_vec());
    samples.push(format!("sep=;\rTitle\r{}", other.replace(',', ";")).into_bytes());
    samples.push(other.encode_utf16().flat_map(u16::to_le_bytes).collect());
    let exports = [
        "id,Type,Amount,Currency,Created (UTC)\n1,charge,\"1,250\",eur,2026-03-02T10:00:00.5+01:00\n\
         2,refund,-4.00,eur,3/25/26 1:05 PM",
        "Date,Time,Description,Currency,Gross,Transaction ID,Name\n\
         2 Mar 2026,10:00:00,Website Payment,EUR,5.00,A,Jo",
    ];
    // The length chooses the second map.
    for blank_lines in 0..BUILT_IN.len() - 1 {
        samples.extend(exports.map(|text| [text, &"\n".repeat(blank_lines)].concat().into_bytes()));
    }
    samples
}

pub(crate) fn compressed_samples() -> Vec<Vec<u8>> {
    let plain = samples();
    let mut samples: Vec<_> = plain.iter().map(|text| gzip(text)).collect();
    let (first, second) = plain[0].split_at(plain[0].len() / 2);
    samples.push([gzip(first), gzip(second)].concat());
    samples.push([gzip(first), second.to_vec()].concat());
    samples
}

fn gzip(plain: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(plain).expect("memory takes everything");
    encoder.finish().expect("memory takes everything")
}
