//! Pairs of files in both orders: what the second one pays, and what it cannot tell.

use tributary_client::{AccountClass, AccountId, AssetEntry, AssetId, InstitutionId, Slot};

use super::*;
use crate::bookings::identity::Identity;
use crate::map::{Map, built_in};
use crate::rows::{self, Row};
use crate::source::Form;

/// `52 r=R1 10 [Ann e=E1]; …` is a camt.052 with these entries. Each has its amount, and in
/// brackets each transaction. The letters stand for the elements in `element`.
fn file(short: &str, statement: &str) -> String {
    let (form, entries) = short.split_once(' ').unwrap();
    let (message, own) = match form {
        "52" => ("BkToCstmrAcctRpt", "Rpt"),
        "53" => ("BkToCstmrStmt", "Stmt"),
        _ => ("BkToCstmrDbtCdtNtfctn", "Ntfctn"),
    };
    let words = |text: &str| text.split_whitespace().map(element).collect::<String>();
    let entry = |text: &str| {
        let mut parts = text.split('[').map(|it| words(it.trim().trim_end_matches(']')));
        let own = parts.next().unwrap();
        let transactions: String = parts.map(|it| format!("<TxDtls>{it}</TxDtls>")).collect();
        format!(
            "<Ntry>{own}<CdtDbtInd>CRDT</CdtDbtInd><Sts>BOOK</Sts>{}<NtryDtls>{transactions}\
             </NtryDtls></Ntry>",
            element("day=2026-03-02")
        )
    };
    format!(
        "<Document><{message}><{own}><Id>{statement}</Id><Acct><Id><IBAN>X</IBAN></Id></Acct>{}\
         </{own}></{message}></Document>",
        entries.split(';').map(entry).collect::<String>()
    )
}

fn element(word: &str) -> String {
    let (path, text) = match word.split_once('=') {
        Some(("r", text)) => ("AcctSvcrRef", text),
        Some(("n", text)) => ("NtryRef", text),
        Some(("day", text)) => ("BookgDt/Dt", text),
        Some(("count", text)) => ("NtryDtls/Btch/NbOfTxs", text),
        Some(("t", text)) => ("Refs/AcctSvcrRef", text),
        Some(("e", text)) => ("Refs/EndToEndId", text),
        Some(("i", text)) => ("Refs/InstrId", text),
        Some(("text", text)) => ("RmtInf/Ustrd", text),
        Some((_, text)) => ("RltdPties/DbtrAcct/Id/IBAN", text),
        None if word.parse::<u32>().is_ok() => return format!("<Amt Ccy='EUR'>{word}</Amt>"),
        None => ("RltdPties/Dbtr/Nm", word),
    };
    path.rsplit('/').fold(text.to_owned(), |inner, name| format!("<{name}>{inner}</{name}>"))
}

fn bookings(short: &str, statement: &str) -> Vec<Booked> {
    let form = Form { map: Map::parse(built_in("camt").unwrap()).unwrap(), ..Form::default() };
    let euro = AssetEntry { id: AssetId::new(1), code: "EUR".parse().unwrap(), scale: 0 };
    let rows = rows::read(&mut file(short, statement).as_bytes(), &form, &[euro]).unwrap();
    assert_eq!(rows.bad, [], "{short}");
    let account = |at: u32| {
        let name = &rows.parties[at as usize].name;
        AccountId::named(AccountClass::User, InstitutionId::new(1), name, Slot::new(0).unwrap())
    };
    let booked = |row: &Row| Booked {
        identity: Identity::from_reference(rows.payment_reference(row)).unwrap(),
        kind: row.kind,
        customer: account(row.customer),
        merchant: account(row.merchant),
        amount: row.amount,
    };
    rows.rows.iter().map(booked).collect()
}

/// In both orders: what the two files pay in all, or `None` if the second has a bad row.
#[track_caller]
fn check(cases: &[(&str, &str, Option<u128>)]) {
    for &(one, other, expected) in cases {
        for (first, second) in [(one, other), (other, one)] {
            let (earlier, rows, mut known) =
                (bookings(first, "am"), bookings(second, "pm"), Known::new());
            earlier.iter().for_each(|booked| known.add(*booked, ()));
            assert!(known.find(&earlier).iter().all(|it| *it == Some((Likeness::Same, ()))));
            let paid = rows.iter().zip(known.find(&rows)).map(|(row, found)| match found {
                None => Some(row.amount.get()),
                Some((likeness, ())) => (likeness == Likeness::Same).then_some(0),
            });
            let all: Option<u128> =
                paid.chain(earlier.iter().map(|it| Some(it.amount.get()))).sum();
            assert_eq!(all, expected, "{first}, then {second}");
        }
    }
}

#[test]
fn statements_that_overlap_have_a_booking_once() {
    check(&[
        ("53 n=N1 10 [Ann]", "53 n=N1 10 [Ann]; n=N2 10 [Ann]", Some(20)),
        ("53 n=N1 10 [Ann]", "53 n=N2 10 [Ann]", Some(20)),
        ("53 n=1 r=R 10 [Ann]", "53 n=1 r=Q 5 [Bob]; n=2 r=R 10 [Ann]", Some(15)),
        ("53 n=1 r=R 10 [Ann e=E]", "53 n=7 r=R 10 [Ann e=E]", Some(10)),
        ("53 n=1 10 [Ann e=E]", "53 n=1 5 [Bob]; n=2 10 [Ann e=E]", Some(15)),
        ("53 10 [Ann i=I]", "53 5 [Bob]; 10 [Ann i=I]", Some(15)),
        ("53 n=1 10 [Ann]", "53 n=1 5 [Bob]; n=2 10 [Ann]", None),
        ("53 10 [Ann]", "53 10 [Ann]", None),
        ("53 n=1 10 [Ann]", "53 n=1 10 [Ann]; n=2 10 [Ann]", Some(20)),
        ("54 n=1 10 [Ann]", "54 n=1 10 [Ann]", None),
        ("53 n=1 day=2026-03-02T09:00 10 [Ann]", "53 n=1 day=2026-03-02T15:00 10 [Ann]", None),
        ("53 r=R 98", "53 r=R 100 [Ann]", None),
        ("52 r=R day=2026-03-01 10 [Ann e=E]", "52 r=R 10 [Ann e=E]", None),
        ("53 10 [Ann text=March]", "53 10 [Ann text=April]", Some(20)),
        ("53 10 [Ann]", "53 10 [Bob]; 11 [Ann]; day=2026-03-03 10 [Ann]", Some(41)),
    ]);
}

#[test]
fn entries_with_one_bank_reference_are_two() {
    check(&[
        ("53 r=R 9 [Ann e=E1]", "53 r=R 9 [Ann e=E2]", Some(18)),
        ("53 r=R 9 [Ann t=T1]", "53 r=R 9 [Ann t=T2]", Some(18)),
        ("53 r=R 9 [Ann text=A]", "53 r=R 9 [Ann text=B]", Some(18)),
        ("53 r=R 9 [Ann]", "53 r=R 9 [Bob]", Some(18)),
        ("53 r=R 9 [Ann]", "53 r=R 8 [Ann]", Some(17)),
        ("53 r=R 9 [Ann]", "53 r=R 9 [Ann]; r=R 9 [Ann]", Some(18)),
        ("53 r=R 9 [Ann]", "53 r=R day=2026-03-03 9 [Ann]", Some(18)),
        ("53 r=R1 9 [Ann e=RENT]", "53 r=R2 9 [Ann e=RENT]", Some(18)),
        ("52 r=R 9 [Ann e=E1]", "54 r=R 9 [Ann e=E2]", Some(18)),
        ("53 n=1 r=R 9 [Ann]", "53 n=2 r=R 9 [Ann]", None),
    ]);
}

#[test]
fn the_three_forms_have_a_booking_once() {
    let batch = "54 r=R 30 [10 Ann t=T1 e=E1] [20 Bob t=T2 e=E2]";
    check(&[
        ("52 r=R 10 [Ann]", "53 n=4 r=R 10 [Ann e=E]", Some(10)),
        ("52 r=R 10", "53 r=R 10 [Ann iban=A e=E]", Some(10)),
        ("54 r=R 10 [Ann]", "53 r=R 10 [Ann iban=A]", Some(10)),
        ("54 10 [Ann e=E]", "53 r=R 10 [Ann e=E]", Some(10)),
        ("54 n=N7 10 [Ann]", "53 n=N7 r=R 10 [Ann]", Some(10)),
        ("54 r=R day=2026-03-01 10 [Ann e=E]", "53 r=R 10 [Ann e=E]", Some(10)),
        ("54 r=R1 10 [Ann]", "53 r=R2 10 [Ann]", Some(20)),
        (batch, "53 r=R count=2 30", Some(30)),
        (batch, "52 r=R 30; r=Q 30", Some(60)),
        (batch, "53 r=R 30 [20 Bob e=E2] [10 Ann e=E1]", Some(30)),
        ("54 r=T1 10 [Ann]; r=T2 20 [Bob]", &batch.replace("54", "53"), Some(30)),
        ("54 r=R 10 [Ann]; r=R 20 [Bob]", "53 r=R 30", Some(30)),
        ("54 r=R 10 [Ann]", "53 r=R 30", None),
        ("54 r=T1 10 [Ann]", "53 r=R count=2 30", None),
        (batch, "53 r=R 28", None),
        (batch, "53 30", None),
        (batch, "53 r=Q 30", None),
        (batch, "53 r=Q day=2026-03-03 count=2 30", None),
        (batch, "53 r=R count=2 30 [Shop]", Some(30)),
        ("54 n=N7 day=2026-03-03 10 [Ann]", "53 n=N7 10 [Ann]", None),
        ("52 n=N7 r=Q 10 [Ann]", "53 n=N7 r=R 10 [Ann]", None),
        ("52 n=N7 98 [Ann]", "53 n=N7 100 [Ann]", None),
        ("52 10 [Ann]", "53 r=R 10 [Ann]", None),
        ("52 10", "53 r=R 10 [Ann e=E]", None),
        ("54 r=R1 10 [Ann e=E]", "53 r=R2 10 [Ann e=E]", None),
        ("54 r=R day=2026-03-01 10 [Ann]", "53 r=R 10 [Ann]", None),
        ("54 r=R 10 [Ann e=E]", "53 r=R 9 [Ann e=E]", None),
        ("54 r=R 10 [Ann]", "53 r=R 10 [Anna]", None),
    ]);
}
