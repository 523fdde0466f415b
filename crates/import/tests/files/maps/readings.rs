//! Dates and amounts that have two readings.

use tributary_import::map::{First, Mark};
use tributary_import::rows::Rows;

use super::{PAYPAL, STRIPE, assert_outcome, export, try_export};
use crate::{facts, with_map};

/// A report of PayPal with one payment for each date and currency, numbered from 1.
fn report(rows: &[(&str, &str)]) -> String {
    let row = |(number, (date, currency)): (u8, &(&str, &str))| {
        format!("{date},10:00:00,Al,Website Payment,Completed,{currency},1.00,{number}\n")
    };
    PAYPAL.to_owned() + &(1..).zip(rows).map(row).collect::<String>()
}

fn dollars(dates: &[&str]) -> String {
    report(&dates.iter().map(|date| (*date, "USD")).collect::<Vec<_>>())
}

/// The numbers of the rows, in the order in which they are paid.
fn order(rows: &Rows) -> String {
    rows.rows.iter().map(|row| rows.reference(row).replace("paypal/", "")).collect()
}

#[test]
fn one_date_decides_the_order_of_day_and_month_for_the_whole_file() {
    let paid = |file: &str| order(&export("paypal", file));
    assert_eq!(paid(&dollars(&["03/12/2026", "04/02/2026"])), "21");
    assert_eq!(paid(&dollars(&["03/12/2026", "03/25/2026", "04/02/2026"])), "123");
    let withdrawal = "04/25/2026,10:00:00,,General Withdrawal,Completed,USD,-1.00,W";
    assert_eq!(paid(&(dollars(&["03/12/2026", "04/02/2026"]) + withdrawal)), "12");

    let mut form = with_map("paypal");
    form.map.set_dates(First::Month).unwrap();
    assert_eq!(order(&try_export(&dollars(&["03/12/26", "04/02/26"]), &form).unwrap()), "12");

    let mixed = export("paypal", &dollars(&["25/03/2026", "03/26/2026"])).bad;
    assert_eq!(mixed.len(), 1);
    assert!(mixed[0].reason.ends_with("has not the day first, as line 2 has"), "{mixed:?}");
}

#[test]
fn zones_and_a_statement_by_currency_keep_the_order_of_time() {
    let by_currency = [("28/03/2026", "EUR"), ("20/03/2026", "USD"), ("21/03/2026", "USD")];
    assert_eq!(order(&export("paypal", &report(&by_currency))), "123");

    // The clocks go back between these two.
    let rows =
        "1,charge,1.00,eur,2026-10-25T02:50:00+02:00\n2,refund,-1.00,eur,2026-10-25T02:10+01:00";
    assert_eq!(order(&export("stripe", &[STRIPE, rows].concat())), "stripe/1stripe/2");
}

#[test]
fn a_provider_knows_its_decimal_mark_and_an_option_says_any_other() {
    let open = "Amount: amount";
    for (amount, currency, expected) in [
        ("1.250", "kwd", "+1250"),
        ("1,250", "jpy", "+1250"),
        ("1,250", "usd", "+125000"),
        ("12,50", "usd", "+1250"),
        // An export with decimal commas could have these, a thousand times apart.
        ("1,250", "kwd", open),
        ("1.250", "jpy", open),
        ("1.250", "usd", open),
    ] {
        let file = format!("{STRIPE}t,charge,\"{amount}\",{currency},2026-03-02");
        assert_outcome("stripe", &file, expected);
    }

    let file = "reference,payer,payee,amount,currency,kind\nr,ann,shop,1.250,KWD,payment";
    let way_out = "amount: amount \"1.250\" has two readings; say which with --decimal-mark";
    assert_outcome("decimal", file, way_out);
    for (mark, expected) in [(Mark::Point, "r ann>shop 1250"), (Mark::Comma, "r ann>shop 1250000")]
    {
        let mut form = with_map("decimal");
        form.map.set_decimal(mark).unwrap();
        assert_eq!(facts(&try_export(file, &form).unwrap()), [expected]);
    }
    assert!(with_map("tributary").map.set_decimal(Mark::Point).is_err());
}
