//! Maps: those of people, and the rows of providers that the real exports lack.

mod layouts;
mod providers;
mod readings;

use tributary_client::{AssetEntry, AssetId};
use tributary_import::rows::{Row, RowKind, Rows};
use tributary_import::source::Form;

use crate::{assert_refused, facts, read, read_as, with_map};

/// The columns that the map `paypal` reads in an activity report.
const PAYPAL: &str = "Date,Time,Name,Type,Status,Currency,Gross,Transaction ID\n";
const STRIPE: &str = "id,Type,Amount,Currency,Created (UTC)\n";
const ADYEN: &str = "Psp Reference,Type,Modification Reference,Batch Number,Creation Date,\
    Gross Currency,Gross Debit (GC),Gross Credit (GC),Net Currency,Net Debit (NC),Net Credit (NC)\n";

/// Reads with currencies of two, no and three decimals.
fn try_export(file: &str, form: &Form) -> Result<Rows, String> {
    let assets = [(1, "USD", 2), (2, "EUR", 2), (3, "JPY", 0), (4, "KWD", 3)];
    let assets = assets.map(|(id, code, scale)| AssetEntry {
        id: AssetId::new(id),
        code: code.parse().expect("a currency"),
        scale,
    });
    tributary_import::rows::read(&mut file.as_bytes(), form, &assets).map_err(|it| it.to_string())
}

#[track_caller]
fn export(map: &str, file: &str) -> Rows {
    try_export(file, &with_map(map)).expect("a readable file")
}

/// What becomes of a file's only row: `+100` for a payment, `-100` for a refund, `ignored`, or the
/// column and the reason of a bad row.
#[track_caller]
fn outcome(map: &str, file: &str) -> String {
    let rows = export(map, file);
    match (&rows.rows[..], &rows.bad[..]) {
        ([Row { kind: RowKind::Payment, amount, .. }], []) => format!("+{amount}"),
        ([Row { kind: RowKind::Refund, amount, .. }], []) => format!("-{amount}"),
        ([], []) => "ignored".to_owned(),
        ([], [bad]) => format!("{}: {}", bad.column, bad.reason),
        other => panic!("{other:?}"),
    }
}

/// A bad row is expected by the beginning of its [`outcome`].
#[track_caller]
fn assert_outcome(map: &str, file: &str, expected: &str) {
    let found = outcome(map, file);
    let is_bad_so = expected.contains(':') && found.starts_with(expected);
    assert!(found == expected || is_bad_so, "{found}, not {expected}, for {file}");
}

#[test]
fn the_map_of_the_manual_reads_its_example() {
    let manual = include_str!("../../../../docs/accounting/import.md");
    let block = |language| manual.split(language).nth(1).and_then(|it| it.split("```").next());
    let (file, map) = (block("```csv\n").unwrap(), with_map(block("```toml\n").unwrap()));
    let rows = read_as(file, &map).unwrap();
    assert_eq!(
        facts(&rows),
        ["till/1 Zoë Brandt>my-shop 125000", "till/2 my-shop>Zoë Brandt 1990"]
    );
    let changed = read_as(file.replace("Fee", "Loan").replace("02.03.", "03.31."), &map).unwrap();
    let bad: Vec<_> = changed.bad.iter().map(|row| (row.line, &*row.column)).collect();
    assert_eq!(bad, [(2, "Date"), (4, "Type")]);
}

#[test]
fn without_rules_the_sign_decides_and_the_oldest_row_is_first() {
    let map = "reference = '{id}'\ncustomer = '{buyer}-{$currency}'\nmerchant = 'shop-{$currency}'\n\
        amount = '{sum}'\ncurrency = '{in}'\ntime = '{day}'\ndates = 'month-first'";
    let file =
        "id,buyer,sum,in,day\nc,ann,-1.5,eur,3/2/26\nb,ann,500,JPY,2/3/26\na,ann,7,EUR,1/4/26\n";
    let expected = ["a ann-EUR>shop-EUR 700", "b ann-JPY>shop-JPY 500", "c shop-EUR>ann-EUR 150"];
    assert_eq!(facts(&read_as(file, &with_map(map)).unwrap()), expected);
    assert_refused(
        read_as(file.replace("JPY", "CHF"), &with_map(map)),
        "line 3: the cluster has no",
    );
}

#[test]
fn the_advice_for_a_missing_asset_asks_for_decimals_only_where_none_are_standard() {
    for (code, advice) in [("BHD", "`assets add BHD`"), ("ZZQ", "`assets add ZZQ --decimals N`")] {
        let file =
            format!("reference,payer,payee,amount,currency,kind\nr,a,b,1.250,{code},payment");
        assert_refused(try_export(&file, &with_map("decimal")), advice);
    }
}

#[test]
fn a_map_without_lists_takes_an_at_sign_as_it_stands() {
    let map = "reference = '{id}'\ncustomer = 'c'\nmerchant = 'm'\namount = '{sum}'\n\
        currency = 'EUR'\n[[rule]]\nwhen.via = '@shop'\nis = 'payment'";
    assert_outcome(map, "id,sum,via\n1,2.00,@shop", "+200");
}

#[test]
fn providers_have_payments_and_refunds() {
    let stripe = "1,charge,10.00,eur,2026-03-01 10:00\n2,refund,-4.00,eur,2026-03-02 10:00\n";
    let paypal = "01/03/2026,10:00:00,Ann,Website Payment,Completed,EUR,10.00,1\n\
        01/03/2026,11:00:00,Ann,Website Payment,Pending,EUR,9.00,3\n\
        02/03/2026,10:00:00,Ann,Payment Refund,Completed,EUR,-4.00,2\n";
    let adyen = "1,Settled,,7,2026-03-01 10:00:00,EUR,,10.00,GBP,,8.00\n\
        1,Refunded,2,7,2026-03-02 10:00:00,EUR,4.00,,GBP,3.50,\n";
    let files =
        [("stripe", [STRIPE, stripe]), ("paypal", [PAYPAL, paypal]), ("adyen", [ADYEN, adyen])];
    for (name, parts) in files {
        let facts = facts(&export(name, &parts.concat()));
        let [payment, refund] = &facts[..] else { panic!("{facts:?}") };
        assert!(payment.ends_with(&format!(">{name}-EUR 1000")), "{payment}");
        assert!(refund.contains(&format!(" {name}-EUR>")) && refund.ends_with(" 400"), "{refund}");
    }
}

#[test]
fn the_transactions_of_a_bank_entry_must_add_up() {
    let statement = |total: &str| {
        let transaction = |amount: &str| {
            let party = "<RltdPties><Dbtr><Pty><Nm>A &amp; B</Nm></Pty></Dbtr></RltdPties>";
            format!("\n<TxDtls><Amt Ccy='EUR'>{amount}</Amt>{party}</TxDtls>")
        };
        format!(
            "<Document><BkToCstmrStmt><Stmt><Acct><Id><IBAN>X</IBAN></Id></Acct><Ntry>\
             <Amt Ccy='EUR'>{total}</Amt><CdtDbtInd>CRDT</CdtDbtInd><Sts><Cd>BOOK</Cd></Sts>\
             <BookgDt><Dt>2026-03-01</Dt></BookgDt><AcctSvcrRef>e</AcctSvcrRef>\
             <NtryDtls>{}{}</NtryDtls></Ntry></Stmt></BkToCstmrStmt></Document>",
            transaction("1.00"),
            transaction("2.5")
        )
    };
    let form = with_map("camt.053");
    let expected = ["X/2026-03-01/e/1 A & B>bank-EUR 100", "X/2026-03-01/e/2 A & B>bank-EUR 250"];
    assert_eq!(facts(&read_as(statement("3.50"), &form).unwrap()), expected);
    let old = format!("<?xml version='1.0' encoding='ISO-8859-1'?>{}", statement("3.50"));
    let old = encoding_rs::WINDOWS_1252.encode(&old.replace("&amp;", "é")).0.into_owned();
    assert_eq!(facts(&read_as(old, &form).unwrap()), expected.map(|it| it.replace('&', "é")));
    let bad = read_as(statement("3.51"), &form).unwrap().bad;
    assert_eq!(bad.iter().map(|row| row.line).collect::<Vec<_>>(), [2, 3]);
    assert_refused(read_as(statement("3.50").replace("</Document>", ""), &form), "bad XML");
    assert_refused(read(statement("3.50")), "use --map camt.053");
}
