//! A provider's map pays the types and statuses that it lists. Any other makes a bad row.

use super::{ADYEN, PAYPAL, STRIPE, assert_outcome, export};
use crate::facts;

#[test]
fn stripe_pays_disputes_and_failed_refunds_in_both_of_its_reports() {
    let all = "id,Type,Source,Amount,Currency,Created (UTC),Description\n";
    let itemised = "balance_transaction_id,created_utc,currency,gross,reporting_category\n";
    for (kind, source, description, category, amount, expected) in [
        ("charge", "ch_1", "", "charge", "8.00", "+800"),
        ("payment", "py_1", "", "charge", "8.00", "+800"),
        ("refund", "re_1", "", "partial_capture_reversal", "-8.00", "-800"),
        ("payment_failure_refund", "pyr_1", "", "charge_failure", "-8.00", "-800"),
        ("refund_failure", "re_1", "", "refund_failure", "8.00", "+800"),
        ("adjustment", "re_1", "", "refund_failure", "8.00", "+800"),
        ("adjustment", "dp_1", "", "dispute", "-8.00", "-800"),
        ("adjustment", "", "Chargeback withdrawal for ch_1", "dispute", "-8.00", "-800"),
        ("adjustment", "du_1", "", "dispute_reversal", "8.00", "+800"),
        ("adjustment", "", "Chargeback reversal for ch_1", "dispute_reversal", "8.00", "+800"),
        ("topup", "tu_1", "", "topup", "8.00", "ignored"),
        ("payout_failure", "po_1", "", "payout_reversal", "8.00", "ignored"),
        ("stripe_fee", "", "", "fee", "-8.00", "ignored"),
        ("reserved_funds", "", "", "risk_reserved_funds", "-8.00", "ignored"),
    ] {
        let one = format!("{all}txn_1,{kind},{source},{amount},usd,2026-03-02 10:00,{description}");
        let other = format!("{itemised}txn_1,2026-03-02 10:00:07,usd,{amount},{category}");
        assert_outcome("stripe", &one, expected);
        assert_eq!(facts(&export("stripe", &one)), facts(&export("stripe", &other)), "{other}");
    }
    for (kind, amount, expected) in [
        ("adjustment", "-8.00", "Type: nothing tells whether this adjustment is a dispute"),
        ("payout_of_tomorrow", "-8.00", "Type: the map does not know \"payout_of_tomorrow\""),
        ("reserve_x", "8.00", "Type: the map does not know"),
        ("", "8.00", "Type: the map does not know \"\""),
        ("refund", "8.00", "Type: no rule of the map fits \"refund\" with amount \"8.00\""),
        ("charge", "-8.00", "Amount: amount \"-8.00\" is not above zero"),
    ] {
        assert_outcome("stripe", &format!("{STRIPE}t,{kind},{amount},usd,2026-03-02"), expected);
    }
    let without_id = format!("{itemised},2026-03-02,usd,8.00,charge");
    assert_outcome("stripe", &without_id, "balance_transaction_id: ");
}

#[test]
fn paypal_pays_only_rows_that_have_moved_money() {
    let sale = "Express Checkout Payment";
    for (kind, status, amount, expected) in [
        (sale, "Completed", "7.00", "+700"),
        (sale, "Partially Refunded", "7.00", "+700"),
        (sale, "Reversed", "7.00", "+700"),
        (sale, "Completed", "-7.00", "ignored"),
        (sale, "Failed", "7.00", "ignored"),
        (sale, "Expired", "7.00", "ignored"),
        (sale, "Unclaimed", "7.00", "ignored"),
        (sale, "Blocked", "7.00", "Status: the map does not know \"Blocked\""),
        (sale, "", "7.00", "Status: the map does not know"),
        ("General Withdrawal", "Lost", "-7.00", "Status: the map does not know"),
        ("Reserve Gift", "Completed", "7.00", "Type: the map does not know"),
        ("Crypto Sale", "Pending", "7.00", "Type: the map does not know"),
        ("Payment Refund", "Completed", "-7.00", "-700"),
        ("Payment Refund", "Failed", "-7.00", "ignored"),
        ("Payment Refund", "Completed", "7.00", "ignored"),
        ("Payment Reversal", "Completed", "-7.00", "-700"),
        ("Chargeback", "Completed", "-7.00", "-700"),
        ("Chargeback", "Completed", "7.00", "Type: no rule of the map fits"),
        ("Chargeback Reversal", "Completed", "7.00", "+700"),
        ("Chargeback Fee", "Completed", "-7.00", "ignored"),
        ("Hold on Balance for Dispute Investigation", "Denied", "-7.00", "ignored"),
        ("Reversal of General Account Hold", "Completed", "7.00", "ignored"),
        ("Auction Payment Received", "Completed", "7.00", "+700"),
        ("Recurring Payment Sent", "Completed", "-7.00", "ignored"),
        ("Recurring Payment Sent", "Completed", "7.00", "Type: no rule of the map fits"),
        ("Charge From Debit Card", "Completed", "7.00", "ignored"),
        ("General Credit Card Deposit", "Completed", "7.00", "ignored"),
    ] {
        let file = format!("{PAYPAL}02/03/2026,10:00:00,Ann,{kind},{status},USD,{amount},1");
        assert_outcome("paypal", &file, expected);
    }
    let header = PAYPAL.replace('\n', ",Balance Impact\n");
    let row =
        |kind, impact| format!("02/03/2026,10:00:00,Ann,{kind},Completed,USD,7.00,1,{impact}\n");
    assert_outcome("paypal", &(header.clone() + &row(sale, "Memo")), "Balance Impact: ");
    let cart = [header, row(sale, "Credit"), row("Shopping Cart Item", "Memo")].concat();
    assert_outcome("paypal", &cart, "+700");
}

#[test]
fn sumup_reads_its_status_under_each_name() {
    let file = |column: &str, kind: &str, status: &str| {
        format!(
            "Data transazione,Codice transazione,Tipo transazione,{column},Valuta della carta,\
             Importo di fatturazione in uscita,Importo di fatturazione in entrata\n\
             \"30/12/25, 09:30\",C1,{kind},{status},EUR,0.00,9.00"
        )
    };
    let takings = "Pagamento da SumUp";
    for column in ["Stato", "employees.list.columns.status"] {
        assert_outcome("sumup", &file(column, takings, "Pagamento in entrata"), "+900");
        assert_outcome("sumup", &file(column, takings, "Rifiutato"), "ignored");
        assert_outcome("sumup", &file(column, "Rimborso", "Rimborsata"), "ignored");
        assert_outcome("sumup", &file(column, takings, "Rimborsata"), "Tipo transazione: no rule");
        assert_outcome("sumup", &file(column, takings, "Respinto"), &format!("{column}: the map"));
    }
    assert_outcome("sumup", &file("Riferimento", takings, "r"), "+900");
    let renamed =
        super::try_export(&file("Esito", takings, "Rifiutato"), &crate::with_map("sumup"));
    crate::assert_refused(renamed, "column Stato is missing");
}

#[test]
fn adyen_has_returns_and_never_takes_a_net_amount_for_another_currency() {
    for (kind, amounts, expected) in [
        ("Settled", "EUR,,10.00,USD,,11.00", "+1000"),
        ("Settled", ",,,USD,,11.00", "+1100"),
        ("Settled", "EUR,,,USD,,11.00", "Net Credit (NC): amount \"11.00\" is in \"USD\", but"),
        ("Chargeback", "EUR,10.00,,EUR,17.50,", "-1000"),
        ("ChargebackReversed", "EUR,,10.00,EUR,,10.00", "+1000"),
        ("RefundFailed", "EUR,,10.00,EUR,,10.00", "+1000"),
        ("CaptureFailed", "EUR,10.00,,EUR,10.00,", "-1000"),
        ("RefundedInstallment", "EUR,10.00,,EUR,10.00,", "-1000"),
        ("MerchantPayin", ",,,EUR,,10.00", "ignored"),
        ("SettledSoon", "EUR,,10.00,EUR,,10.00", "Type: the map does not know"),
    ] {
        assert_outcome(
            "adyen",
            &format!("{ADYEN}P,{kind},M,7,2026-03-02 10:00:00,{amounts}"),
            expected,
        );
    }
}

#[test]
fn an_instalment_is_told_by_batch_and_time_however_that_is_written() {
    let file = |rows: &[(u8, &str)]| {
        let row = |(batch, time): &(u8, &str)| {
            format!("P,SettledInstallment,M,{batch},{time},EUR,,20.00,EUR,,20.00\n")
        };
        ADYEN.to_owned() + &rows.iter().map(row).collect::<String>()
    };
    let references = |rows: &[(u8, &str)]| {
        let rows = export("adyen", &file(rows));
        assert_eq!(rows.bad, []);
        rows.rows.iter().map(|row| rows.reference(row).to_owned()).collect::<Vec<_>>()
    };
    let expected = ["7/2026-03-25T10:00", "8/2026-03-25T10:00", "8/2026-04-02T10:00"]
        .map(|rest| format!("adyen/P/SettledInstallment/M/{rest}"));
    let exported =
        [(7, "2026-03-25 10:00:07"), (8, "2026-03-25 10:00:07"), (8, "2026-04-02 10:00:07")];
    assert_eq!(references(&exported), expected);
    assert_eq!(
        references(&[(7, "3/25/26 10:00"), (8, "3/25/26 10:00"), (8, "4/2/26 10:00")]),
        expected
    );
    let open = "Creation Date: \"4/2/26 10:00\" has two readings";
    assert_outcome("adyen", &file(&[(8, "4/2/26 10:00")]), open);
}
