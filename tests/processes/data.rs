//! Payments to import, and the expected totals.
//!
//! The expected totals are summed up here from the file. For the whole file they must equal the
//! published totals, which were computed independently of this project.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use tributary_testing::needs;

use crate::cluster::{program, text};

/// Rows of the slice.
const SLICE_ROWS: usize = 12_000;

/// Received and refunded, in minor units, by merchant.
pub type Totals = BTreeMap<String, (u128, u128)>;

/// A file to import, and its expected totals.
pub struct Data {
    /// An uncompressed CSV file.
    pub path: PathBuf,
    /// Rows without the header.
    pub rows: usize,
    pub totals: Totals,
}

/// Whether to test with all data and all variations.
pub fn is_full() -> bool {
    std::env::var("TRIBUTARY_TEST_FULL").is_ok_and(|value| value == "1")
}

/// The folder `tests` of this checkout. It is read at run time, because a build cache may return a
/// binary that was built in another checkout.
pub fn tests_folder() -> PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR").expect("cargo sets it for tests").into()
}

/// The code blocks under a heading of a page, up to the next heading. Each begins with its language.
pub fn code_blocks(page: &str, heading: &str) -> Vec<String> {
    let page = std::fs::read_to_string(tests_folder().join("..").join(page)).expect("the page");
    let section = page.split_once(heading).expect("the heading").1.split("\n##").next();
    section.expect("a section").split("```").skip(1).step_by(2).map(str::to_owned).collect()
}

/// A file in `../shared/data`. Where it is missing, the test counts as skipped.
#[track_caller]
pub fn shared(name: &str) -> Option<PathBuf> {
    needs::shared(&format!("data/{name}"))
}

/// The payments for a test: a slice of the retail data, or all of it in a full run. Without retail
/// data, the sample.
pub fn payments(directory: &Path) -> Data {
    let limit = if is_full() { usize::MAX } else { SLICE_ROWS };
    slice(directory, limit)
}

/// At most `limit` rows of the retail data. Without them the test goes on with the sample.
pub fn slice(directory: &Path, limit: usize) -> Data {
    let Some(retail) = needs::shared_or_sample("data/retail") else {
        return sample_rows(directory, limit);
    };
    let file = std::fs::File::open(retail.join("payments.csv.gz")).expect("the retail data");
    let data = first_rows(GzDecoder::new(file), directory, limit);
    if limit == usize::MAX {
        compare_with_published(&retail, &data.totals);
    }
    data
}

/// At most `limit` rows of the sample.
pub fn sample_rows(directory: &Path, limit: usize) -> Data {
    first_rows(std::io::Cursor::new(sample()), directory, limit)
}

fn first_rows(source: impl std::io::Read, directory: &Path, limit: usize) -> Data {
    let path = directory.join("payments.csv");
    let mut reader = csv::Reader::from_reader(source);
    let mut writer = csv::Writer::from_path(&path).expect("slice is written");
    writer.write_record(reader.headers().expect("header")).expect("slice is written");
    let (mut rows, mut totals) = (0, Totals::new());
    for record in reader.records().take(limit) {
        let record = record.expect("row");
        let amount: u128 = record[4].parse().expect("amount");
        if &record[6] == "payment" {
            totals.entry(record[3].to_owned()).or_default().0 += amount;
        } else {
            totals.entry(record[2].to_owned()).or_default().1 += amount;
        }
        writer.write_record(&record).expect("slice is written");
        rows += 1;
    }
    writer.flush().expect("slice is written");
    Data { path, rows, totals }
}

/// Compares the totals of the whole file with the published ones beside it.
fn compare_with_published(retail: &Path, totals: &Totals) {
    let mut reader = csv::Reader::from_path(retail.join("merchant-totals.csv")).expect("totals");
    let published: Totals = reader
        .records()
        .map(|record| {
            let record = record.expect("row");
            let number = |column: usize| record[column].parse().expect("total");
            (record[0].to_owned(), (number(1), number(2)))
        })
        .collect();
    assert_eq!(totals, &published, "the file's totals are the published ones");
}

fn sample() -> Vec<u8> {
    let output = std::process::Command::new(program()).arg("sample").output().expect("sample");
    assert!(output.status.success(), "{}", text(&output.stderr));
    output.stdout
}

/// Reads `merchants --output csv` back into totals.
pub fn parse_merchants(csv_text: &str) -> Totals {
    let mut reader = csv::Reader::from_reader(csv_text.as_bytes());
    let header = reader.headers().expect("header").clone();
    assert!(header.iter().take(5).eq(["merchant", "received", "refunded", "net", "balance"]));
    reader
        .records()
        .map(|record| {
            let record = record.expect("row");
            let number = |column: usize| record[column].parse().expect("total");
            let (received, refunded): (u128, u128) = (number(1), number(2));
            let net: i128 = record[3].parse().expect("net");
            let difference = i128::try_from(received)
                .and_then(|received| i128::try_from(refunded).map(|refunded| received - refunded));
            assert_eq!(difference.ok(), Some(net), "net is received less refunded");
            (record[0].to_owned(), (received, refunded))
        })
        .collect()
}

/// Writes a small file of payments.
pub fn write(path: &Path, rows: &str) {
    let mut file = std::fs::File::create(path).expect("file");
    file.write_all(b"reference,time,payer,payee,amount_minor,currency,kind\n").expect("written");
    file.write_all(rows.as_bytes()).expect("written");
}
