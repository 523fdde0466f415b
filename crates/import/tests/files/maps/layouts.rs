//! One map reads several reports of its provider, and names those that it does not read.

use super::{PAYPAL, assert_outcome, export, try_export};
use crate::{assert_refused, facts, with_map};

const STATEMENT: &str = "Date,Time,Description,Currency,Gross,Transaction ID,Name\n";

#[test]
fn a_booking_of_paypal_is_the_same_payment_in_each_report_and_language() {
    let files = [
        format!(
            "{PAYPAL}25/03/2026,10:00:00,Jo Marx,Website Payment,Completed,EUR,\"1,020.00\",A\n\
             26/03/2026,10:00:00,Jo Marx,Payment Refund,Completed,EUR,-20.00,B"
        ),
        format!(
            "{STATEMENT}3/25/2026,10:00:00,Website Payment,EUR,\"1,020.00\",A,Jo Marx\n\
             3/26/2026,10:00:00,Payment Refund,EUR,-20.00,B,Jo Marx"
        ),
        "Datum;Uhrzeit;Name;Typ;Status;Währung;Brutto;Transaktionscode\n\
         26.03.2026;10:00:00;Jo Marx;Rückzahlung;Abgeschlossen;EUR;-20,00;B\n\
         25.03.2026;11:00:00;Al;Handyzahlung;Ausstehend;EUR;5,00;C\n\
         25.03.2026;10:00:00;Jo Marx;Website-Zahlung;Abgeschlossen;EUR;1.020,00;A"
            .to_owned(),
        "Datum;Uhrzeit;Beschreibung;Währung;Brutto;Transaktionscode;Name\n\
         25.03.26;10:00:00;Website-Zahlung;EUR;1.020;A;Jo Marx\n\
         26.03.26;10:00:00;Rückzahlung;EUR;-20,00;B;Jo Marx"
            .to_owned(),
    ];
    let expected =
        ["paypal/A Jo Marx (EUR)>paypal-EUR 102000", "paypal/B paypal-EUR>Jo Marx (EUR) 2000"];
    for file in files {
        assert_eq!(facts(&export("paypal", &file)), expected, "{file}");
    }
}

#[test]
fn a_row_of_a_statement_is_booked_unless_it_has_a_status() {
    let row = |rest: &str| format!("{STATEMENT}02/03/2026,10:00:00,{rest}");
    assert_outcome("paypal", &row("Website Payment,EUR,5.00,A,"), "+500");
    assert_outcome("paypal", &row("Chargeback,EUR,-5.00,A,"), "-500");
    assert_outcome("paypal", &row("Website Payment,EUR,-5.00,A,"), "ignored");
    assert_outcome("paypal", &row("Lottery,EUR,5.00,A,Jo"), "Description: the map does not know");
    let failed = row("Website Payment,EUR,5.00,A,Jo,Failed").replace("Name", "Name,Status");
    assert_outcome("paypal", &failed, "ignored");
}

#[test]
fn rows_that_move_no_money_of_customers_do_not_stop_a_file() {
    let row = |rest: &str| format!("{PAYPAL}21/12/2026,11:00:00,,{rest},A");
    assert_outcome("paypal", &row("General Withdrawal,Returned,EUR,-5.00"), "ignored");
    assert_outcome(
        "paypal",
        &row("Bank Deposit to PP Account (Obselete),Completed,EUR,5"),
        "ignored",
    );
    let fee_only = "id,Type,Source,Amount,Fee,Currency,Created (UTC)\n\
                    txn_9,adjustment,du_1,0.00,-15.00,eur,2026-12-03 10:00";
    assert_outcome("stripe", fee_only, "ignored");
}

#[test]
fn a_header_that_is_not_read_is_named() {
    let french = "Date,Heure,Nom,Type,État,Devise,Brut,Frais,Net,Numéro de transaction";
    let itemised = "balance_transaction_id,created,currency,gross,reporting_category";
    for (map, header, expected) in [
        ("paypal", french, "this is PayPal's report in French, which is not read"),
        ("paypal", french, "`import --print-map paypal`"),
        ("tributary", "Fecha;Hora;Nombre;Bruto", "PayPal's report in Spanish"),
        ("tributary", itemised, "this is an export that --map stripe reads"),
        ("stripe", PAYPAL, "this is an export that --map paypal reads"),
        ("stripe", "category,description,net_amount,currency", "a summary of Stripe"),
        (
            "stripe",
            "created,currency,gross,reporting_category",
            "balance_transaction_id is missing",
        ),
        ("paypal", &PAYPAL.replace("Status,", ""), "column Status is missing"),
        ("paypal", &PAYPAL.replace("Status,", "Description,"), "column Status is missing"),
        ("paypal", &STATEMENT.replace("Transaction ID,", ""), "column Transaction ID is missing"),
    ] {
        assert_refused(try_export(header, &with_map(map)), expected);
    }
}
