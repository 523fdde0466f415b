//! Files as people save them give the rows of the clean file, or a refusal that names the cause.

mod camt;
mod forms;
mod maps;
mod rows;
mod workbooks;

use tributary_client::{AssetEntry, AssetId};
use tributary_import::map::Map;
use tributary_import::rows::{Row, Rows};
use tributary_import::source::Form;

const HEADER: &str = "reference,time,payer,payee,amount_minor,currency,kind\n";

fn read_as(bytes: impl AsRef<[u8]>, form: &Form) -> Result<Rows, String> {
    let assets =
        [(1, "GBP", 2), (2, "EUR", 2), (3, "JPY", 0), (4, "KWD", 3)].map(|(id, code, scale)| {
            AssetEntry { id: AssetId::new(id), code: code.parse().expect("a currency"), scale }
        });
    tributary_import::rows::read(&mut bytes.as_ref(), form, &assets).map_err(|it| it.to_string())
}

fn read(bytes: impl AsRef<[u8]>) -> Result<Rows, String> {
    read_as(bytes, &Form::default())
}

fn with_map(text: &str) -> Form {
    let text = tributary_import::map::built_in(text).unwrap_or(text);
    Form { map: Map::parse(text).expect("a valid map"), ..Form::default() }
}

/// Each row as `REFERENCE PAYER>PAYEE AMOUNT`, with display names. There must be no bad row.
#[track_caller]
fn facts(rows: &Rows) -> Vec<String> {
    assert_eq!(rows.bad, []);
    let name = |at: usize| {
        let party = &rows.parties[at];
        party.display_name.as_deref().unwrap_or(party.name.as_str())
    };
    let fact = |row: &Row| {
        format!(
            "{} {}>{} {}",
            rows.reference(row),
            name(row.payer()),
            name(row.payee()),
            row.amount
        )
    };
    rows.rows.iter().map(fact).collect()
}

#[track_caller]
fn assert_refused(read: Result<Rows, String>, expected: &str) {
    let error = read.map(|rows| rows.bad).expect_err(expected);
    assert!(error.contains(expected), "{error}");
}
